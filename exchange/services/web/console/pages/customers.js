import { ReviewStatus } from "../account/review.js";
import { api, Form, html, List, Panel, useApi, usePlace, useState } from "../kit.js";
import { Customer } from "../support/customer.js";
import { customerLink, ownerOf } from "../support/holders.js";

const QUERY = [
  {
    name: "query",
    label: "Mail address, name, account, order or payment reference",
    optional: true,
  },
];
const COLUMNS = [
  {
    title: "Customer",
    value: (row) => customerLink(row, row.fullName || ownerOf(row)),
    tone: () => "wrap",
  },
  { title: "Mail address", value: (row) => row.email || undefined, tone: () => "wrap" },
  { title: "Account", value: ownerOf, tone: () => "wrap" },
  { title: "State", value: (row) => html`<${ReviewStatus} status=${row.state} />` },
  { title: "Found by", value: (row) => row.matched || undefined },
];

function Search({ query, setQuery }) {
  const { token: pageToken, key, turns } = usePlace(query);
  const load = () => api("POST", "/customers/search", { query, pageToken, pageSize: 25 });
  const { data, error, reload } = useApi(key, { load });
  const search = ({ query: text = "" }) => (text === query ? reload() : setQuery(text));
  return html`<div class="page">
    <${Panel} title="Customers" name="finder whole" wide error=${error}>
      <${Form} fields=${QUERY} initial=${{ query }} submit="Search" onSubmit=${search} />
      ${data?.warnings.map((text) => html`<p class="notice warn" role="status">${text}</p>`)}
      <${List} cards label="Customers" hint=${false} columns=${query ? COLUMNS : COLUMNS.slice(0, -1)}
        pages=${{ rows: data?.customers, error, ...turns(data?.nextPageToken) }}
        empty=${query ? "Nobody matches. Enter a whole address or reference, or whole words of a name." : "There are no customers yet."} />
    <//>
  </div>`;
}

// The query is personal data, so it stays out of the page's address.
function Page({ me, argument }) {
  const [query, setQuery] = useState("");
  const [member, account] = argument.split("/");
  return account
    ? html`<${Customer} key=${argument} ...${{ me, member, account }} />`
    : html`<${Search} query=${query} setQuery=${setQuery} />`;
}

export default {
  title: "Customers",
  group: "Support",
  order: 10,
  permission: "CUSTOMER_READ",
  Page,
};
