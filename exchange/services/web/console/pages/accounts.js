import { PROFILE, ReviewStatus, submitProfile } from "../account/review.js";
import { api, ask, Form, format, html, Panel, Table, toast, useApi, useState } from "../kit.js";
import { adoptSuccessor } from "../lib/session.js";

const PAGE_SIZE = 25;
const LIMITS = Object.entries({
  maxOrderNotional: "Largest order value",
  creditLimit: "Largest exposure",
  maxPositionDisplay: "Largest position",
}).map(([name, label]) => ({ name, label, type: "decimal", optional: true }));
const STEPS = {
  "": "This venue needs no details from you.",
  missing: "Send your details. You can trade and withdraw once they are approved.",
  pending: "Your details are being reviewed. There is nothing more to do.",
  approved: "You can trade and withdraw.",
  rejected: "Your details were not accepted. Contact your broker or the venue.",
  suspended: "Your account is suspended. Contact your broker or the venue.",
};
const lines = (texts) => (texts.length ? texts.map((text) => html`<div>${text}</div>`) : undefined);

const detailsDialog = ({ name }) => ({
  text: `New details block orders and withdrawals of ${name} until they are approved.`,
  fields: PROFILE,
  submit: "Send for review",
  run: (profile) => submitProfile(name, profile),
});

const limitsDialog = (row) => ({
  text: `For ${row.name}. You can tighten the venue's limits; an empty field returns to them.`,
  fields: LIMITS,
  initial: row,
  run: (values) => api("POST", `/me/accounts/${row.name}/limits`, values),
});

function openDialog(me) {
  return {
    text: me.account
      ? "A sub-account has its own balances, orders and API keys."
      : "The name stays in the log, so use a reference and not the customer's name. Then add its investor on the Access page.",
    fields: [{ name: "name", label: "Name" }],
    run: (values) => api("POST", "/me/accounts", values),
  };
}

function transferDialog(me, rows) {
  const options = me.account && rows.map((row) => row.name);
  return {
    fields: [
      { name: "source", label: "From account", options, half: true },
      { name: "target", label: "To account", options, half: true },
      { name: "amount", label: "Amount", type: "decimal", half: true },
      { name: "asset", label: "Asset", placeholder: "USD", half: true },
    ],
    initial: options ? { target: options[1] } : { source: me.member },
    run: (values, requestId) => api("POST", "/me/transfers", { ...values, requestId }),
  };
}

function Review({ account, button, reload }) {
  const { name, kycStatus, hasProfile } = account;
  const isMissing = kycStatus === "pending" && !hasProfile;
  const change = hasProfile && button("Change details", detailsDialog(account));
  const send = (profile) => submitProfile(name, profile).then(reload);
  return html`<${Panel} title="Identity check" actions=${change}>
    <p class="padded">
      <${ReviewStatus} status=${kycStatus} /> ${STEPS[isMissing ? "missing" : kycStatus]}
    </p>
    ${isMissing && html`<${Form} fields=${PROFILE} submit="Send for review" onSubmit=${send} />`}
  <//>`;
}

function columnsFor(me, button) {
  function use({ name }) {
    if (name === me.account) return "In use";
    return button("Use", {
      title: `Use account ${name}`,
      text: "Orders, statements and new API keys will belong to this account, in all your tabs.",
      run: () => api("POST", `/me/accounts/${name}/session`, {}).then(adoptSuccessor),
    });
  }
  const manage = (row) =>
    html`${button("Limits", limitsDialog(row))} ${button("Details", detailsDialog(row))}`;
  const cash = ([asset, amount]) => `${format.money(amount, asset)} ${asset}`;
  const limits = (row) =>
    LIMITS.filter(({ name }) => row[name]).map(
      ({ name, label }) => `${label} ${format.number(row[name])}`,
    );
  return [
    { title: "Account", value: "name" },
    {
      title: "Balances",
      numeric: true,
      value: (row) => lines(Object.entries(row.cash).sort().map(cash)),
    },
    {
      title: "Limits",
      value: (row) => lines([...(row.reduceOnly ? ["Reduce-only"] : []), ...limits(row)]),
    },
    !me.account && {
      title: "Identity check",
      value: (row) => html`<${ReviewStatus} status=${row.kycStatus} />`,
    },
    { title: "Actions", value: me.account ? use : manage },
  ].filter(Boolean);
}

function Page({ me }) {
  const [query, setQuery] = useState(me.account ? {} : { pageSize: PAGE_SIZE });
  const { data, error, reload } = useApi(`/me/accounts?${new URLSearchParams(query)}`, {
    every: 5000,
  });
  const rows = data?.accounts;
  function button(label, { run, ...dialog }) {
    async function onSubmit(values, requestId) {
      await run(values, requestId).finally(reload);
      toast("Done.");
    }
    const open = () => ask({ title: label, submit: "Confirm", ...dialog, onSubmit });
    return html`<button onClick=${open}>${label}</button>`;
  }
  const turn = (label, pageToken) =>
    html`<button onClick=${() => setQuery({ ...query, pageToken })}>${label}</button>`;
  const search = ({ target }) => setQuery({ pageSize: PAGE_SIZE, search: target.value });
  const actions = [
    !me.account &&
      html`<input type="search" aria-label="Find an account" placeholder="Find" onInput=${search} />`,
    query.pageToken && turn("First page", ""),
    data?.nextPageToken && turn("Next page", data.nextPageToken),
    (!me.account || rows?.length > 1) && button("Transfer", transferDialog(me, rows)),
    data?.canOpen && button(me.account ? "Open sub-account" : "Open account", openDialog(me)),
  ];
  return html`<div class="page">
    ${me.account && rows && html`<${Review} account=${rows[0]} button=${button} reload=${reload} />`}
    <${Panel} title="Accounts" wide=${!me.account} actions=${actions} error=${error}>
      <${Table}
        cards
        label="Accounts"
        columns=${columnsFor(me, button)}
        rows=${rows}
        rowKey=${(row) => row.name}
        empty="No account matches."
      />
    <//>
  </div>`;
}

export default { title: "Accounts", group: "Account", order: 12, permission: "OWN_ACCOUNTS", Page };
