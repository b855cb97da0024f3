// The restricted list and the sanctions lists.
import { confirmed, format, html, List, Panel, useCurrent } from "../kit.js";
import { action, dryRun, optional, REASON, send } from "./changes.js";
import { IGNORED, listOf, reword, SHEET, upload } from "./imports.js";
import { Section } from "./section.js";

const REMOVED_SHOWN = 20;
const SCOPE = ["member", "account", "symbol"];
const RESTRICTIONS = {
  section: "restrictions",
  title: "Restricted list",
  columns: SCOPE.map((key) => ({ title: format.words(key), value: (row) => row[key] ?? "Any" })),
  empty: "Nothing is restricted.",
};
const RESTRICT = {
  text: "New orders that match will be rejected. Open orders stay.",
  fields: [...SCOPE.map((key) => optional(key, format.words(key), "Any")), REASON],
  submit: "Confirm",
  onSubmit({ reason, symbol, ...owner }, requestId) {
    const restriction = { ...owner, symbol: symbol?.toUpperCase() };
    return send("restrictions", { restriction, reason, requestId }, "Restriction added");
  },
};
const IMPORT = {
  text: "The files of one published list, or a table with a Name column. They replace the list.",
  fields: [
    { name: "files", label: "Files", type: "file", multiple: true },
    optional("name", "List name", "From the file"),
    SHEET,
    IGNORED,
  ],
  async onSubmit(values) {
    const files = await Promise.all(values.files.map(upload));
    const body = { ...values, files, ignoreColumns: listOf(values.ignoreColumns) };
    const { name, previous, added, removed, removedNames } = await dryRun("sanctions", body).catch(
      reword,
    );
    const text = html`<p>Names now: ${previous}. Added: ${added}. Removed: ${removed}.</p>
      ${removed > 0 && html`<p class="notice warn">Among those removed: ${removedNames.slice(0, REMOVED_SHOWN).join("; ")}</p>`}`;
    if (!(await confirmed({ title: `Replace the list ${name}?`, text }))) return false;
    await send("sanctions", body, `${name} imported`);
  },
};

export function Restrictions({ me }) {
  const lift = (restriction) =>
    action(me, "HALT", "Lift", {
      title: `Lift the restriction on ${Object.values(restriction).join(" / ")}`,
      fields: [REASON],
      submit: "Confirm",
      onSubmit: ({ reason }, requestId) =>
        send("restrictions/remove", { restriction, reason, requestId }, "Restriction lifted"),
    });
  const add = action(me, "HALT", "Add a restriction", RESTRICT);
  return html`<${Section} me=${me} spec=${RESTRICTIONS} actions=${add} rowActions=${lift} />`;
}

export function Sanctions({ me }) {
  const { data, error } = useCurrent("/admin/sanctions");
  const remove = ({ list }) =>
    action(me, "COMPLIANCE", "Delete", {
      title: `Delete the list ${list}?`,
      text: "Nobody will be screened against it any more. Its alerts stay.",
      submit: "Confirm",
      tone: "danger",
      onSubmit: () =>
        send(`sanctions/${encodeURIComponent(list)}`, {}, `${list} deleted`, "DELETE"),
    });
  const columns = [
    { title: "List", value: "list" },
    { title: "Names", numeric: true, value: (row) => format.number(row.names) },
    { title: "Action", numeric: true, value: remove },
  ];
  const add = action(me, "COMPLIANCE", "Import a list", IMPORT);
  return html`<${Panel} title="Sanctions lists" wide actions=${add} error=${error}>
    ${!error && html`<${List} label="Sanctions lists" columns=${columns} rows=${data?.lists} empty="No list is imported." />`}
  <//>`;
}
