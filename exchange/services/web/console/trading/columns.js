// Columns that the tables of an account share.
import { format } from "../kit.js";

export const SYMBOL = { title: "Symbol", value: "symbol" };
export const SIDE = {
  title: "Side",
  value: (row) => format.words(row.side),
  tone: (row) => format.tone(row.side),
};
export const time = (field) => ({
  title: "Time",
  value: (row) => format.dateTime(row[field]),
  tone: () => "muted when",
});
export const money = (title, field) => ({
  title,
  numeric: true,
  value: (row) => format.money(row[field], row.currency),
});
export const profit = (title, field) => ({
  ...money(title, field),
  tone: (row) => format.tone(row[field]),
});

/** Makers of columns with the decimals of each row's instrument, named like their formats. */
/** A portfolio's column of positions, which shows both sides of a hedge and not their sum. */
export const withSides = (column) => ({
  ...column,
  value: (row) =>
    row.longQuantity
      ? `${format.number(row.longQuantity)} long, ${format.number(row.shortQuantity)} short`
      : column.value(row),
});

export function scaledColumns(bySymbol) {
  const scaled = (show) => (title, field) => ({
    title,
    numeric: true,
    value: (row) => show(row[field], bySymbol.get(row.symbol)),
  });
  return {
    price: scaled(format.price),
    quantity: scaled(format.quantity),
    average: scaled(format.average),
    toTick: scaled(format.toTick),
  };
}
