// An order's terms in words.
import { format } from "../kit.js";

export const AMENDABLE_TERMS = {
  stopPrice: "Stop price",
  trailAmount: "Trail amount",
  trailBasisPoints: "Trail in basis points",
  pegOffset: "Offset",
  pegLimit: "Peg limit",
  displayQuantity: "Display size",
};
const FORCED = { LIQUIDATION: "Liquidation", ADL: "Deleveraging" };
// Before rules version 11, only its id shows the liquidation of a margin account.
export const forcedLabel = (row) =>
  /^LIQ-\d+$/.test(row.clientOrderId) ? FORCED.LIQUIDATION : FORCED[row.forced];
const NUMBERS = {
  ...AMENDABLE_TERMS,
  minQuantity: "Minimum fill",
  cashAmount: "Amount",
  activationPrice: "Starts at",
};
const FLAGS = {
  parentClientOrderId: "Exit",
  ocoClientOrderId: "OCO",
  postOnly: "Post only",
  postOnlyReprice: "Post only, repriced",
  reduceOnly: "Reduce only",
  extendedHours: "Extended hours",
  hidden: "Hidden",
  dark: "Dark",
  allOrNone: "All or none",
  shortSell: "Short sale",
  shortExempt: "Short exempt",
  triggerOnMark: "On mark",
  triggerOnIndex: "On index",
  triggerProtectBp: "Protected trigger",
  awaitsPosition: "Waits for its position",
};

function termsOf(order) {
  const present = (labels) => Object.entries(labels).filter(([name]) => order[name]);
  const terms = [
    forcedLabel(order),
    order.positionSide && `${format.words(order.positionSide)} side`,
    order.triggered && "Triggered, waits in the book",
    order.peg && `${format.words(order.peg)} peg`,
    ...present(NUMBERS).map(([name, label]) => `${label} ${format.number(order[name])}`),
    ...present(FLAGS).map(([, label]) => label),
    order.expiresAt && `Until ${format.dateTime(order.expiresAt)}`,
    order.status === "SUSPENDED" && order.parentClientOrderId && "Waits for its entry",
  ];
  return terms.filter(Boolean).join(" · ") || null;
}

export const TERMS = { title: "Terms", value: termsOf, tone: () => "terms" };
