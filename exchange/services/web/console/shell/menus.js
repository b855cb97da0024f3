// A customer's short menu, and the grouped side menu of staff and member firms.
import { html } from "../kit.js";

/** The pages of a customer's menu, each with the outline of its icon. */
export const CUSTOMER_PAGES = {
  markets: "M3 17l6-6 4 4 8-9M16 6h5v5",
  trade: "M4 8h15l-4-4M20 16H5l4 4",
  wallet: "M3 7h18v13H3zM3 7l14-3v3M15 13.5h3",
  history: "M12 3a9 9 0 1 0 .01 0M12 7v5l4 2",
  account: "M12 3a4 4 0 1 0 .01 0M4 21c0-9 16-9 16 0",
};

const link = (page, isCurrent, icon) =>
  html`<a href="#/${page.name}" aria-current=${isCurrent && "page"}>${icon}${page.title}</a>`;

/** Every page outside the menu is reached through Account. */
export function CustomerMenu({ pages, current }) {
  const marked = pages.includes(current) ? current.name : "account";
  const icon = ({ name }) =>
    html`<svg viewBox="0 0 24 24" aria-hidden="true"><path d=${CUSTOMER_PAGES[name]} /></svg>`;
  return html`<nav class="short-menu" aria-label="Pages">
    ${pages.map((page) => link(page, page.name === marked, icon(page)))}
  </nav>`;
}

/** On a narrow screen it shows only while `isOpen`. */
export function SideMenu({ pages, current, isOpen, onClose }) {
  const group = (name) =>
    html`<div data-group=${name}>
      ${pages.filter((page) => page.group === name).map((page) => link(page, page === current))}
    </div>`;
  return html`<nav class="side-menu ${isOpen ? "open" : ""}" aria-label="Pages" onClick=${onClose}>
    ${[...new Set(pages.map((page) => page.group))].map(group)}
  </nav>`;
}
