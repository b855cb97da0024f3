import { html, useId, useRef, useState } from "../lib/ui.js";

const pairs = (options) =>
  Array.isArray(options) ? options.map((o) => [o, o]) : Object.entries(options);

const ignoreHeldEnter = (event) => event.repeat && event.key === "Enter" && event.preventDefault();

function Field({ field, value, onChange }) {
  const { name, label, type = "text", options, optional, placeholder, half } = field;
  const id = useId();
  const onInput = ({ target }) => onChange(type === "checkbox" ? target.checked : target.value);
  const shared = { id, name, onInput };
  let control;
  if (options) {
    const choices = pairs(options).map(
      ([key, text]) => html`<option value=${key}>${text}</option>`,
    );
    control = html`<select ...${shared} value=${value}>
      ${choices}
    </select>`;
  } else if (type === "checkbox") {
    control = html`<input ...${shared} type="checkbox" checked=${Boolean(value)} />`;
  } else {
    const kind = type === "decimal" ? { inputmode: "decimal" } : { type };
    control = html`<input
      ...${shared}
      ...${kind}
      value=${value}
      required=${!optional}
      placeholder=${placeholder}
      autocomplete="off"
    />`;
  }
  return html`<div class="field ${type} ${half ? "half" : ""}">
    <label for=${id}>${label}</label>${control}
  </div>`;
}

/**
 * A form that shows progress and errors.
 *
 * A field is `{name, label, type, options, optional, placeholder, half, when(values)}`; `type` is
 * "decimal" or an input type, `options` a list or `{value: label}`.
 * `onSubmit(values, requestId)` gets the visible, non-empty values. The id stays the same when an
 * unchanged form is sent again after an unknown outcome, so use it as the idempotency key.
 * Give `initial` values, or `state` (a `useState` pair) to control them from outside.
 */
export function Form({
  fields = [],
  initial = {},
  state,
  submit,
  tone = "primary",
  onSubmit,
  onCancel,
  children,
}) {
  const ownState = useState(initial);
  const [entered, setEntered] = state ?? ownState;
  const [{ busy, error }, setProgress] = useState({});
  const unresolved = useRef();

  const defaults = fields.map(({ name, options }) => [name, options ? pairs(options)[0]?.[0] : ""]);
  const values = { ...Object.fromEntries(defaults), ...entered };
  const visible = fields.filter((field) => field.when?.(values) ?? true);

  async function send(event) {
    event.preventDefault();
    if (busy) return;
    const content = JSON.stringify(values);
    const id =
      unresolved.current?.content === content ? unresolved.current.id : crypto.randomUUID();
    const filled = visible.map(({ name }) => [name, values[name]]).filter(([, value]) => value);
    setProgress({ busy: true });
    try {
      await onSubmit(Object.fromEntries(filled), id);
      unresolved.current = undefined;
      setProgress({});
    } catch (error) {
      if (error.code === "OUTCOME_UNKNOWN") unresolved.current = { content, id };
      else if (error.status < 429) unresolved.current = undefined;
      setProgress({ error });
    }
  }

  const control = (field) =>
    html`<${Field}
      key=${field.name}
      field=${field}
      value=${values[field.name]}
      onChange=${(value) => setEntered((old) => ({ ...old, [field.name]: value }))}
    />`;
  const notice = unresolved.current
    ? html`<p class="notice warn" role="alert">
        Outcome unknown. Submit again unchanged to find out; it will not be applied twice.
      </p>`
    : html`<p class="notice down" role="alert">${error?.message}</p>`;
  return html`<form onSubmit=${send} onKeyDown=${ignoreHeldEnter}>
    ${visible.map(control)} ${children} ${error && notice}
    <div class="buttons">
      ${onCancel && html`<button type="button" onClick=${onCancel}>Back</button>`}
      <button class=${tone} aria-busy=${busy}>${busy ? "Sending…" : submit}</button>
    </div>
  </form>`;
}
