// The mail that a trial venue keeps instead of sending it.
import { api, Empty, format, html, Panel, useApi } from "../kit.js";
import { Wordmark } from "./brand.js";

const LOCAL = ["localhost", "127.0.0.1", "[::1]", location.hostname];

/** Only a link to this console can be clicked, since mails quote what users have typed. */
function linked(word) {
  const url = /^https?:/.test(word) && URL.canParse(word) && new URL(word);
  const isOwn = url && LOCAL.includes(url.hostname) && url.port === location.port;
  return isOwn ? html`<a class="link" href=${url.hash || "#/"}>${word}</a>` : word;
}

const mail = ({ recipient, subject, text, time }) =>
  html`<article class="mail">
    <h3>${subject}</h3>
    <p class="muted">To ${recipient} · ${format.dateTime(time)} UTC</p>
    <p>${text.trim().split(/(\s+)/).map(linked)}</p>
  </article>`;

export function Mailbox() {
  const load = (path) => api("GET", path, undefined, "");
  const { data, error } = useApi("/mailbox", { every: 2000, load });
  const back = html`<a class="link" href="#/">Back to the venue</a>`;
  return html`<header class="top"><${Wordmark} title="Mailbox" /></header>
    <main><div class="page narrow">
      <${Panel} title="Mailbox" wide actions=${back} error=${error}>
        ${data && html`<p class="padded muted">This trial venue sends no mail. Everyone's mail appears here.</p>`}
        ${data?.mails.map(mail)}
        ${data?.mails.length === 0 && html`<${Empty}>No mail yet.<//>`}
      <//>
    </div></main>`;
}
