// Modal dialogs and toasts.
import { html, store, useLayoutEffect, useRef } from "../lib/ui.js";
import { Form } from "./form.js";

const TOAST_MS = 5000;
const TOASTS_MAX = 3;
const dialog = store(null);
const toasts = store([]);

/** Open a modal form: `{title, text, ...Form properties}`. Its `onSubmit` may open the next one. */
export const ask = (options) => dialog.set(options);

export function toast(text, tone = "info") {
  const entry = { text, tone };
  toasts.set([...toasts.get(), entry].slice(-TOASTS_MAX));
  setTimeout(() => toasts.set(toasts.get().filter((other) => other !== entry)), TOAST_MS);
}

function Dialog({ options }) {
  const { title, text, onSubmit, ...form } = options;
  const element = useRef();
  useLayoutEffect(() => element.current.showModal(), []);
  const close = () => element.current?.close();
  async function submit(values, requestId) {
    await onSubmit?.(values, requestId);
    close();
  }
  return html`<dialog
    ref=${element}
    aria-label=${title}
    onClose=${() => dialog.get() === options && dialog.set(null)}
  >
    <h2>${title}</h2>
    ${text && html`<div class="text">${text}</div>`}
    <${Form} ...${form} onSubmit=${submit} onCancel=${onSubmit && close} />
  </dialog>`;
}

export function Overlays() {
  const options = dialog.use();
  const notices = toasts.use().map(({ text, tone }) => html`<p class="notice ${tone}">${text}</p>`);
  return html`${options && html`<${Dialog} key=${options.title} options=${options} />`}
    <div class="toasts" role="status">${notices}</div>`;
}
