// Accepting the venue's terms: at enrolment, and again when they change.
import { action, api, fieldError, html, useCurrent } from "../kit.js";
import { hasSession } from "../lib/session.js";
import { brand, loadBrand, outsideLink } from "../shell/brand.js";

const documents = ({ termsUrl, privacyUrl }) =>
  html`Read the ${outsideLink("terms", termsUrl)}${privacyUrl && html` and the ${outsideLink("privacy notice", privacyUrl)}`}.`;

export const termsFields = (shown) =>
  shown.termsVersion
    ? [
        { name: "documents", content: html`<p>${documents(shown)}</p>` },
        { name: "acceptTerms", label: "I accept the terms", type: "checkbox" },
      ]
    : [];

/** Send a form with `termsFields`. If the terms have changed meanwhile, the new ones are shown. */
export async function withTerms({ termsVersion }, values, send) {
  if (termsVersion && !values.acceptTerms)
    throw fieldError("acceptTerms", "tick this box to go on");
  try {
    return await send({ ...values, acceptTerms: termsVersion });
  } catch (error) {
    if (error.field === "accept_terms") await loadBrand();
    throw error;
  }
}

export function TermsBanner({ me }) {
  const shown = brand.use();
  const { data } = useCurrent(
    shown.termsVersion && me.account && hasSession() ? "/me/login" : null,
  );
  if (!data || data.acceptedTerms === shown.termsVersion) return null;
  const accept = action("Review terms", {
    fields: termsFields(shown),
    run: (values) => withTerms(shown, values, (body) => api("POST", "/me/terms", body)),
  });
  return html`<p class="notice warn strip">
    <span>${data.acceptedTerms ? "Our terms have changed." : "Please accept our terms."}</span>${accept}
  </p>`;
}
