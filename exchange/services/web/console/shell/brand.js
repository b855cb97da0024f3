// The operator's name, logo, colours and legal links.
import { api, html, store, useApi, useEffect } from "../kit.js";
import { inkOn, lightened } from "../lib/colors.js";

const OWN_LOGO = "/console/logo.svg";
const REFRESH_MS = 60_000;
const TEXT_CONTRAST = 6; // leaves 4.5 on a tinted badge

/** The answer of GET /brand, always with a name. The last one shows until the next arrives. */
export const brand = store(JSON.parse(localStorage.getItem("brand")) ?? { name: "" });

// Public routes refuse a token that has expired.
const anonymous = (path) => api("GET", path, undefined, "");

export async function loadBrand() {
  const found = await anonymous("/brand");
  if (!found.name) {
    const [methods] = await Promise.allSettled([anonymous("/auth/methods")]); // an optional service
    found.name = methods.value?.venueName || "Lockstep";
  }
  localStorage.setItem("brand", JSON.stringify(found));
  brand.set(found);
}

export const useBrandUpdates = () => useApi("/brand", { every: REFRESH_MS, load: loadBrand });

function paint({ accentColor: accent, headerColor: header, logoUrl }) {
  const root = document.documentElement;
  const raised = getComputedStyle(root).getPropertyValue("--raised");
  const colors = {
    accent,
    "on-accent": accent && inkOn(accent),
    info: accent && lightened(accent, raised, TEXT_CONTRAST),
    header,
    "on-header": header && inkOn(header),
  };
  for (const [name, value] of Object.entries(colors))
    root.style.setProperty(`--${name}`, value ?? "");
  document.querySelector("link[rel=icon]").href = logoUrl || OWN_LOGO;
}

paint(brand.get());
brand.watch(paint);

/** The venue's logo and name. It also puts `title` and the name on the browser's tab. */
export function Wordmark({ title }) {
  const { name, logoUrl } = brand.use();
  useEffect(() => {
    if (name) document.title = [title, name].filter(Boolean).join(" · ");
  }, [title, name]);
  return html`<h1 class="brand">
    ${name ? html`<img src=${logoUrl || OWN_LOGO} alt="" /><span>${name}</span>` : "…"}
  </h1>`;
}

export const outsideLink = (text, href) =>
  href && html`<a class="link" href=${href} target="_blank" rel="noreferrer">${text}</a>`;

/** Whom a customer should contact. */
export function Support() {
  const { supportEmail } = brand.use();
  return supportEmail
    ? outsideLink(supportEmail, `mailto:${supportEmail}`)
    : "your broker or the venue";
}

export function LegalLinks() {
  const { termsUrl, privacyUrl, supportEmail, issuer } = brand.use();
  return [
    outsideLink("Terms", termsUrl),
    outsideLink("Privacy", privacyUrl),
    outsideLink("Support", supportEmail && `mailto:${supportEmail}`),
    issuer && html`<span>${issuer.replaceAll(";", ",")}</span>`,
  ];
}
