// Table columns and downloads for the compliance pages.
import { api, format, html, toast, useApi, useState } from "../kit.js";

export const moment = (time) => new Date(time).toISOString().slice(0, 23).replace("T", " ");
export const TIME = { title: "Time (UTC)", value: (row) => moment(row.time) };
export const SIDE = { title: "Side", value: "side", tone: (row) => format.tone(row.side) };
export const prose = (title, value) => ({ title, value, tone: () => "wrap prose" });
export const numeric = (title, value) => ({ title, value, numeric: true });
export const identifier = (title, field) => numeric(title, (row) => row[field].replace(/^0$/, ""));

export function download(name, text) {
  const href = URL.createObjectURL(new Blob([text], { type: "application/octet-stream" }));
  Object.assign(document.createElement("a"), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 10_000);
}

/** Downloads the signed document at `path`. */
export function saveButton(label, path, name) {
  const save = () =>
    api("GET", path).then(
      (answer) => download(name, answer.document),
      (error) => toast(error.message, "down"),
    );
  return html`<button onClick=${save}>${label}</button>`;
}

/** The shard whose records a page shows, "" if the venue has none, and the control that picks it. */
export function useShard() {
  const { data } = useApi("/me");
  const [chosen, choose] = useState();
  const shard = chosen ?? (data && (data.shards?.[0] ?? ""));
  const control =
    data?.shards &&
    html`<select aria-label="Shard" value=${shard} onInput=${({ target }) => choose(target.value)}>
      ${data.shards.map((name) => html`<option value=${name}>Shard ${name}</option>`)}
    </select>`;
  return [shard, control];
}
