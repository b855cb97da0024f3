// A table with search and pages.
import { useLocalPages } from "../lib/pages.js";
import { html, useEffect, useState } from "../lib/ui.js";
import { Table } from "./table.js";

const TYPING_MS = 300;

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
 * takes, and keeps the box while the list is empty; false leaves the search out.
 */
export function List({ pages: given, rows: all, hint, empty, ...table }) {
  const local = useLocalPages(all);
  const { rows, error, search, setSearch, number, previous, next } = given ?? local;
  const [wasFilled, setFilled] = useState(false);
  useEffect(() => void (rows?.length && setFilled(true)), [rows?.length]);
  let nothing = previous ? "There are no more." : (search && "Nothing matches.") || empty;
  if (next) nothing = "No match so far. Next searches on.";
  const isSearchable = hint ?? (wasFilled || rows?.length > 0);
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
