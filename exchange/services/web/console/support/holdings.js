// The balances, positions and open orders of a customer's account, for staff.
import { figure } from "../funding/payments.js";
import { html, List, Panel, Table, useCurrent, usePages } from "../kit.js";
import { profit, SYMBOL } from "../trading/columns.js";
import { ORDER_COLUMNS } from "../trading/history.js";

const POLLED = { every: 5000 };
const BALANCES = [
  { title: "Asset", value: "currency" },
  figure("Balance", "cash"),
  figure("In orders", "reserved"),
  figure("Available", "withdrawable"),
];
const POSITIONS = [
  SYMBOL,
  figure("Position", "quantity"),
  figure("Mark", "markPrice"),
  profit("Unrealised P&L", "unrealisedPnl"),
];

const asBalance = (row) => ({
  currency: `${row.currency} for perpetuals`,
  cash: row.balance,
  reserved: row.orderMargin,
  withdrawable: row.transferable,
});
const asPosition = (row) => ({ ...row, quantity: row.qty, unrealisedPnl: row.unrealised });

export function Holdings({ owner }) {
  const query = new URLSearchParams(owner);
  const { data, error } = useCurrent(`/portfolio/${owner.account}?member=${owner.member}`, POLLED);
  const perpetuals = useCurrent(`/perpetuals/account?${query}`, POLLED);
  const orders = usePages(`/orders?open=true&limit=50&${query}`, { ...POLLED, field: "orders" });
  const { wallets = [], positions = [] } = perpetuals.data ?? {};
  const held = data?.positions
    .concat(positions.map(asPosition))
    .filter((row) => Number(row.quantity));
  return html`<${Panel} title="Balances" error=${error}>
      <${Table} label="Balances" columns=${BALANCES} rows=${data?.balances.concat(wallets.map(asBalance))} empty="No funds." />
    <//>
    <${Panel} title="Positions" error=${error ?? perpetuals.error}>
      <${Table} label="Positions" columns=${POSITIONS} rows=${held} empty="No positions." />
    <//>
    <${Panel} title="Open orders" wide error=${orders.error}>
      <${List} cards label="Open orders" columns=${ORDER_COLUMNS} pages=${orders} empty="No open orders." />
    <//>`;
}
