// The newest comparison of the ledger with each custodian.
import { action, api, Badge, format, html, List, Panel, toast, useApi } from "../kit.js";
import { figure, LIVE, long } from "./payments.js";

const PATH = "/funding/reconciliations";
const TONES = {
  matched: "up",
  explained: "up",
  unclear: "warn",
  surplus: "info",
  shortfall: "down",
};

function flights({ inFlight, inFlightCount }) {
  const more = inFlightCount - inFlight.length;
  const listed = inFlight.map(({ id, amount }) => `${format.number(amount)} (${id})`).join(", ");
  return more ? `${listed} and ${more} more` : listed;
}

function unmatchedRows({ unmatched, unmatchedCount }) {
  const more = unmatchedCount - unmatched.length;
  const listed = unmatched.map((x) => `row ${x.row}, ${format.number(x.amount)}: ${x.reason}`);
  return more ? `${listed.join("; ")} and ${more} more` : listed.join("; ");
}

const COLUMNS = [
  { title: "Asset", value: "asset" },
  { title: "Custodian", value: "custodian" },
  {
    title: "Result",
    value: ({ result }) => html`<${Badge} tone=${TONES[result]}>${format.words(result)}<//>`,
  },
  figure("In the books", "books"),
  figure("Held", "held"),
  figure("Unexplained", "unexplained"),
  long("In flight", flights),
  long("Unmatched", unmatchedRows),
  long("Payouts", (row) => row.stop),
  long("Note", (row) => row.note),
  { title: "Source", value: ({ source, date }) => `${source} ${date}` },
  { title: "Checked (UTC)", value: (row) => row.time && format.minute(row.time) },
];

export function Reconciliation({ assets = [], mayAct }) {
  const { data, error, reload } = useApi(PATH, LIVE);
  async function run(request) {
    const { results } = await api("POST", PATH, request);
    const missing = results.filter(({ result }) => result === "unavailable");
    const names = missing.map(({ asset, custodian }) => `${asset} at ${custodian}`);
    if (names.length) toast(`No balance was reported for ${names.join(", ")}.`, "warn");
    for (const { asset, stop } of results) if (stop) toast(`${asset}: ${stop}.`, "warn");
    reload();
  }
  const text = "A shortfall can stop the payouts of its asset.";
  const actions = [
    action("Ask custodians", { text, run: () => run({}) }),
    action("Enter balance", {
      text,
      fields: [
        { name: "asset", label: "Asset", options: assets.map((row) => row.asset), half: true },
        { name: "balance", label: "Balance", type: "decimal", half: true },
        { name: "date", label: "At the end of", placeholder: "YYYY-MM-DD", optional: true },
      ],
      run: (values) => run({ statement: [values] }),
    }),
  ];
  return html`<${Panel} title="Reconciliation" wide error=${error}
    actions=${mayAct && assets.length > 0 && actions}>
    <${List} cards label="Reconciliation" columns=${COLUMNS} rows=${data?.results}
      empty="No custodian's balance has been checked yet." />
  <//>`;
}
