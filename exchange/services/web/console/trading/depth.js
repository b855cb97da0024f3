// The depth ladder and the depth chart.
import { Empty, format, html, Panel, Plot } from "../kit.js";
import { cumulative, useBook } from "./book.js";

const LADDER_LEVELS = 20;

/** Levels around the spread, marking those of `orders`. It goes in a Panel named "ladder". */
export function Ladder({ book, instrument, orders, onPick }) {
  const [bids, asks] = [book.bids, book.asks].map((side) =>
    cumulative(side.slice(0, LADDER_LEVELS)),
  );
  const deepest = Math.max(bids.at(-1)?.total ?? 0, asks.at(-1)?.total ?? 0);
  const own = new Set(orders.map((order) => order.side + order.price));
  const [tickPlaces, lotPlaces] = [instrument.tickSize, instrument.lotSize].map(format.decimals);
  const level =
    (side) =>
    ({ price, size, total }, index) =>
      html`<button
        class="level ${own.has(side + price) ? "own" : ""}"
        style=${{ "--depth": `${(100 * total) / deepest}%` }}
        tabindex=${index ? -1 : 0}
        onClick=${() => onPick?.(price)}
      >
        <span class=${format.tone(side)}>${format.price(price, instrument)}</span>
        <span>${format.quantity(size, instrument)}</span>
        <span class="muted">${format.number(total, lotPlaces, lotPlaces)}</span>
      </button>`;
  const spread = asks[0]?.price - bids[0]?.price;
  const middle = Number.isNaN(spread)
    ? html`<span class="muted">No ${bids.length ? "offers" : "bids"}</span>`
    : html`<b>${format.number(asks[0].price - spread / 2, tickPlaces, tickPlaces + 1)}</b>
        <span class="muted"
          >${spread > 0 ? `Spread ${format.number(spread, tickPlaces, tickPlaces)}` : "Crossed"}</span
        >`;
  return html`<div class="level heading"><span>Price</span><span>Size</span><span>Total</span></div>
    <div class="asks" role="group" aria-label="Offers">${asks.map(level("SELL"))}</div>
    <div class="spread">${middle}</div>
    <div class="bids" role="group" aria-label="Bids">${bids.map(level("BUY"))}</div>`;
}

/** Drop levels far from the rest, which would squeeze the chart. */
function nearby(levels) {
  const distance = ([price]) => Math.abs(price - levels[0][0]);
  return levels.filter((level) => distance(level) <= 3 * distance(levels[levels.length >> 1]));
}

export function Depth({ instrument, orders, onPick }) {
  const book = useBook(instrument.symbol);
  const places = format.decimals(instrument.tickSize);
  function curve(name, tone, levels = []) {
    const points = cumulative(nearby(levels)).map(({ price, total }) => [Number(price), total]);
    return { name, tone, points: points.length ? [[points[0][0], 0], ...points] : [] };
  }
  const series = [curve("Bids", "up", book?.bids), curve("Offers", "down", book?.asks)];
  return html`<${Panel} title="Order book" name="ladder">
      ${
        book?.bids.length || book?.asks.length
          ? html`<${Ladder}
              book=${book}
              instrument=${instrument}
              orders=${orders}
              onPick=${onPick}
            />`
          : html`<${Empty}
              >${book ? "The book is empty. A limit order will appear here." : "Loading…"}<//
            >`
      }
    <//>
    <${Panel} title="Depth" name="depth">
      <${Plot}
        label="Cumulative size by price"
        series=${series}
        step
        formatX=${(x) => format.number(x, places, places)}
        empty="No resting orders."
      />
    <//>`;
}
