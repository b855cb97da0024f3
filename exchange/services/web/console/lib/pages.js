// Search and pages over a whole list, whether the exchange or the browser holds it.
import { api, useCurrent } from "./api.js";
import { useState } from "./ui.js";

const PAGE_ROWS = 50;
const SCANNED_PAGES_MAX = 10;

const textOf = (value) =>
  value && typeof value === "object"
    ? Object.values(value).map(textOf).join(" ")
    : String(value ?? "");

/** The rows that have every word of `search` among their values. */
function matching(rows, search) {
  const words = search.toLowerCase().match(/[^\s/]+/g);
  const hasAll = (text) => words.every((word) => text.includes(word));
  return words ? rows?.filter((row) => hasAll(textOf(row).toLowerCase())) : rows;
}

/** Where the user is in the list named `key`: `token` is that of the page, and `turns(next)` the pager. */
export function usePlace(key) {
  const [[search, setSearch], [trail, setTrail]] = [useState(""), useState({})];
  const list = JSON.stringify([key, search]);
  const tokens = trail.list === list ? trail.tokens : [];
  const go = (to) => () => setTrail({ list, tokens: to });
  const turns = (next) => ({
    search,
    setSearch,
    number: tokens.length + 1,
    previous: tokens.length ? go(tokens.slice(0, -1)) : undefined,
    next: next ? go([...tokens, next]) : undefined,
  });
  return { search, token: tokens.at(-1), key: list + tokens.length, turns };
}

/** Pages of rows that are all loaded. */
export function useLocalPages(all) {
  const { search, token: start = 0, turns } = usePlace();
  const [found, end] = [matching(all, search), start + PAGE_ROWS];
  return { rows: found?.slice(start, end), ...turns(end < found?.length && end) };
}

/**
 * Pages of a route with `pageToken`. `field` holds its rows, by default the first list.
 * `searchBy(text)` gives the parameters with which the route searches. Without it, the browser
 * reads on through the pages, a bounded number for each of its own.
 */
export function usePages(path, { field, every, searchBy } = {}) {
  const { search, token = "", key, turns } = usePlace(path);
  const [route, fixed] = path.split("?");
  const query = {
    ...Object.fromEntries(new URLSearchParams(fixed)),
    ...(search && searchBy?.(search)),
  };
  const scanned = searchBy ? "" : search;
  async function load() {
    const rows = [];
    let page = { nextPageToken: token };
    for (let count = 0; count < SCANNED_PAGES_MAX; count++) {
      const from = page.nextPageToken && { pageToken: page.nextPageToken };
      page = await api("GET", `${route}?${new URLSearchParams({ ...query, ...from })}`);
      rows.push(...matching(page[field] ?? Object.values(page).find(Array.isArray) ?? [], scanned));
      if (!page.nextPageToken || rows.length >= (scanned ? PAGE_ROWS : 1)) break;
    }
    return { ...page, rows };
  }
  const loaded = useCurrent(key, { every: scanned ? undefined : every, load });
  return { ...loaded, rows: loaded.data?.rows, ...turns(loaded.data?.nextPageToken) };
}
