// Tell the user what became of an order, and of margin calls and warnings.
import { format, subscribe, toast, useEffect } from "../kit.js";
import { useChosenAccount } from "./account.js";
import { forcedLabel } from "./order-terms.js";

const OWN_DOING = ["REQUESTED", "MASS_CANCEL"];
const AVERAGE_DIGITS = 8;
const rests = (order) => Boolean(order?.triggered && order.price);

/** A state that both the answer and the stream report is shown once. */
export function announce(order) {
  const { side, quantity, symbol, status, filledQuantity, averagePrice, cancelReason } = order;
  const lower = (name) => format.words(name).toLowerCase();
  const parts = [
    rests(order) && `stop triggered, limit ${format.number(order.price)}`,
    status === "NEW" ? "working" : lower(status),
    cancelReason === "UNFILLED_REMAINDER"
      ? `not enough ${side === "BUY" ? "sellers" : "buyers"} at an allowed price`
      : cancelReason && lower(cancelReason),
    averagePrice &&
      `${format.number(filledQuantity)} at ${format.number(Number(averagePrice).toPrecision(AVERAGE_DIGITS))}`,
  ];
  const forced = forcedLabel(order);
  toast(
    `${forced ? `${forced}. ` : ""}${format.words(side)} ${format.number(quantity)} ${symbol}: ${parts.filter(Boolean).join(", ")}`,
    cancelReason || forced || rests(order) ? "warn" : "info",
    order.orderId + status + rests(order),
  );
}

/** Fills, busts, corrections, triggered stops that rest, and what the venue has canceled. */
function announceExecution({ order, fill }) {
  if (fill && fill.status !== "EXECUTED")
    toast(`Trade ${fill.tradeId} in ${fill.symbol} was ${fill.status.toLowerCase()}`, "warn");
  else if (fill || rests(order) || (order?.cancelReason && !OWN_DOING.includes(order.cancelReason)))
    announce(order);
}

/** Announce what happens in the chosen account, by default the user's main one. */
export function useOrderNotices(me) {
  const [chosen] = useChosenAccount(me);
  const mayRead = me.member && me.permissions.includes("ACCOUNT_READ");
  const account = me.account || chosen || me.member;
  useEffect(() => {
    if (!mayRead) return;
    // Filtered here, because a subscription to a remembered account that is gone would fail.
    return subscribe({ channel: "executions" }, ({ data }) =>
      data.filter(({ order }) => order?.account === account).forEach(announceExecution),
    );
  }, [mayRead, account]);
  useEffect(() => {
    if (!mayRead) return;
    return subscribe({ channel: "margin" }, ({ type, data }) => {
      if (type === "snapshot") return;
      for (const { kind, title, text } of data.filter((row) => row.account === account))
        toast(`${title}. ${text}`, kind === "MET" ? "info" : "warn");
    });
  }, [mayRead, account]);
}
