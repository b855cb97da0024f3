// Text that the user takes elsewhere: by the clipboard, or as a QR code.
import { html, useEffect, useState } from "../lib/ui.js";

const QR_MARGIN = 4;
const OUTCOME_MS = 3000;

/** `what` names the text for a screen reader. */
export function Copy({ text, what }) {
  const [outcome, setOutcome] = useState();
  useEffect(() => {
    const timer = outcome && setTimeout(setOutcome, OUTCOME_MS);
    return () => clearTimeout(timer);
  }, [outcome]);
  async function copy() {
    try {
      await navigator.clipboard.writeText(text);
      setOutcome("Copied");
    } catch {
      setOutcome("Blocked: copy it by hand");
    }
  }
  return html`<button type="button" class="copy" aria-live="polite" aria-label=${outcome ?? `Copy ${what}`} onClick=${copy}>${outcome ?? "Copy"}</button>`;
}

export const Copyable = ({ text, what }) =>
  html`<div class="copyable"><code class="secret">${text}</code><${Copy} text=${text} what=${what} /></div>`;

/** In `rows`, 1 is a dark square. */
export function QrCode({ rows, what }) {
  if (!rows?.length) return null;
  const square = (x, y) => `M${x + QR_MARGIN} ${y + QR_MARGIN}h1v1h-1z`;
  const path = rows.flatMap((row, y) =>
    [...row].map((bit, x) => (bit === "1" ? square(x, y) : "")),
  );
  const size = rows.length + 2 * QR_MARGIN;
  return html`<svg class="qr" role="img" aria-label="QR code of the ${what}" viewBox="0 0 ${size} ${size}">
    <path d=${path.join("")} />
  </svg>`;
}
