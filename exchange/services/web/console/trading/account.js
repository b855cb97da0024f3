// The member's orders, fills and portfolios, kept current by the private channels.
import { after, useApi, useChannel } from "../kit.js";
import { withTrades } from "./tape.js";

const FILL_ROWS = 200;

export function useAccounts(member) {
  const open = useApi(member ? "/orders?open=true&limit=1000" : null);
  const { data: recent, error } = useApi(member ? `/trades?limit=${FILL_ROWS}` : null);
  function onExecutions(rows, { data }) {
    open.reload();
    return withTrades(
      rows,
      data.flatMap(({ fill }) => fill ?? []),
      FILL_ROWS,
    );
  }
  // The stream starts right after the list ends, so every fill is seen exactly once.
  const fills = useChannel(
    recent && { channel: "executions", fromSeq: after(recent.seq) },
    onExecutions,
    recent && withTrades([], recent.trades.toReversed(), FILL_ROWS),
  );
  const portfolios = useChannel(member ? { channel: "portfolio" } : null);
  const truncated = open.data?.nextPageToken && new Error("Showing the oldest 1,000 open orders.");
  return { orders: open.data?.orders, fills, portfolios, error: open.error ?? error ?? truncated };
}
