// A signed-in session: renews its tokens before they expire, and ends it on sign-out.
// Tabs pass the tokens to each other, so they share a session that ends with the last of them.
import { api, setToken, token } from "./api.js";
import { store } from "./ui.js";

const RENEW_AT = 2 / 3;
const CHECK_MS = 1000;
const RETRY_MS = 5000;
const ANSWER_MS = 300;

const tabs = new BroadcastChannel("session");
// A tab that was opened by a link, such as an invitation, is for somebody else.
let wantsSession =
  !token.get() &&
  !JSON.parse(sessionStorage.getItem("invitation")) &&
  !location.search &&
  /^(#\/|#mailbox$|$)/.test(location.hash);

const stored = () => JSON.parse(sessionStorage.getItem("session"));

export const hasSession = () => token.get().startsWith("LS");

/** Whether the exchange, not the user, has ended the last session. */
export const expired = store(false);

function expire() {
  forget();
  expired.set(true);
}

/** What stays the same about a token while a session renews it. */
export const identity = (current) => (stored() ? current.split(":")[0] : current);

const own = () => ({ key: identity(token.get()), accessToken: token.get(), session: stored() });

function keep({ accessToken, session }) {
  wantsSession = false;
  expired.set(false);
  sessionStorage.setItem("session", JSON.stringify(session));
  setToken(accessToken);
}

/** Take over the answer of a sign-in or refresh. */
export function adopt({ session: { accessToken, refreshToken, expiresIn } }) {
  const due = Date.now() + expiresIn * 1000 * RENEW_AT;
  keep({ accessToken, session: { refreshToken, due, renewals: (stored()?.renewals ?? 0) + 1 } });
  tabs.postMessage(own());
}

/** Move every tab of this session to its successor, which is bound to another account. */
export function adoptSuccessor(answer) {
  const replaces = own().key;
  adopt(answer);
  tabs.postMessage({ ...own(), replaces });
}

tabs.onmessage = ({ data }) => {
  const { key, session } = own();
  if (data.asks) {
    if (key) tabs.postMessage(own());
  } else if (data.ended) {
    if (data.ended === key) forget();
  } else if (data.replaces) {
    if (data.replaces === key) keep(data);
  } else if (wantsSession || (data.key === key && data.session?.renewals > session?.renewals)) {
    keep(data);
  }
};

/** Use an API key or the token of a link instead; "" for none. */
export function forget(replacement = "") {
  wantsSession = false;
  expired.set(false);
  sessionStorage.removeItem("session");
  setToken(replacement);
}

/** All tabs forget the tokens at once. If the exchange is unreachable, the session expires. */
export async function signOut() {
  const ending = stored() && api("POST", "/auth/sign-out", {});
  tabs.postMessage({ ended: own().key });
  forget();
  await Promise.allSettled([ending]);
}

/** Call a public sign-in route, which would refuse an expired token. */
export const auth = (path, body) => api(body ? "POST" : "GET", `/auth/${path}`, body, "");

/**
 * The exchange ends a session whose refresh token is used twice. So the tab that spends one keeps
 * its lock, and the others wait to be told the new tokens.
 */
function refresh({ key, accessToken, session }) {
  return new Promise((resolve, reject) => {
    async function spend(lock) {
      if (!lock || token.get() !== accessToken) return resolve();
      const answer = await auth("refresh", { refreshToken: session.refreshToken });
      if (token.get() === accessToken) adopt(answer);
      resolve();
      await new Promise(() => {});
    }
    navigator.locks
      .request(`${key}/${session.renewals}`, { ifAvailable: true }, spend)
      .catch(reject);
  });
}

// Polls the clock, because a long timer does not count the time that the device sleeps.
async function renew() {
  const before = own();
  let delay = CHECK_MS;
  if (Date.now() >= before.session?.due) {
    tabs.postMessage({ asks: true }); // this tab may have slept through a renewal
    await new Promise((resolve) => setTimeout(resolve, ANSWER_MS));
    try {
      await refresh(before);
    } catch (error) {
      if (error.status === 401 && token.get() === before.accessToken) expire();
      delay = RETRY_MS;
    }
  }
  setTimeout(renew, delay);
}

tabs.postMessage({ asks: true });
renew();
