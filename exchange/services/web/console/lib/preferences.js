// Choices that this browser remembers.
import { store, useEffect, useMemo, useState } from "./ui.js";

/** A `store` whose value outlasts a reload of this tab. */
export function tabStore(key, fallback) {
  const kept = store(JSON.parse(sessionStorage.getItem(key)) ?? fallback);
  kept.watch((value) => sessionStorage.setItem(key, JSON.stringify(value ?? null)));
  return kept;
}

/**
 * As `useState`, saved under `key` and shared by all tabs. With `perTab`, a new tab starts from the
 * last choice but then keeps its own.
 */
export function usePreference(key, fallback, { perTab = false } = {}) {
  const name = `preference:${key}`;
  const [, changed] = useState();
  useEffect(() => {
    addEventListener("storage", changed);
    return () => removeEventListener("storage", changed);
  }, []);
  if (perTab && !sessionStorage.getItem(name))
    sessionStorage.setItem(name, localStorage.getItem(name));
  const saved = (perTab ? sessionStorage : localStorage).getItem(name);
  function save(value) {
    localStorage.setItem(name, JSON.stringify(value));
    if (perTab) sessionStorage.setItem(name, JSON.stringify(value));
    dispatchEvent(new Event("storage")); // the browser tells only the other tabs
  }
  return [useMemo(() => JSON.parse(saved), [saved]) ?? fallback, save];
}
