import { complain, Upload, useChanges } from "../clearing/buttons.js";
import { DefaultDebts, defaultButton } from "../clearing/default.js";
import { Breaks, Listings } from "../clearing/tables.js";
import { api, format, html, Panel, Stats, toast, useApi, useState } from "../kit.js";

const date = (name, label) => ({ name, label, type: "date", optional: true, half: true });
const only = (pattern, field) => ({ ...field, optional: true, when: (v) => pattern.test(v.kind) });
const labelled = (names) => Object.fromEntries(names.split(" ").map((n) => [n, format.words(n)]));
const SYMBOL = { name: "symbol", label: "Symbol" };
const PRICE = { name: "price", label: "Price", type: "decimal" };
const PREMIUM_PRICE = { ...PRICE, optional: true, placeholder: "Market price plus premium" };
const ANNOUNCEMENT = [
  SYMBOL,
  {
    name: "kind",
    label: "Kind",
    options: labelled(
      "cash_dividend special_dividend stock_dividend split merger symbol_change spin_off rights write_off",
    ),
  },
  only(/cash|special|merger/, { name: "amount", label: "Cash per share", type: "decimal" }),
  only(/stock|split|merger|spin|rights/, { name: "ratio", label: "Ratio", placeholder: "new:old" }),
  only(/merger|symbol|spin|rights/, { name: "newSymbol", label: "Into" }),
  only(/cash|special/, { name: "withholdingPercent", label: "Withholding tax, %" }),
  only(/spin|rights/, { name: "costPercent", label: "Cost that moves, %" }),
  { name: "exDate", label: "Ex-date", type: "date" },
  date("recordDate", "Record date"),
  date("payDate", "Pay date"),
];
const COLLATERAL = [
  { name: "purpose", label: "Purpose", options: labelled("margin default_fund capital") },
  { name: "member", label: "Member", when: (values) => values.purpose !== "capital" },
  { name: "amount", label: "Amount (negative returns it)" },
  { name: "currency", label: "Currency" },
];

function Page({ me }) {
  const allowed = me.permissions.includes("CLEARING");
  const [button, version] = useChanges(allowed);
  const [breaks, setBreaks] = useState();
  const { data, error } = useApi("/clearing/status", { every: 3000 });
  const verify = () =>
    api("GET", "/clearing/verification").then((found) => setBreaks(found.breaks), complain);
  const plus = (fixed) => (values) => ({ ...values, ...fixed });
  const rowActions = allowed && {
    Fails: (row) =>
      row.netQty < 0 && [
        button(
          "Buy in",
          "buy-ins",
          { fields: [{ name: "seller", label: "Selling member" }, PREMIUM_PRICE] },
          plus({ obligationId: row.id }),
        ),
        " ",
        button(
          "Compensate",
          "compensations",
          { fields: [PREMIUM_PRICE] },
          plus({ obligationId: row.id }),
        ),
      ],
    Exposures: (row) => defaultButton(button, row.member),
    "Corporate actions": (row) =>
      row.status === "announced" &&
      button(
        "Withdraw",
        "action-cancellations",
        { text: `${format.words(row.kind)} of ${row.symbol}, ex ${row.exDate}.` },
        plus({ actionId: row.id }),
      ),
  };
  const controls = [
    html`<button onClick=${verify}>Reconcile with engine</button>`,
    button("Change rules", "rules", {
      fields: [{ name: "rulesJson", label: "Changes as JSON", placeholder: '{"penalty_bp": 1}' }],
    }),
    allowed &&
      html`<${Upload}
        label="Apply ISO 20022 file"
        path="depository-messages"
        onAnswer=${(answer) => toast(answer.summary)}
      />`,
    data?.refusedCommands.length > 0 && button("Retry refused commands", "retries"),
  ];
  const figures = data && {
    "Business date": data.businessDate,
    "Last trade": data.lastTradeId,
    "Open obligations": data.openObligations,
    Fails: data.fails,
    "Queued commands": data.queuedCommands,
  };
  const panel = (title, names, ...actions) =>
    html`<${Listings} ...${{ title, names, actions, version, rowActions }} />`;
  return html`<div class="page">
    <${Panel} title="Clearing house" wide actions=${controls} error=${error}>
      ${figures && html`<div class="padded"><${Stats} values=${figures} /></div>`}
      ${data?.refusedCommands.concat(data.waits).map((line) => html`<p class="notice warn">${line}</p>`)}
    <//>
    <${Breaks} rows=${breaks} />
    ${panel("Settlement", ["Obligations", "Fails", "Closed obligations", "Trades", "Balances", "Journal entries"], button("Run settlement", "settlements", { fields: [date("throughDate", "Settle early, through")] }))}
    ${panel("Margin", ["Exposures"], button("Post collateral", "collateral", { fields: COLLATERAL }), defaultButton(button))}
    <${DefaultDebts} rows=${data?.defaultDebts} />
    ${panel(
      "Asset servicing",
      ["Corporate actions", "Entitlements"],
      button("Announce", "actions", { fields: ANNOUNCEMENT }, (action) => ({ action })),
      button("Set final price", "final-prices", { fields: [SYMBOL, PRICE] }),
    )}
  </div>`;
}

export default {
  title: "Clearing",
  group: "Back office",
  order: 60,
  permission: "VENUE_READ",
  Page,
};
