// The cluster as a tree: the primary above the nodes that follow it.
import { Badge, Empty, format, html, Stats } from "../kit.js";

const leads = (node) => node.role === "primary";

function link(node) {
  if (node.role === "down") return "no link";
  if (node.kind === "arbiter") return "votes";
  return node.inSync ? "synchronous" : "asynchronous";
}

function Node({ node }) {
  const isDown = node.role === "down";
  const health = node.healthy ? "up" : "warn";
  const values = { Endpoint: node.endpoint };
  if (!isDown) values.Epoch = node.epoch;
  if (!isDown && node.kind !== "arbiter") {
    values.Applied = format.number(node.appliedIndex);
    values.Lag = `${format.number(node.lagMs, 1, 1)} ms`;
    values.Digest = html`<code title=${node.digest}>${node.digest.slice(0, 12)}</code>`;
  }
  return html`<div class="node" data-role=${node.role}>
    <h3>${node.name} <${Badge} tone=${isDown ? "down" : health}>${node.role}<//></h3>
    <${Stats} values=${values} />
  </div>`;
}

export function ClusterDiagram({ nodes }) {
  if (!nodes) return html`<${Empty}>Loading…<//>`;
  const primaries = nodes.filter(leads);
  const followers = nodes.filter((node) => !leads(node));
  const branch = (node) =>
    html`<li key=${node.name}><span class="link">${link(node)}</span><${Node} node=${node} /></li>`;
  return html`<div class="cluster">
    ${primaries.map((node) => html`<${Node} node=${node} />`)}
    ${!primaries.length && html`<p class="notice down">No primary</p>`}
    ${
      followers.length > 0 &&
      html`<ul>
        ${followers.map(branch)}
      </ul>`
    }
  </div>`;
}
