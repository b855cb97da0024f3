// The accounts and assets whose payouts a reversed deposit or a shortfall has stopped.
import { action, api, html, List, Panel, usePages } from "../kit.js";
import { LIVE, long } from "./payments.js";

export function Stops({ mayAct }) {
  const pages = usePages("/funding/stops?pageSize=1000", LIVE);
  const { data, rows, error, search, previous } = pages;
  if (!(error || rows?.length || search || previous)) return null;
  function release({ target }) {
    // A release also lifts the target's stops that a search has hidden.
    const stops = [...new Set([...rows, ...data.stops])]
      .filter((stop) => stop.target === target)
      .sort((a, b) => b.version - a.version);
    const [{ version }] = stops;
    return action("Release", {
      text: `Resume the payouts of ${target}, although ${stops.map((x) => x.reason).join(" and ")}.`,
      run: (_, requestId) => api("POST", "/funding/stops/release", { target, version, requestId }),
    });
  }
  const columns = [
    { title: "Account or asset", value: "target" },
    long("Reason", (row) => row.reason),
    mayAct && { title: "Actions", value: release },
  ];
  return html`<${Panel} title="Stopped payouts" wide error=${error}>
    <${List} cards label="Stopped payouts" columns=${columns.filter(Boolean)} pages=${pages}
      rowKey=${(row) => row.version} />
  <//>`;
}
