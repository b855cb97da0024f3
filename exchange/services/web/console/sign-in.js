import { Form, html } from "./kit.js";
import { setToken } from "./lib/api.js";

const FIELDS = [{ name: "token", label: "API key", type: "password", placeholder: "KEY:SECRET" }];

/** Take the token out of a sign-in link, leaving none in the address bar. */
export function followSignInLink() {
  const linked = new URLSearchParams(location.hash.slice(1)).get("token");
  if (!linked) return;
  history.replaceState(null, "", "/");
  setToken(linked);
}

export function SignIn({ error }) {
  return html`<main class="sign-in panel">
    <h1 class="brand"><img src="/console/logo.svg" alt="" />Lockstep</h1>
    <p>Open the link that <code>exchange up</code> prints, or enter an API key.</p>
    ${error && html`<p class="notice down" role="alert">${error.message}</p>`}
    <${Form} fields=${FIELDS} submit="Sign in" onSubmit=${({ token }) => setToken(token.trim())} />
    <p>To create a key: <code>exctl apikey create --member NAME</code></p>
  </main>`;
}
