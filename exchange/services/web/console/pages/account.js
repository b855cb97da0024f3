// A customer's settings, and the way to the pages outside the short menu.
import { html, Panel } from "../kit.js";
import { Support } from "../shell/brand.js";
import { CUSTOMER_PAGES } from "../shell/menus.js";

const SECTIONS = { accounts: "Identity", profile: "Security", access: "API keys" };
const PURPOSES = {
  statements: "Profit and loss, tax lots, and the exercise of options",
  algos: "Spread a large order over time",
  quality: "Spreads, depth and volatility of each market",
  venues: "Prices at other venues",
};

function More({ pages }) {
  const entry = ({ name, title }) =>
    html`<p class="setting"><span><a class="link" href="#/${name}">${title}</a><br /><span class="muted">${PURPOSES[name]}</span></span></p>`;
  return html`<div class="page">
    <${Panel} title="More tools">${pages.filter(({ name }) => !(name in SECTIONS || name in CUSTOMER_PAGES)).map(entry)}<//>
    <${Panel} title="Help"><p class="padded">Contact <${Support} />. Never give anyone your password or codes.</p><//>
  </div>`;
}

function Page({ me, argument, pages }) {
  const sections = [...pages.filter(({ name }) => name in SECTIONS), { name: "more", Page: More }];
  const shown = sections.find(({ name }) => name === argument) ?? sections[0];
  const link = ({ name }) =>
    html`<a href="#/account/${name}" aria-current=${name === shown.name && "page"}>${SECTIONS[name] ?? "More"}</a>`;
  return html`<nav class="sections" aria-label="Sections">${sections.map(link)}</nav>
    <${shown.Page} me=${me} pages=${pages} />`;
}

export default {
  title: "Account",
  group: "Account",
  permission: "SIGNED_IN",
  when: (me) => Boolean(me.account),
  Page,
};
