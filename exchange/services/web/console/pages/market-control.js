import { action, dryRun, send } from "../admin/changes.js";
import { PHASES, Schedule } from "../admin/schedule.js";
import { Trades } from "../admin/trades.js";
import { confirmed, Empty, html, List, Panel, useCurrent } from "../kit.js";
import { Phase } from "../trading/phase.js";

const IPO_STEPS = { start: "IPO: collect orders", release: "IPO: start trading" };
const OPEN = {
  text: "Every closed instrument opens for trading.",
  submit: "Confirm",
  onSubmit: (_, requestId) => send("sessions/open", { requestId }, "The market is open"),
};
const CLOSE = {
  text: "Every instrument closes, and the trading day ends.",
  async onSubmit(_, requestId) {
    const { canceledCount } = await dryRun("sessions/close", {});
    const text = `Orders that will expire, at most: ${canceledCount}. Today's trades become final.`;
    if (!(await confirmed({ title: "End the trading day?", text, tone: "danger" }))) return false;
    await send("sessions/close", { requestId }, "The market is closed");
  },
};
const phaseChange = (symbol) => ({
  title: `Change the phase of ${symbol}`,
  text: "Leaving an auction executes the orders that cross. Closing expires day orders.",
  fields: [{ name: "phase", label: "New phase", options: { ...PHASES, ...IPO_STEPS } }],
  submit: "Confirm",
  onSubmit: ({ phase }, requestId) =>
    phase in IPO_STEPS
      ? send(`ipos/${phase}`, { symbol, requestId }, `${symbol} ${IPO_STEPS[phase]}`)
      : send(
          "phases",
          { symbol, phase: `PHASE_${phase}`, requestId },
          `${symbol}: ${PHASES[phase]}`,
        ),
});

function Page({ me, argument }) {
  const { data, error } = useCurrent("/instruments", { every: 10_000 });
  const listed = data?.instruments.filter((row) => row.status === "ACTIVE");
  if (!listed?.length)
    return html`<${Empty}>${listed ? "Nothing is listed yet." : (error?.message ?? "Loading…")}<//>`;
  const selected = listed.find((row) => row.symbol === argument) ?? listed[0];
  const button = (label, form) => action(me, "MARKET_CONTROL", label, form);
  const link = ({ symbol }) =>
    html`<a class="info" href="#/market-control/${encodeURIComponent(symbol)}">${symbol}</a>`;
  const columns = [
    { title: "Symbol", value: link },
    { title: "Phase", value: (row) => html`<${Phase} phase=${row.phase} />` },
    {
      title: "Action",
      numeric: true,
      value: (row) => button("Change phase", phaseChange(row.symbol)),
    },
  ];
  const actions = html`${button("Open market", OPEN)}${button("Close market", CLOSE)}`;
  return html`<div class="page">
    <${Panel} title="Phases" actions=${actions} error=${error}>
      <${List}
        label="Phases"
        columns=${columns}
        rows=${listed}
        rowClass=${(row) => (row === selected ? "selected" : "")}
      />
    <//>
    <${Schedule} me=${me} symbol=${selected.symbol} />
    <${Trades} me=${me} instrument=${selected} />
  </div>`;
}

export default {
  title: "Market control",
  group: "Administration",
  order: 62,
  permission: "VENUE_READ",
  Page,
};
