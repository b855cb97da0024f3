import { complain, statementButton, Upload, useChanges } from "../clearing/buttons.js";
import { Breaks, Listings } from "../clearing/tables.js";
import { ask, Empty, html, Panel, useState } from "../kit.js";
import { useChosenAccount } from "../trading/account.js";

const EXERCISE = [
  { name: "symbol", label: "Option" },
  { name: "qty", label: "Contracts", type: "decimal" },
  { name: "abandon", label: "Let them lapse at expiry instead", type: "checkbox" },
];
const CURRENCY = [
  { name: "currency", label: "Currency", placeholder: "Each amount in its own", optional: true },
];
const isSpecific = (values) => !values.method;
const LOTS = [
  { name: "method", label: "Method", options: { fifo: "FIFO", lifo: "LIFO", "": "Specific lots" } },
  { name: "tradeId", label: "Closing trade", when: isSpecific },
  { name: "lotIds", label: "Lots", placeholder: "T17 T9", when: isSpecific },
];

function Page({ me }) {
  const can = (permission) => me.permissions.includes(permission);
  const [account = me.account] = useChosenAccount(me);
  const [query, setQuery] = useState({ member: me.member, ...(account && { account }) });
  const [breaks, setBreaks] = useState();
  const [button, version] = useChanges(can("TRADE") && query.member === me.member);
  const dialog = (title, fields, onSubmit) =>
    html`<button onClick=${() => ask({ title, submit: title, fields, onSubmit })}>
      ${title}
    </button>`;
  const choose =
    can("MEMBER_READ") &&
    dialog(
      "Choose account",
      [
        { name: "member", label: "Member", when: () => can("VENUE_READ") },
        { name: "account", label: "Account", optional: true },
      ],
      (values) => setQuery({ member: me.member, ...values }),
    );
  if (!query.member) {
    return html`<div class="page">
      <${Panel} title="Statements" wide actions=${choose}
        ><${Empty}>Choose a member's account to see its results, lots and statements.<//><//
      >
    </div>`;
  }
  const download = statementButton("Download", query);
  const reconcile = html`<${Upload}
    label="Reconcile a file"
    path="reconciliations"
    body=${query}
    onAnswer=${(answer) => {
      setBreaks(answer.breaks);
      for (const warning of answer.warnings ?? []) complain(new Error(warning));
    }}
  />`;
  const exercise = button("Exercise", "exercises", { fields: EXERCISE }, (v) => ({
    ...query,
    ...v,
  }));
  const select = button("Select lots", "lot-selections", { fields: LOTS }, (v) => ({
    ...query,
    ...v,
    lotIds: v.lotIds?.match(/\w+/g),
  }));
  const unit = button("Reporting currency", "reporting-currency", { fields: CURRENCY }, (v) => ({
    ...query,
    ...v,
  }));
  const panel = (title, names, ...actions) =>
    html`<${Listings} ...${{ title, names, actions, version, query }} />`;
  return html`<div class="page">
    ${panel(me.account ? "Your results" : `Results of ${Object.values(query).join(" / ")}`, ["Results"], choose, unit, download)}
    <${Breaks} rows=${breaks} />
    ${panel("Holdings", ["Balances", "Open lots", "Closed lots"], select, exercise)}
    ${me.account ? panel("Activity", ["Trades", "Entitlements", "Obligations"]) : panel("Activity", ["Obligations", "Trades", "Journal entries", "Entitlements"], reconcile)}
    ${can("MEMBER_READ") && html`<${Listings} title="Clearing margin" names=${["Exposures"]} query=${{ member: query.member }} />`}
    <${Listings} title="Corporate actions" names=${["Corporate actions"]} />
  </div>`;
}

export default {
  title: "Statements",
  group: "Account",
  order: 20,
  permission: "ACCOUNT_READ",
  Page,
};
