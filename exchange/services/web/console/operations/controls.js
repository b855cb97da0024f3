// Halts and kill switches. Each shows its effect, from a dry run, before it is confirmed.
import { api, ask, format, html, List, Panel, toast, usePages } from "../kit.js";
import { Phase } from "../trading/phase.js";
import { useBySymbol } from "../trading/tickers.js";

const REASON = { name: "reason", label: "Reason (recorded in the log)" };
const SCOPES = {
  MEMBER: "Member",
  ACCOUNT: "Account",
  INSTRUMENT: "Instrument",
  SESSION: "Session",
  MARKET: "Whole market",
};
const inScope =
  (...scopes) =>
  (values) =>
    scopes.includes(values.scope);

function describe({ member, account, symbol, sessionId }) {
  const parts = [member, account, symbol, sessionId && `session ${sessionId}`];
  return parts.filter(Boolean).join(" / ") || "the whole market";
}

async function confirm(action, path, body) {
  const { canceledCount } = await api("POST", path, { ...body, validateOnly: true });
  ask({
    title: `${action}?`,
    text: `New orders will be rejected. Open orders that will be canceled: ${canceledCount}.`,
    submit: "Confirm",
    tone: "danger",
    async onSubmit(_, requestId) {
      await api("POST", path, { ...body, requestId });
      toast(`${action}: done`);
    },
  });
}

function halt(symbol) {
  const title = `Halt ${describe({ symbol })}`;
  ask({
    title,
    fields: [REASON, { name: "cancelOrders", label: "Cancel resting orders", type: "checkbox" }],
    submit: "Review",
    onSubmit: (values) => confirm(title, "/operations/halt", { ...values, symbol }),
  });
}

function resume(symbol) {
  ask({
    title: `Resume ${describe({ symbol })}?`,
    fields: [REASON, { name: "direct", label: "Skip the reopening auction", type: "checkbox" }],
    submit: "Confirm",
    onSubmit: (values, requestId) =>
      api("POST", "/operations/resume", { ...values, symbol, requestId }),
  });
}

export function engageKillSwitch(initial) {
  ask({
    title: "Engage a kill switch",
    initial,
    fields: [
      { name: "scope", label: "Scope", options: SCOPES },
      { name: "member", label: "Member", when: inScope("MEMBER", "ACCOUNT") },
      { name: "account", label: "Account", when: inScope("ACCOUNT") },
      { name: "symbol", label: "Symbol", when: inScope("INSTRUMENT") },
      { name: "sessionId", label: "Session number", when: inScope("SESSION") },
      REASON,
    ],
    submit: "Review",
    onSubmit({ reason, scope, ...names }) {
      const target = { ...names, scope: `KILL_SCOPE_${scope}` };
      return confirm(`Stop all trading for ${describe(target)}`, "/operations/kill-switches", {
        reason,
        target,
      });
    },
  });
}

function release({ target }) {
  ask({
    title: `Release the kill switch on ${describe(target)}?`,
    fields: [REASON],
    submit: "Confirm",
    onSubmit: ({ reason }, requestId) =>
      api("POST", "/operations/kill-switches/release", { reason, target, requestId }),
  });
}

export function Halts() {
  const toggle = ({ symbol, phase }) =>
    phase === "HALTED"
      ? html`<button onClick=${() => resume(symbol)}>Resume</button>`
      : html`<button onClick=${() => halt(symbol)}>Halt</button>`;
  const columns = [
    { title: "Symbol", value: "symbol" },
    { title: "State", value: (row) => html`<${Phase} phase=${row.phase} />` },
    { title: "Changed", value: (row) => format.time(row.time) },
    { title: "Action", numeric: true, value: toggle },
  ];
  const actions = html`<button onClick=${() => resume()}>Resume market</button
    ><button class="down" onClick=${() => halt()}>Halt market</button>`;
  return html`<${Panel} title="Halts" actions=${actions}>
    <${List}
      label="Trading states"
      columns=${columns}
      rows=${Object.values(useBySymbol("status"))}
      empty="Nothing is listed yet."
    />
  <//>`;
}

export function KillSwitches() {
  const pages = usePages("/operations/kill-switches", { every: 1000 });
  const columns = [
    { title: "Target", value: (row) => describe(row.target), tone: () => "down" },
    { title: "Since", value: (row) => format.time(row.engageTime) },
    { title: "By", value: "operator" },
    { title: "Reason", value: "reason", tone: () => "wrap" },
    {
      title: "Action",
      numeric: true,
      value: (row) => html`<button onClick=${() => release(row)}>Release</button>`,
    },
  ];
  const actions = html`<button class="down" onClick=${() => engageKillSwitch()}>Engage…</button>`;
  return html`<${Panel} title="Kill switches" actions=${actions} error=${pages.error}>
    <${List}
      label="Engaged kill switches"
      columns=${columns}
      pages=${pages}
      empty="None engaged. A kill switch cancels its target's orders and blocks new ones."
    />
  <//>`;
}
