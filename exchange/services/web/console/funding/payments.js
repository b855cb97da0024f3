// The lists of deposits and withdrawals, for customers and staff.
import {
  ask,
  Badge,
  format,
  html,
  Panel,
  store,
  Table,
  toast,
  useApi,
  useEffect,
  useState,
} from "../kit.js";

const STATES = {
  pending: ["Pending", "warn"],
  review: ["In review", "warn"],
  approved: ["Approved", "info"],
  sending: ["Being paid", "info"],
  unknown: ["Outcome unknown", "down"],
  completed: ["Completed", "up"],
  failed: ["Failed", "down"],
  rejected: ["Rejected", "down"],
  reversed: ["Reversed", "down"],
  canceled: ["Canceled", ""],
};

const changes = store(0);

/** Reload the lists now. */
export const refresh = () => changes.set(changes.get() + 1);
export const LIVE = { every: 2000 };
export const amount = (value, asset) => `${format.number(value)} ${asset}`;
export const moment = (time) => time.slice(0, 16).replace("T", " ");
export const destination = ({ address, memo }) => (memo ? `${address}, memo ${memo}` : address);
export const figure = (title, name) => ({
  title,
  numeric: true,
  value: (row) => format.number(row[name]),
});
export const long = (title, value) => ({
  title,
  value: (row) => value(row) || undefined,
  tone: () => "wrap",
});

/** A button that opens a dialog. `run(values, requestId)` may be held for a second approver. */
export function action(label, { run, ...dialog }) {
  async function onSubmit(...entered) {
    try {
      await run(...entered);
    } catch (error) {
      if (error.code !== "APPROVAL_REQUIRED") throw error;
      toast("This waits for a second approver.", "warn");
    } finally {
      refresh();
    }
  }
  const open = () => ask({ title: label, submit: "Confirm", ...dialog, onSubmit });
  return html`<button onClick=${open}>${label}</button>${" "}`;
}

/** `kind` is Deposits or Withdrawals. `actions(row)` gives a row's buttons, if any. */
export function Payments({ kind, query, empty, actions, tools, forStaff }) {
  const [page, setPage] = useState("");
  const path = `/${kind.toLowerCase()}?${query}&pageSize=25&pageToken=${page}`;
  const { data, error, reload } = useApi(path, LIVE);
  useEffect(() => void reload(), [changes.use()]);
  const turn = (label, to) => html`<button onClick=${() => setPage(to)}>${label}</button>`;
  const next = data?.nextPageToken;
  const columns = [
    { title: "Time (UTC)", value: (row) => moment(row.createTime) },
    forStaff && { title: "Account", value: (row) => `${row.member}/${row.account}` },
    { title: "Amount", numeric: true, value: (row) => amount(row.amount, row.asset) },
    figure("Fee", "fee"),
    {
      title: "State",
      value: ({ state }) => html`<${Badge} tone=${STATES[state][1]}>${STATES[state][0]}<//>`,
    },
    kind === "Withdrawals" && long("To", destination),
    long("Details", ({ state, confirmations, reference, note, handler }) =>
      [
        state === "pending" && confirmations && `${confirmations} confirmations`,
        reference,
        note,
        handler && `by ${handler}`,
      ]
        .filter(Boolean)
        .join(" · "),
    ),
    long("Id", (row) => row.id),
    actions && { title: "Actions", value: (row) => actions(row) || undefined },
  ];
  const buttons = html`${page && turn("Newest", "")}${next && turn("Older", next)}${tools}`;
  return html`<${Panel} title=${kind} wide actions=${buttons} error=${error}>
    <${Table} cards label=${kind} columns=${columns.filter(Boolean)} rows=${data?.payments}
      rowKey=${(row) => row.id} empty=${empty} />
  <//>`;
}
