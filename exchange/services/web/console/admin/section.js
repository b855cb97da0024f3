// One section of the venue's settings: a searchable table, with forms built from its keys.
import { ask, html, List, Panel, toast, useCurrent, usePlace } from "../kit.js";
import { review } from "./changes.js";
import { changedEntry, fieldOf, flatten, labelOf, shown } from "./keys.js";

const PAGE_ROWS = 50;
const MORE = { name: "more", label: "Show all settings", type: "checkbox" };

function edit(spec, allKeys, entry) {
  const { section, identity, required = identity, isMain, whenNew = {} } = spec;
  const old = flatten(entry ?? {});
  const own = Object.entries(entry ?? {}).filter(([name]) => identity.includes(name));
  const keys = allKeys.filter(({ name }) => !(entry && identity.includes(name)));
  // A changed field stays visible, so that hiding the others cannot drop it.
  const isVisible = (name, values) =>
    !isMain || values.more || isMain(name, values) || (values[name] || "") !== (old[name] || "");
  const fields = keys.map((key) => ({
    ...fieldOf(key),
    optional: !required.includes(key.name),
    when: (values) => isVisible(key.name, values),
  }));
  ask({
    title: entry ? `Edit ${own.map(([, value]) => value).join(" / ") || spec.title}` : spec.add,
    text: spec.help,
    wide: true,
    fields: [...fields, ...(isMain ? [MORE] : []), ...((!entry && whenNew.fields) || [])],
    initial: entry ? old : whenNew.initial,
    submit: "Review",
    async onSubmit(_, _requestId, values) {
      const changed = { ...Object.fromEntries(own), ...changedEntry(keys, values, old) };
      if (!(await review(`settings/${section}`, { entry: changed }))) return false;
      if (!entry) await whenNew.after?.(values);
    },
  });
}

/**
 * `spec` has the `section`, its `title`, the `columns` (keys or table columns) and `empty` text.
 * To be editable it has `permission`, the `add` label, the `identity` keys and optionally `required`
 * keys, `isMain(key, values)`, `help`, `load(entry)` and `whenNew: {initial, fields, after}`.
 * `load` returns `{entry, help}`.
 */
export function Section({ me, spec, actions, rowActions }) {
  const { search, token: offset = 0, turns } = usePlace();
  const { data, error } = useCurrent(
    `/admin/settings/${spec.section}?${new URLSearchParams({ search, offset, limit: PAGE_ROWS })}`,
  );
  const canEdit = data && me.permissions.includes(spec.permission);
  const canAdd = canEdit && me.permissions.includes(spec.whenNew?.permission ?? spec.permission);
  const open = (entry) =>
    Promise.resolve(spec.load?.(entry) ?? { entry }).then(
      (whole) => edit({ ...spec, help: whole.help ?? spec.help }, data.keys, whole.entry),
      (failure) => toast(failure.message, "warn"),
    );
  const column = (key) => ({
    title: labelOf(key),
    numeric: data?.keys.some(({ name, kind }) => name === key && kind === "number"),
    value: (row) => shown(row[key], key),
  });
  const columns = spec.columns.map((each) => (each.title ? each : column(each)));
  if (canEdit || rowActions) {
    const buttons = (row) =>
      html`${canEdit && html`<button onClick=${() => open(row)}>Edit</button>`}${rowActions?.(row)}`;
    columns.push({ title: "Actions", numeric: true, value: buttons });
  }
  const bar = html`${canAdd && html`<button onClick=${() => edit(spec, data.keys)}>${spec.add}</button>`}${actions}`;
  const end = offset + PAGE_ROWS;
  const pages = { rows: data?.entries, error, ...turns(end < data?.total && end) };
  return html`<${Panel} title=${spec.title} wide actions=${bar} error=${error}>
    <${List} cards label=${spec.title} columns=${columns} pages=${pages} empty=${spec.empty} />
  <//>`;
}
