// The price chart: candles, volume and a line for each of the user's open orders.
import {
  ask,
  Choice,
  Empty,
  format,
  html,
  Panel,
  paintSoon,
  subscribe,
  useEffect,
  usePreference,
  useRef,
  useState,
} from "../kit.js";
import { CandlestickSeries, createChart, HistogramSeries } from "../vendor/lightweight-charts.js";
import { addDrawing, addIndicators, color } from "./chart-layers.js";
import { INDICATORS } from "./indicators.js";

const INTERVALS = ["1s", "1m", "5m", "15m", "1h", "1d"];
const ORDER_LINES_MAX = 20;
const DRAWINGS_MAX = 20;
const TOOLS = ["Draw", "Level", "Trend line"]; // the index is the number of clicks

function build(element, instrument, interval, indicators) {
  const places = format.decimals(instrument.tickSize);
  const priceFormat = {
    type: "custom",
    formatter: (price) => format.number(price, places, places),
    minMove: Number(instrument.tickSize),
  };
  const [up, down, line] = ["up", "down", "line"].map(color);
  const chart = createChart(element, {
    autoSize: true,
    // The built-in logo needs inline styles, which the CSP forbids; the footer has the credit.
    layout: {
      background: { color: color("panel") },
      textColor: color("muted"),
      fontSize: 11,
      fontFamily: "Inter, sans-serif",
      panes: { separatorColor: line },
      attributionLogo: false,
    },
    localization: { locale: format.LOCALE },
    grid: { vertLines: { color: color("raised") }, horzLines: { color: color("raised") } },
    rightPriceScale: { borderColor: line, scaleMargins: { top: 0.1, bottom: 0.22 } },
    timeScale: {
      borderColor: line,
      timeVisible: true,
      secondsVisible: interval === "1s",
      barSpacing: 8,
      rightOffset: 3,
    },
    handleScroll: { vertTouchDrag: false },
  });
  const prices = chart.addSeries(CandlestickSeries, {
    upColor: up,
    downColor: down,
    wickUpColor: up,
    wickDownColor: down,
    borderVisible: false,
    priceFormat,
  });
  const volumes = chart.addSeries(HistogramSeries, {
    priceScaleId: "",
    lastValueVisible: false,
    priceLineVisible: false,
  });
  volumes.priceScale().applyOptions({ scaleMargins: { top: 0.84, bottom: 0 } });
  const drawIndicators = addIndicators(chart, indicators, priceFormat);

  function draw(candles, replace) {
    const bars = candles.map((candle) => ({
      time: Date.parse(candle.time) / 1000,
      open: Number(candle.open),
      high: Number(candle.high),
      low: Number(candle.low),
      close: Number(candle.close),
      customValues: candle,
    }));
    const columns = bars.map(({ time, open, close, customValues }) => ({
      time,
      value: Number(customValues.volume),
      color: `${close < open ? down : up}55`,
    }));
    for (const [series, points] of [
      [prices, bars],
      [volumes, columns],
    ]) {
      if (replace) series.setData(points);
      else for (const point of points) series.update(point);
    }
    drawIndicators(bars, replace);
  }
  return { chart, prices, draw };
}

function Legend({ candle, instrument }) {
  const tone = format.tone(candle.close - candle.open);
  const item = (name) =>
    html`<span
      >${name[0].toUpperCase()} <b class=${tone}>${format.price(candle[name], instrument)}</b></span
    >`;
  return html`<p class="legend">
    ${["open", "high", "low", "close"].map(item)}
    <span>V <b class=${tone}>${format.quantity(candle.volume, instrument)}</b></span>
  </p>`;
}

