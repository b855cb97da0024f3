// Move an account's funds between shards, since an order spends only what its own shard holds.
import { api, ask, format, html, Stats, toast, useApi } from "../kit.js";
import { balanceOf } from "./sizing.js";

function Free({ account, asset, shard }) {
  const { data, error } = useApi(`/portfolio/${account}?shard=${shard}`);
  const free = data && `${format.number(balanceOf(data, asset).withdrawable ?? "0", 2)} ${asset}`;
  return html`<${Stats} values=${{ [`Free on ${shard}`]: error?.message ?? free }} />`;
}

/** `need` is `{symbol, shard}` of an order that lacked the funds. */
export function moveFunds(account, asset, shards, need) {
  const toShard = need?.shard ?? shards[1];
  const options = Object.fromEntries(shards.map((name) => [name, name]));
  ask({
    title: `Move ${asset} between shards`,
    text: html`${need && html`<p>${need.symbol} trades on ${toShard}. Move ${asset} there, then send the order again.</p>`}${shards.map((shard) => html`<${Free} ...${{ account, asset, shard }} />`)}`,
    fields: [
      { name: "fromShard", label: "From shard", options },
      { name: "toShard", label: "To shard", options },
      { name: "amount", label: `Amount in ${asset}`, type: "decimal" },
    ],
    initial: { fromShard: shards.find((name) => name !== toShard), toShard },
    submit: "Move funds",
    async onSubmit(values, requestId) {
      const body = { ...values, account, asset, requestId };
      const { credited } = await api("POST", "/shard-transfers", body);
      if (credited) toast(`Moved ${format.number(values.amount)} ${asset} to ${values.toShard}`);
      else toast("The funds are on their way. Do not send them again.", "warn");
    },
  });
}

/** After an order lacked funds: offer to bring those that the account has on other shards. */
export async function offerMove(side, { instrument, portfolio, costs, shards }) {
  const asset = side === "BUY" ? instrument.currency : instrument.baseAsset;
  if (!(asset && costs?.shard && shards?.length > 1)) return;
  const here = await api("GET", `/portfolio/${portfolio.account}?shard=${costs.shard}`);
  const free = (held) => Number(balanceOf(held, asset).withdrawable ?? 0);
  if (free(portfolio) > free(here))
    moveFunds(portfolio.account, asset, shards, { symbol: instrument.symbol, shard: costs.shard });
}
