// Modal dialogs and toasts.
import { usePause } from "../lib/gestures.js";
import { html, store, useLayoutEffect, useRef } from "../lib/ui.js";
import { Form } from "./form.js";

const TOAST_MS = 5000;
const TOASTS_MAX = 3;
const dialog = store(null);
const question = store(null);
const toasts = store([]);

/**
 * Open a modal form: `{title, text, ...Form properties}`. Its `onSubmit` may open the next one,
 * or return false to stay open.
 */
export const ask = (options) => dialog.set(options);

/**
 * Ask on top of the current form, which keeps its values: `{title, text, submit, tone, wide}`.
 * Resolves to whether the user agreed. With `fields`, `check(values)` must succeed first.
 */
export const confirmed = ({ check, ...options }) =>
  new Promise((resolve) =>
    question.set({
      submit: "Confirm",
      ...options,
      async onSubmit(values) {
        await check?.(values);
        resolve(true);
      },
      onClose: () => resolve(false),
    }),
  );

/** A passing notice. It replaces one with the same `key`. */
export function toast(text, tone = "info", key = text) {
  const entry = { text, tone, key };
  toasts.set([...toasts.get().filter((other) => other.key !== key), entry].slice(-TOASTS_MAX));
  setTimeout(() => toasts.set(toasts.get().filter((other) => other !== entry)), TOAST_MS);
}

function Dialog({ options, slot }) {
  const { title, text, wide, onSubmit, onClose, ...form } = options;
  const [paused] = usePause(Boolean(onSubmit) && !form.fields?.length);
  const element = useRef();
  useLayoutEffect(() => element.current.showModal(), []);
  const close = () => element.current?.close();
  async function submit(...entered) {
    if ((await onSubmit?.(...entered)) !== false) close();
  }
  function closed() {
    onClose?.();
    if (slot.get() === options) slot.set(null);
  }
  return html`<dialog
    ref=${element}
    aria-label=${title}
    class=${wide ? "wide" : ""}
    onClose=${closed}
  >
    <h2>${title}</h2>
    ${text && html`<div class="text">${text}</div>`}
    <${Form} ...${form} paused=${paused} onSubmit=${submit} onCancel=${onSubmit && close} />
  </dialog>`;
}

/** What was opened for one user or account must not appear for the next. */
function closeAll() {
  question.get()?.onClose();
  for (const slot of [dialog, question]) slot.set(null);
  toasts.set([]);
}

export function Overlays() {
  useLayoutEffect(() => closeAll, []);
  const dialogs = [dialog, question].map((slot) => {
    const options = slot.use();
    return options && html`<${Dialog} key=${options.title} options=${options} slot=${slot} />`;
  });
  const notices = toasts.use().map(({ text, tone }) => html`<p class="notice ${tone}">${text}</p>`);
  return html`${dialogs}
    <div class="toasts" role="status">${notices}</div>`;
}