function Chart({ instrument, interval, orders, indicators, drawings, onPoint }) {
  const element = useRef();
  const view = useRef();
  const [latest, setLatest] = useState();
  const [hovered, setHovered] = useState();
  useEffect(() => {
    view.current = build(element.current, instrument, interval, indicators);
    const { chart, prices, draw } = view.current;
    chart.subscribeCrosshairMove(({ seriesData }) =>
      setHovered(seriesData.get(prices)?.customValues),
    );
    const waiting = [];
    function drawWaiting() {
      for (const { type, data } of waiting.splice(0)) {
        draw(data, type === "snapshot");
        setLatest(data.at(-1) ?? null);
      }
    }
    const stop = subscribe({ channel: "chart", symbol: instrument.symbol, interval }, (message) => {
      waiting.push(message);
      paintSoon(drawWaiting);
    });
    return () => {
      stop();
      waiting.length = 0;
      chart.remove();
      view.current = undefined;
    };
  }, []);

  const lines = orders
    .filter((order) => order.price)
    .slice(0, ORDER_LINES_MAX)
    .map((order) => ({
      price: Number(order.price),
      color: color(format.tone(order.side)),
      title: `${format.words(order.side)} ${order.remainingQuantity}`,
    }));
  useEffect(() => {
    const { prices } = view.current;
    const marks = lines.map((line) => prices.createPriceLine(line));
    const erasers = drawings.map((points) => addDrawing(view.current, points));
    return () => {
      if (!view.current) return;
      for (const mark of marks) prices.removePriceLine(mark);
      for (const erase of erasers) erase();
    };
  }, [JSON.stringify([lines, drawings])]);

  /** The price under the pointer, at the nearest candle. */
  function pick({ clientX, clientY }) {
    const { chart, prices } = view.current;
    const { left, top } = element.current.getBoundingClientRect();
    const index = Math.round(chart.timeScale().coordinateToLogical(clientX - left));
    const bar = prices.dataByIndex(index, -1) ?? prices.dataByIndex(index, 1);
    if (bar) onPoint({ time: bar.time, value: prices.coordinateToPrice(clientY - top) });
  }

  return html`<div class="canvas" onPointerUp=${onPoint && pick}>
    <div ref=${element} role="img" aria-label="Candles and volume of ${instrument.symbol}"></div>
    ${latest && html`<${Legend} candle=${hovered ?? latest} instrument=${instrument} />`}
    ${latest === null && html`<${Empty}>Candles start with the first trade.<//>`}
  </div>`;
}

export function Candles({ instrument, orders }) {
  const [interval, choose] = usePreference("interval", "1m");
  const [indicators, setIndicators] = usePreference("indicators", []);
  const [drawings, setDrawings] = usePreference(`drawings:${instrument.symbol}:${interval}`, []);
  const [{ clicks = 0, points = [] }, setTool] = useState({});
  useEffect(() => setTool({}), [instrument.symbol, interval]);
  function addPoint(point) {
    const all = [...points.filter(({ time }) => time !== point.time), point];
    if (all.length === clicks) setDrawings([...drawings, all].slice(-DRAWINGS_MAX));
    setTool(all.length === clicks ? {} : { clicks, points: all });
  }
  const chooseIndicators = () =>
    ask({
      title: "Indicators",
      fields: Object.keys(INDICATORS).map((name) => ({
        name,
        label: name,
        type: "checkbox",
        half: true,
      })),
      initial: Object.fromEntries(indicators.map((name) => [name, true])),
      submit: "Show",
      onSubmit: (chosen) => setIndicators(Object.keys(chosen)),
    });
  const tools = html`<button onClick=${chooseIndicators}>Indicators</button>
    <select aria-label="Drawing tool" value=${clicks} onInput=${({ target }) => setTool({ clicks: Number(target.value) })}>
      ${TOOLS.map((tool, index) => html`<option value=${index}>${tool}</option>`)}
    </select>
    ${drawings.length > 0 && html`<button onClick=${() => setDrawings(drawings.slice(0, -1))}>Erase last</button>`}`;
  const choice = html`<${Choice}
    label="Interval"
    options=${INTERVALS}
    value=${interval}
    onChange=${choose}
  />`;
  return html`<${Panel} title="Chart" name="candles" actions=${[choice, tools]}>
    <${Chart}
      key=${instrument.symbol + interval + indicators}
      indicators=${indicators}
      drawings=${drawings}
      onPoint=${clicks ? addPoint : undefined}
      instrument=${instrument}
      interval=${interval}
      orders=${orders}
    />
  <//>`;
}
