// The selected perpetual, and an account's wallets and positions in all perpetuals.
import { useApi, useEffect } from "../kit.js";

const REFRESH_MS = 2000;

export const mayBePerpetual = (row) => row.assetClass === "FUTURE" && !row.expiresAt;
export const isIsolated = (position) => position.mode === "MARGIN_MODE_ISOLATED";
export const leverageText = (position) =>
  `${isIsolated(position) ? "Isolated" : "Cross"} ${position.leverage}×`;

export const isHedged = ({ positionMode }) => positionMode === "POSITION_MODE_HEDGE";
/** "LONG" or "SHORT" for a position in hedge mode, else undefined. */
export const sideOf = ({ positionSide }) => /LONG|SHORT/.exec(positionSide)?.[0];

/** In hedge mode, the position side of a ticket: reduce-only closes, and anything else opens. */
export const ticketSide = ({ side, reduceOnly }, perpetuals) => {
  if (!(perpetuals.contract && isHedged(perpetuals))) return undefined;
  return (side === "BUY") === Boolean(reduceOnly) ? "SHORT" : "LONG";
};

/** An account's `position` and `wallet` in a perpetual, also one that it has never used. */
function stakeIn({ symbol, currency, terms }, { positions, wallets }) {
  const unused = { symbol, leverage: terms.defaultLeverage, mode: "MARGIN_MODE_CROSS", qty: "0" };
  const empty = { currency, available: "0", transferable: "0", symbols: [symbol] };
  return {
    position: positions.find((row) => row.symbol === symbol) ?? unused,
    wallet: wallets.find((row) => row.symbols.includes(symbol)) ?? empty,
  };
}

/**
 * `contract` is there if the instrument is a perpetual; `position` and `wallet` belong to it.
 * A change in the list `activity` loads the account again at once.
 */
export function usePerpetuals(instrument, account, activity) {
  const polled = { every: REFRESH_MS };
  const symbols = encodeURIComponent(instrument.symbol);
  const market = useApi(
    mayBePerpetual(instrument) ? `/perpetuals?symbols=${symbols}` : null,
    polled,
  );
  const { data, error, reload } = useApi(
    account ? `/perpetuals/account?account=${account}` : null,
    polled,
  );
  useEffect(() => {
    reload();
  }, activity);
  const contract = market.data?.perpetuals[0];
  return { ...data, ...(contract && data && stakeIn(contract, data)), contract, error, reload };
}

/** The largest position value that the tiers allow at a leverage. */
export const notionalCap = ({ tiers }, leverage) =>
  tiers.findLast((tier) => tier.maxLeverage >= leverage)?.notionalCap ?? "0";
