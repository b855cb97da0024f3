// Sign-in by password and TOTP, single sign-on, API key or link; and enrolment by invitation.
import { Choice, Form, html, store, useEffect, useState } from "./kit.js";
import { adopt, auth, forget } from "./lib/session.js";

const KEY = [{ name: "token", label: "API key", type: "password", placeholder: "KEY:SECRET" }];
const CODE = {
  name: "code",
  label: "Authenticator code",
  type: "decimal",
  placeholder: "6 digits",
};
const PASSWORD = [
  { name: "user", label: "User name" },
  { name: "password", label: "Password", type: "password" },
  CODE,
];
const ENROLMENT = [
  {
    name: "password",
    label: "New password",
    type: "password",
    placeholder: "12 characters or more",
  },
  { name: "repeated", label: "Repeat password", type: "password" },
  CODE,
];
const QR_MARGIN = 4;

const invitation = store("");
const failure = store(null);

/** Act on a sign-in link, invitation or provider's redirect, leaving no secret in the address bar. */
export function followSignInLink() {
  const linked = new URLSearchParams(location.hash.slice(1));
  const redirect = Object.fromEntries(new URLSearchParams(location.search));
  const begun = (redirect.code || redirect.error) && JSON.parse(sessionStorage.getItem("oidc"));
  if (!linked.get("token") && !linked.get("invitation") && !begun) return;
  history.replaceState(null, "", "/");
  sessionStorage.removeItem("oidc");
  failure.set(null);
  invitation.set(linked.get("invitation") ?? "");
  forget(linked.get("token") ?? "");
  if (!begun) return;
  const { code, state, error } = redirect;
  if (error) failure.set({ message: `The identity provider refused the sign-in: ${error}` });
  else auth("oidc/finish", { code, state, ...begun }).then(signedIn, failure.set);
}

function signedIn(answer) {
  adopt(answer);
  invitation.set("");
  failure.set(null);
}

async function goToProvider() {
  const { url, verifier } = await auth("oidc/begin", {});
  sessionStorage.setItem("oidc", JSON.stringify({ verifier, invitation: invitation.get() }));
  location.assign(url);
}

function QrCode({ rows }) {
  const square = (x, y) => `M${x + QR_MARGIN} ${y + QR_MARGIN}h1v1h-1z`;
  const path = rows.flatMap((row, y) =>
    [...row].map((bit, x) => (bit === "1" ? square(x, y) : "")),
  );
  const size = rows.length + 2 * QR_MARGIN;
  return html`<svg
    class="qr"
    role="img"
    aria-label="QR code of the secret"
    viewBox="0 0 ${size} ${size}"
  >
    <path d=${path.join("")} />
  </svg>`;
}

function Enrolment({ invited }) {
  const [setup, setSetup] = useState();
  function refused(error) {
    failure.set(error);
    invitation.set("");
  }
  useEffect(
    () => void auth("enrolment", { invitation: invited }).then(setSetup, refused),
    [invited],
  );
  async function enrol({ password, repeated, code }) {
    if (password !== repeated) throw new Error("The two passwords differ.");
    signedIn(await auth("enrol", { invitation: invited, password, code }));
  }
  if (!setup) return null;
  return html`<p>
      Welcome, <b>${setup.user}</b>. Scan this with an authenticator app, or type the secret.
    </p>
    <${QrCode} rows=${setup.qrRows} />
    <code class="secret">${setup.totpSecret}</code>
    <${Form} fields=${ENROLMENT} submit="Set password" onSubmit=${enrol} />`;
}

function Credentials({ passwords }) {
  const [way, setWay] = useState("Password");
  const password = html`<${Form}
      key="password"
      fields=${PASSWORD}
      submit="Sign in"
      onSubmit=${(values) => auth("sign-in", values).then(signedIn)}
    />
    <p>
      New here, or lost your device? Ask for an invitation: <code>exctl user invite NAME</code>
    </p>`;
  const key = html`<${Form}
      key="key"
      fields=${KEY}
      submit="Sign in"
      onSubmit=${({ token }) => forget(token.trim())}
    />
    <p>Or open the link that <code>exchange up</code> prints.</p>
    <p>To create a key: <code>exctl apikey create --member NAME</code></p>`;
  return html`${passwords && html`<${Choice} label="Method" options=${["Password", "API key"]} value=${way} onChange=${setWay} />`}
  ${passwords && way === "Password" ? password : key}`;
}

export function SignIn({ error }) {
  const [invited, problem] = [invitation.use(), failure.use() ?? error];
  const [{ passwords, oidcName }, setMethods] = useState({});
  // Without the identity service API keys still work, so only an invited user needs to know.
  useEffect(
    () => void auth("methods").then(setMethods, (why) => invited && failure.set(why)),
    [invited],
  );
  return html`<main class="sign-in panel">
    <h1 class="brand"><img src="/console/logo.svg" alt="" />Lockstep</h1>
    ${problem && html`<p class="notice down" role="alert">${problem.message}</p>`}
    ${oidcName && html`<${Form} submit="Continue with ${oidcName}" tone="" onSubmit=${goToProvider} />`}
    ${invited ? passwords && html`<${Enrolment} invited=${invited} />` : html`<${Credentials} passwords=${passwords} />`}
  </main>`;
}
