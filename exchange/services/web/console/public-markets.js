// The busiest markets, beside the sign-in form.
import { format, html, Panel, store, Table, useApi } from "./kit.js";

const ROWS = 12;

/** Whether a visitor looks at the trading page without having signed in. */
export const visiting = store(false);

const link = (text, page) =>
  html`<a class="info" href="#/${page}" onClick=${() => visiting.set(true)}>${text}</a>`;

const COLUMNS = [
  { title: "Symbol", value: ({ symbol }) => link(symbol, `trade/${encodeURIComponent(symbol)}`) },
  { title: "Last", numeric: true, value: ({ last }) => format.number(last, format.decimals(last)) },
  {
    title: "24h",
    numeric: true,
    value: (row) => format.percent(row.changePercent),
    tone: (row) => format.tone(row.changePercent),
  },
  { title: "Turnover", numeric: true, value: (row) => format.compact(row.turnover ?? 0) },
];

export function PublicMarkets() {
  const { data, error } = useApi("/market-data/tickers", { every: 15_000 });
  const rows = data?.tickers.toSorted((a, b) => (b.turnover ?? 0) - (a.turnover ?? 0));
  return html`<${Panel} title="Markets" actions=${link("All markets", "markets")} error=${error}>
    <${Table} label="Markets" columns=${COLUMNS} rows=${rows?.slice(0, ROWS)} empty="Nothing is listed yet." />
  <//>`;
}
