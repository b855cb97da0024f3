// The book around an alert, in step with its evidence.
import { format, html, Panel, Table, useApi, useEffect, useState } from "../kit.js";
import { identifier, moment, numeric, SIDE, TIME } from "./records.js";

const FRAME_MS = 400;
const EVIDENCE = [
  TIME,
  { title: "Event", value: (row) => format.words(row.kind) },
  { title: "Account", value: "account" },
  SIDE,
  numeric("Size", "qty"),
  numeric("Price", "price"),
  identifier("Order", "orderId"),
  identifier("Trade", "tradeId"),
];

export function Replay({ alert }) {
  const { data, error } = useApi(`/surveillance/alerts/${alert.id}/replay`);
  const [chosen, choose] = useState();
  const [playing, setPlaying] = useState(false);
  const frames = data?.frames ?? [];
  const frameOf = (event) => frames.findIndex((frame) => Number(frame.seq) >= Number(event.seq));
  const firstFill = alert.evidence.find((event) => event.kind === "fill") ?? alert.evidence[0];
  const [at, last] = [chosen ?? frameOf(firstFill), frames.length - 1];
  useEffect(() => {
    if (!playing) return;
    const timer = setTimeout(() => (at < last ? choose(at + 1) : setPlaying(false)), FRAME_MS);
    return () => clearTimeout(timer);
  }, [playing, at]);
  function toggle() {
    if (!playing && (chosen === undefined || at === last)) choose(0);
    setPlaying(!playing);
  }

  const frame = frames[at];
  const sided = (side, levels = []) => levels.map((level) => ({ ...level, side }));
  const levels = data && [...sided("SELL", frame?.asks).reverse(), ...sided("BUY", frame?.bids)];
  const columns = [
    SIDE,
    { ...numeric("Price", (row) => format.price(row.price, data)), tone: SIDE.tone },
    numeric("Size", (row) => format.quantity(row.qty, data)),
    numeric("Suspect's size", (row) => row.suspectQty && format.quantity(row.suspectQty, data)),
  ];
  const controls =
    frame &&
    html`<span class="player">
      <button onClick=${toggle}>${playing ? "Pause" : "Play"}</button>
      <input
        type="range"
        aria-label="Frame"
        max=${last}
        value=${at}
        onInput=${({ target }) => choose(Number(target.value))}
      />
      ${moment(frame.time).slice(11)}
    </span>`;
  return html`<${Panel} title="Book replay" name="replay" actions=${controls} error=${error}>
      <${Table}
        label="Price levels"
        columns=${columns}
        rows=${levels}
        rowClass=${(row) => (row.suspectQty ? "marked" : "")}
        empty="The book is empty."
      />
    <//>
    <${Panel} title="Evidence" name="replay">
      <${Table}
        label="Events"
        columns=${EVIDENCE}
        rows=${alert.evidence}
        rowClass=${(row) => (frame && frameOf(row) === at ? "marked" : "")}
        onRowClick=${frame && ((row) => choose(frameOf(row)))}
      />
    <//>`;
}
