// Fields and displays for passwords, authenticators and recovery codes.
import { api, Copy, Copyable, confirmed, html, QrCode, tabStore } from "../kit.js";
import { secondFactor, token } from "../lib/api.js";
import { hasSession } from "../lib/session.js";

export const HOLD =
  "To protect your money, withdrawals are held after this change, usually for 24 hours.";
export const REVOKE_KEYS = {
  name: "revokeApiKeys",
  label: "Also revoke my API keys",
  type: "checkbox",
};
export const EMAIL = { name: "email", label: "Mail address", type: "email", autocomplete: "email" };
export const CODE = {
  name: "code",
  label: "Authenticator code",
  placeholder: "6 digits",
  autocomplete: "one-time-code",
  inputmode: "numeric",
};
export const ANY_CODE = { ...CODE, placeholder: "6 digits, or a recovery code", inputmode: "text" };

export const newPasswordFields = (name) => [
  {
    name,
    label: "New password",
    type: "password",
    placeholder: "12 characters or more",
    autocomplete: "new-password",
  },
  { name: "repeated", label: "Repeat password", type: "password", autocomplete: "new-password" },
];

/** The values without `repeated`, which must equal the new password. */
export function matched({ repeated, ...values }) {
  if (repeated === (values.newPassword ?? values.password)) return values;
  throw Object.assign(new Error("The two passwords differ."), { field: "repeated" });
}

export const Authenticator = ({ setup: { qrRows, totpSecret } }) =>
  html`<p>Scan this with an authenticator app, or copy the secret into it.</p>
    <${QrCode} rows=${qrRows} what="secret" />
    <${Copyable} text=${totpSecret} what="secret" />`;

async function confirmSession() {
  if (!hasSession()) return false;
  const { hasPassword } = await api("GET", "/me/login");
  return confirmed({
    title: "Confirm that it is you",
    text: hasPassword
      ? "Enter a code that you have not used yet."
      : "This works only just after you have signed in.",
    fields: hasPassword ? [CODE] : [],
    submit: "Verify",
    check: (values) => api("POST", "/me/confirm", values),
  });
}

secondFactor.set(confirmSession);

/** `{user, codes}` that have just been issued, until the user has saved them or signs out. */
export const freshCodes = tabStore("recovery-codes", null);
token.watch((current) => current || freshCodes.set(null));

export function RecoveryCodes({ me }) {
  const fresh = freshCodes.use();
  if (!fresh || fresh.user !== me.user) return null;
  return html`<div class="notice info strip recovery">
    <div>
      <b>Save these recovery codes now.</b> Each works once in place of a lost authenticator.
      <ul class="codes" aria-label="Recovery codes">
        ${fresh.codes.map((code) => html`<li><code>${code}</code></li>`)}
      </ul>
    </div>
    <${Copy} text=${fresh.codes.join("\n")} what="the codes" />
    <button onClick=${() => freshCodes.set(null)}>I have saved them</button>
  </div>`;
}
