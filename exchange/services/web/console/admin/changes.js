// How the administration pages change things: preview, confirm, send, then load the lists again.
import { api, ask, confirmed, format, html, refresh, Table, toast } from "../kit.js";
import { flatten, labelOf, shown } from "./keys.js";

const PREVIEW_ROWS = 500;
const PARTLY_HELD =
  "Some changes were made, and others wait for a second person on the Approvals page. Limits that wait do not apply yet. After the approval, review this again for any changes that remain.";

export const REASON = { name: "reason", label: "Reason (recorded in the log)" };
export const optional = (name, label, placeholder) => ({
  name,
  label,
  placeholder,
  optional: true,
  half: true,
});

/** Send a command and report `done`, or that it waits for a second person. */
export async function send(path, body, done, method = "POST") {
  try {
    await api(method, `/admin/${path}`, body);
    toast(done);
  } catch (error) {
    if (error.cause === "APPROVAL_REQUIRED") error.message = PARTLY_HELD;
    if (error.code !== "APPROVAL_REQUIRED") throw error;
    const then = body.previewId ? " Review it again afterwards, for any changes that remain." : "";
    toast(`Not done yet: the request waits for a second person's approval.${then}`, "warn");
  } finally {
    refresh();
  }
}

/** What a command would do. */
export const dryRun = (path, body) =>
  api("POST", `/admin/${path}`, { ...body, validateOnly: true });

/** A button that opens a form, if the user has the permission. */
export function action(me, permission, label, form) {
  const open = () => ask({ title: label, submit: "Review", ...form });
  return me.permissions.includes(permission) && html`<button onClick=${open}>${label}</button>`;
}

function differences({ before, after }) {
  const old = before && flatten(before);
  const line = ([key, value]) =>
    html`<div>${labelOf(key)}: ${old && `${shown(old[key], key)} → `}<b>${shown(value, key)}</b></div>`;
  return Object.entries(flatten(after)).map(line);
}

const CHANGES = [
  {
    title: "Change",
    value: (row) => `${row.before ? "Update" : "Add"} ${row.kind.replace("_", " ")}`,
  },
  { title: "Of", value: "name", tone: () => "wrap" },
  { title: "Values", value: differences, tone: () => "wrap" },
];

/** Show what a settings request would change, and apply exactly that. False if the user declines. */
export async function review(path, body) {
  const { changes, warnings, previewId } = await dryRun(path, body);
  if (!changes.length) {
    toast(["Nothing to change.", ...warnings].join(" "));
    return true;
  }
  const ending = changes.filter(
    ({ after }) => after.status === "retired" || after.is_open === false,
  );
  const notes = [
    ...warnings,
    ...ending.map(({ name, kind }) =>
      kind === "dark"
        ? `Dark orders in ${name} will be canceled.`
        : `${name} will be retired for good, and its orders canceled.`,
    ),
  ];
  const count = `${format.number(changes.length)} ${changes.length > 1 ? "changes" : "change"}`;
  const text = html`${notes.map((note) => html`<p class="notice warn">${note}</p>`)}
    <${Table} label="Changes" columns=${CHANGES} rows=${changes.slice(0, PREVIEW_ROWS)} />
    ${changes.length > PREVIEW_ROWS && html`<p>These are the first ${PREVIEW_ROWS}.</p>`}`;
  if (!(await confirmed({ title: `Apply ${count}?`, text, submit: "Apply", wide: true })))
    return false;
  await send(path, { ...body, previewId }, `${count} applied`);
  return true;
}
