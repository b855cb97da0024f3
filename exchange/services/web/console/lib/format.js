// Display formats. Amounts stay decimal strings, which Intl formats without going through a float.
export const NONE = "–";
export const LOCALE = new Intl.NumberFormat().resolvedOptions().locale;
const formats = new Map();

/** Group the digits, showing between `least` and `most` decimals. */
export function number(value, least = 0, most = 18) {
  if (value === undefined || value === null || value === "") return NONE;
  const key = `${least}/${most}`;
  if (!formats.has(key)) {
    const options = {
      minimumFractionDigits: least,
      maximumFractionDigits: most,
      signDisplay: "negative",
      numberingSystem: "latn",
    };
    formats.set(key, new Intl.NumberFormat(LOCALE, options));
  }
  return formats.get(key).format(value);
}

export const decimals = (step) => step?.split(".")[1]?.length ?? 0;
export const price = (value, instrument) => number(value, decimals(instrument?.tickSize));
export const quantity = (value, instrument) => number(value, decimals(instrument?.lotSize));

/** A computed price, rounded to the decimals of the tick. */
export function toTick(value, instrument) {
  const places = decimals(instrument?.tickSize);
  return instrument ? number(value, places, places) : number(value);
}

/** An average price, to two places beyond the tick. */
export function average(value, instrument) {
  const places = decimals(instrument?.tickSize);
  return number(value, places, places + 2);
}

const FIAT = new Set(Intl.supportedValuesOf("currency"));
export const money = (value, currency = "USD") => number(value, 2, FIAT.has(currency) ? 2 : 8);
export const percent = (value) => (value ? `${value > 0 ? "+" : ""}${number(value, 2, 2)}%` : NONE);
export const compact = new Intl.NumberFormat(LOCALE, {
  numberingSystem: "latn",
  notation: "compact",
  maximumSignificantDigits: 3,
}).format;

/** Time of day in UTC, from an RFC 3339 string or epoch milliseconds. */
export const time = (value) => (value ? new Date(value).toISOString().slice(11, 19) : NONE);

export const dateTime = (value) =>
  value ? new Date(value).toISOString().slice(0, 19).replace("T", " ") : NONE;

export const minute = (value) => dateTime(value).slice(0, 16);

/** PARTIALLY_FILLED becomes "Partially filled". */
export function words(name) {
  return name ? name[0].toUpperCase() + name.slice(1).toLowerCase().replaceAll("_", " ") : NONE;
}

/** The CSS class for a side or a signed amount. */
export function tone(value) {
  if (value === "BUY" || value > 0) return "up";
  return value === "SELL" || value < 0 ? "down" : "";
}
