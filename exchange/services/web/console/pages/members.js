import { accountButtons, cancelButton } from "../admin/account-actions.js";
import { importButton } from "../admin/imports.js";
import { Section } from "../admin/section.js";
import { html } from "../kit.js";

const MEMBERS = {
  section: "members",
  title: "Members",
  permission: "RISK_CONTROL",
  add: "Add a member",
  help: "A member has a main account of the same name. Rates are orders per second.",
  identity: ["name"],
  columns: ["name", "standing", "lei", "fee_tier", "order_rate"],
  empty: "There are no members yet.",
  whenNew: { permission: "MEMBER_ADMIN" },
};
const TERMS = [
  "member",
  "name",
  "standing",
  "account_type",
  "independent",
  "reduce_only",
  "credit_limit",
  "max_position",
  "max_order_qty",
  "max_order_notional",
];
const ACCOUNTS = {
  section: "accounts",
  title: "Accounts and limits",
  permission: "RISK_CONTROL",
  add: "Add an account",
  help: "An empty limit is no limit. Orders of an account without a type are not checked against its funds.",
  identity: ["member", "name"],
  columns: TERMS,
  empty: "Add a member first.",
  isMain: (key) => TERMS.includes(key),
  whenNew: { permission: "MEMBER_ADMIN", initial: { account_type: "cash" } },
};
const RUNAWAY = {
  section: "runaway_limits",
  title: "Runaway limits",
  permission: "RISK_CONTROL",
  add: "Set runaway limits",
  identity: ["member", "account", "currency"],
  help: "Reaching a limit within the window engages the kill switch. An empty account means the whole member.",
  required: ["member", "window"],
  columns: [
    "member",
    "account",
    "currency",
    "window",
    "max_loss",
    "max_notional",
    "max_executions",
    "max_rejections",
  ],
  empty: "No member has runaway limits.",
};

function Page({ me }) {
  const upload = importButton(
    me,
    "MEMBER_ADMIN",
    "members",
    "A CSV or xlsx file with one account per row, and columns such as Name, Account, Account type, Currency and Deposit.",
  );
  const ofMember = ({ name }) => cancelButton(me, { member: name });
  const ofAccount = ({ member, name }) => accountButtons(me, { member, account: name });
  return html`<div class="page">
    <${Section} me=${me} spec=${MEMBERS} actions=${upload} rowActions=${ofMember} />
    <${Section} me=${me} spec=${ACCOUNTS} rowActions=${ofAccount} />
    <${Section} me=${me} spec=${RUNAWAY} />
  </div>`;
}

export default {
  title: "Members",
  group: "Administration",
  order: 61,
  permission: "VENUE_READ",
  Page,
};
