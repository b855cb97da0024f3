// The balances, positions and open orders of a customer's account, for staff.
import { balance, figure } from "../funding/payments.js";
import { html, List, Panel, Table, useCurrent, usePages } from "../kit.js";
import { profit, SYMBOL, withSides } from "../trading/columns.js";
import { ORDER_COLUMNS } from "../trading/history.js";

const POLLED = { every: 5000 };
const BALANCES = [
  { title: "Asset", value: "currency" },
  balance("Balance", "cash"),
  balance("Orders and margin", "reserved"),
  balance("Available", "withdrawable"),
];
const POSITIONS = [
  SYMBOL,
  withSides(figure("Position", "quantity")),
  figure("Mark", "markPrice"),
  profit("Unrealised P&L", "unrealisedPnl"),
];

export function Holdings({ owner }) {
  const query = new URLSearchParams(owner);
  const { data, error } = useCurrent(`/portfolio/${owner.account}?member=${owner.member}`, POLLED);
  const orders = usePages(`/orders?open=true&limit=50&${query}`, { ...POLLED, field: "orders" });
  const held = data?.positions.filter((row) => Number(row.quantity) || row.longQuantity);
  return html`<${Panel} title="Balances" error=${error}>
      <${Table} label="Balances" columns=${BALANCES} rows=${data?.balances} empty="No funds." />
    <//>
    <${Panel} title="Positions" error=${error}>
      <${Table} label="Positions" columns=${POSITIONS} rows=${held} empty="No positions." />
    <//>
    <${Panel} title="Open orders" wide error=${orders.error}>
      <${List} cards label="Open orders" columns=${ORDER_COLUMNS} pages=${orders} empty="No open orders." />
    <//>`;
}
