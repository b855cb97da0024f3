import {
  action,
  api,
  Badge,
  Choice,
  format,
  html,
  List,
  Panel,
  usePages,
  useState,
} from "../kit.js";

const TONES = { pending: "warn", approved: "info", done: "up", failed: "down" };

const decide = (row, approve) =>
  action(approve ? "Approve" : "Reject", {
    text: `${row.requester} asks: ${row.summary}`,
    run: () => api("POST", `/approvals/${row.id}`, { approve }),
  });

function Approvals({ me }) {
  const [shown, show] = useState("Open");
  const pages = usePages(`/approvals?all=${shown === "All"}`, { every: 5000 });
  const decision = (row) =>
    row.state === "pending" && me.permissions.includes("APPROVE")
      ? [row.requester !== me.name && decide(row, true), decide(row, false)]
      : row.result || row.decider;
  const columns = [
    { title: "Request", value: "summary", tone: () => "wrap" },
    { title: "Requester", value: "requester" },
    { title: "Time (UTC)", value: (row) => format.minute(row.createTime) },
    { title: "State", value: ({ state }) => html`<${Badge} tone=${TONES[state]}>${state}<//>` },
    { title: "Decision", value: decision },
  ];
  const filter = html`<${Choice} label="Shown" options=${["Open", "All"]} value=${shown} onChange=${show} />`;
  return html`<${Panel} title="Approvals" wide actions=${filter} error=${pages.error}>
    <${List} cards label="Approvals" columns=${columns} pages=${pages} rowKey=${(row) => row.id}
      empty="Nothing waits for approval. The Policies page sets what needs a second person." />
  <//>`;
}

const Page = ({ me }) => html`<div class="page"><${Approvals} me=${me} /></div>`;

export default { title: "Approvals", group: "Support", order: 90, permission: "VENUE_READ", Page };
