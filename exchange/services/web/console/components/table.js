import { NONE } from "../lib/format.js";
import { html } from "../lib/ui.js";
import { Empty } from "./panel.js";

/**
 * A scrolling table. `rows` is undefined while loading; `empty` says what to do when there are none.
 * A column is `{title, value, numeric, tone}`: `value` is a field name or a function of the row,
 * and `tone(row)` gives the cell's class. With `cards`, a phone shows each row as a block.
 */
export function Table({ label, columns, rows, empty, rowKey, rowClass, onRowClick, cards }) {
  if (!rows?.length) return html`<${Empty}>${rows ? empty : "Loading…"}<//>`;
  const align = (column) => (column.numeric ? "numeric" : "");
  const heading = (column) => html`<th scope="col" class=${align(column)}>${column.title}</th>`;
  function cell(column, row) {
    const value = typeof column.value === "function" ? column.value(row) : row[column.value];
    return html`<td
      class="${align(column)} ${column.tone?.(row) ?? ""} ${[NONE, "", false].includes(value ?? NONE) ? "blank" : ""}"
      data-title=${cards && column.title}
    >${value ?? NONE}</td>`;
  }
  const line = (row) =>
    html`<tr
      key=${rowKey?.(row)}
      class=${rowClass?.(row)}
      onClick=${onRowClick && (() => onRowClick(row))}
    >
      ${columns.map((column) => cell(column, row))}
    </tr>`;
  return html`<div class="scroll" tabindex="0">
    <table aria-label=${label} class=${cards && "cards"}>
      <thead>
        <tr>
          ${columns.map(heading)}
        </tr>
      </thead>
      <tbody>
        ${rows.map(line)}
      </tbody>
    </table>
  </div>`;
}
