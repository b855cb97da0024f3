// A signed-in session: renews its tokens before they expire, and ends it on sign-out.
import { api, setToken, token } from "./api.js";

const RENEW_AT = 2 / 3;
const CHECK_MS = 1000;
const RETRY_MS = 5000;

const stored = () => JSON.parse(sessionStorage.getItem("session"));

/** What stays the same about a token while a session renews it. */
export const identity = (current) => (stored() ? current.split(":")[0] : current);

/** Take over the answer of a sign-in or refresh. */
export function adopt({ session: { accessToken, refreshToken, expiresIn } }) {
  const due = Date.now() + expiresIn * 1000 * RENEW_AT;
  sessionStorage.setItem("session", JSON.stringify({ refreshToken, due }));
  setToken(accessToken);
}

/** Use an API key or the token of a link instead; "" for none. */
export function forget(replacement = "") {
  sessionStorage.removeItem("session");
  setToken(replacement);
}

/** The tab forgets its tokens at once. If the exchange is unreachable, the session expires. */
export async function signOut() {
  const ending = stored() && api("POST", "/auth/sign-out", {});
  forget();
  await Promise.allSettled([ending]);
}

/** Call a public sign-in route, which would refuse an expired token. */
export const auth = (path, body) => api(body ? "POST" : "GET", `/auth/${path}`, body, "");

// Polls the clock, because a long timer does not count the time that the device sleeps.
async function renew() {
  const [session, before] = [stored(), token.get()];
  let delay = CHECK_MS;
  if (session && Date.now() >= session.due) {
    try {
      const answer = await auth("refresh", { refreshToken: session.refreshToken });
      if (token.get() === before) adopt(answer);
    } catch (error) {
      if (error.status === 401 && token.get() === before) forget();
      delay = RETRY_MS;
    }
  }
  setTimeout(renew, delay);
}

renew();
