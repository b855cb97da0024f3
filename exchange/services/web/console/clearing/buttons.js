// Buttons that change the books, or move files.
import { action, api, ask, confirmed, html, toast, useRef, useState } from "../kit.js";
import { token } from "../lib/api.js";

/** False if the price is far from the valuation price and the user declines it. */
async function acceptsPrice({ price, symbol, obligationId }) {
  if (!price) return true;
  const query = new URLSearchParams({ price, ...(obligationId ? { obligationId } : { symbol }) });
  const { impact } = await api("GET", `/clearing/price-preview?${query}`);
  return !impact || confirmed({ title: `Use the price ${price}?`, text: impact, tone: "danger" });
}

/**
 * `button(label, path, dialog, toBody)` asks, and posts if `dialog.accepts(body)` agrees.
 * `version` counts the changes made.
 */
export function useChanges(allowed) {
  const [version, setVersion] = useState(0);
  function button(label, path, dialog, toBody = (values) => values) {
    const { accepts = acceptsPrice, ...form } = dialog ?? {};
    async function onSubmit(values, requestId) {
      if (!(await accepts(toBody(values)))) return false;
      toast((await api("POST", `/clearing/${path}`, { ...toBody(values), requestId })).summary);
      setVersion((old) => old + 1);
    }
    const open = () => ask({ title: label, submit: label, ...form, onSubmit });
    return allowed && html`<button onClick=${open}>${label}</button>`;
  }
  return [button, version];
}

export const complain = (error) => toast(error.message, "down");

export function Upload({ label, path, body, onAnswer }) {
  const input = useRef();
  function send({ target }) {
    const reader = new FileReader();
    reader.onerror = () => complain(reader.error);
    reader.onload = () =>
      api("POST", `/clearing/${path}`, { ...body, content: reader.result.split(",")[1] }).then(
        onAnswer,
        complain,
      );
    reader.readAsDataURL(target.files[0]);
    target.value = "";
  }
  return html`<button onClick=${() => input.current.click()}>${label}</button
    ><input type="file" hidden ref=${input} onChange=${send} />`;
}

const DOCUMENT = [
  {
    name: "confirmations",
    label: "Document",
    options: { false: "Statement", true: "Trade confirmations" },
  },
  { name: "format", label: "Format", options: { pdf: "PDF", csv: "CSV" } },
  { name: "startDate", label: "From", type: "date", optional: true, half: true },
  { name: "endDate", label: "To", type: "date", optional: true, half: true },
];

/** `owner` is `{member, account}`. */
export const statementButton = (label, owner) =>
  action(label, {
    fields: DOCUMENT,
    submit: "Download",
    run: (values) => downloadStatement({ ...owner, ...values }),
  });

async function downloadStatement(query) {
  const response = await fetch(`/api/v1/clearing/statement?${new URLSearchParams(query)}`, {
    headers: { Authorization: `Bearer ${token.get()}` },
  });
  if (!response.ok) throw new Error((await response.json()).detail);
  const link = document.createElement("a");
  link.href = URL.createObjectURL(await response.blob());
  link.download = response.headers.get("Content-Disposition").split('"')[1];
  link.click();
  URL.revokeObjectURL(link.href);
}
