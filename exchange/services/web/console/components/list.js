// A table with search and pages.
import { useLocalPages } from "../lib/pages.js";
import { html, useEffect, useRef, useState } from "../lib/ui.js";
import { Table } from "./table.js";

const TYPING_MS = 300;
const SHORT_ROWS = 8;

function SearchBox({ label, hint, onSearch }) {
  const [text, setText] = useState("");
  useEffect(() => {
    const timer = setTimeout(onSearch, TYPING_MS, text.trim());
    return () => clearTimeout(timer);
  }, [text]);
  return html`<input class="list-search" type="search" aria-label="Search ${label}" placeholder=${hint}
    maxlength="200" value=${text} onInput=${({ target }) => setText(target.value)} />`;
}

/**
 * As `Table`, with either all the `rows` or the `pages` of `usePages`. `hint` says what the search
 * takes, and keeps the box while the list is short; false leaves the search out.
 */
export function List({ pages: given, rows: all, hint, empty, ...table }) {
  const local = useLocalPages(all);
  const { rows, error, search, setSearch, number, previous, next } = given ?? local;
  const isLong = useRef(false); // it stays so, or the box would vanish under the user's typing
  isLong.current ||= rows?.length > SHORT_ROWS || Boolean(next);
  let nothing = previous ? "There are no more." : (search && "Nothing matches.") || empty;
  if (next) nothing = "No match so far. Next searches on.";
  const isSearchable = hint ?? isLong.current;
  return html`${isSearchable && html`<${SearchBox} label=${table.label} hint=${hint ?? "Search"} onSearch=${setSearch} />`}
    ${(rows || !error) && html`<${Table} ...${table} rows=${rows} empty=${nothing} />`}
    ${
      (previous || next) &&
      html`<div class="choice pager">
        <button disabled=${!previous} onClick=${previous}>Previous</button>
        <span>Page ${number}</span>
        <button disabled=${!next} onClick=${next}>Next</button>
      </div>`
    }`;
}
