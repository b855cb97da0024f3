// The dialog that declares a default, after a preview of who would pay what.
import { api, confirmed, html, List, Panel, Table } from "../kit.js";

const FIELDS = [
  { name: "successor", label: "Member that takes over" },
  { name: "prices", label: "Prices", optional: true, placeholder: "ABC=70 XYZ=12.5" },
  { name: "rates", label: "Exchange rates", optional: true, placeholder: "EUR/USD=1.08" },
];
const SHARES = [
  { title: "Layer", value: "layer" },
  { title: "Party", value: "party" },
  { title: "Amount", value: (row) => `${row.amount} ${row.currency}` },
];
const DEBTS = [{ title: "Defaulter", value: "defaulter" }, ...SHARES];
const pairs = (text = "") => text.replace(/\s*([=/])\s*/g, "$1").match(/[^\s,;]+/g) ?? [];

async function accepts(body) {
  const query = Object.entries(body).filter(([, value]) => value.length > 0);
  const found = await api("GET", `/clearing/default-preview?${new URLSearchParams(query)}`);
  if (found.shortfall) throw new Error(`${body.member} was not stopped, as ${found.shortfall}`);
  const notes = [found.impact, ...found.notes].filter(Boolean);
  const text = html`${notes.map((note) => html`<p class="notice warn">${note}</p>`)}
    ${found.prices.length > 0 && html`<p>Prices: ${found.prices.join(", ")}</p>`}
    ${found.shares.length > 0 && html`<${Table} label="Who pays" columns=${SHARES} rows=${found.shares} />`}
    <p>Customer accounts that move: ${found.customerCount}. This cannot be undone.</p>`;
  const title = `Close ${body.member} out to ${body.successor}?`;
  return confirmed({ title, text, submit: "Declare default", tone: "danger", wide: true });
}

/** What defaulters owe to those who covered their losses. */
export const DefaultDebts = ({ rows = [] }) =>
  rows.length > 0 &&
  html`<${Panel} title="Default debts" wide>
    <${List} label="Default debts" columns=${DEBTS} rows=${rows} />
  <//>`;

/** `button` is that of `useChanges`. Without a member, the dialog asks for one. */
export const defaultButton = (button, member) =>
  button(
    "Declare default",
    "defaults",
    {
      text: `${member ?? "The member"} is stopped. The successor buys the member's positions, at valuation prices unless you state others, and takes over its customers.`,
      fields: member ? FIELDS : [{ name: "member", label: "Member in default" }, ...FIELDS],
      submit: "Preview",
      accepts,
    },
    (values) => ({ member, ...values, prices: pairs(values.prices), rates: pairs(values.rates) }),
  );
