// The accounts and assets whose payouts a reversed deposit or a shortfall has stopped.
import { api, html, Panel, Table, useApi } from "../kit.js";
import { action, LIVE, long } from "./payments.js";

export function Stops({ mayAct }) {
  const { data, error, reload } = useApi("/funding/stops?pageSize=1000", LIVE);
  if (!(error || data?.stops.length)) return null;
  function release({ target }) {
    const stops = data.stops.filter((stop) => stop.target === target);
    const [{ version }] = stops;
    return action("Release", {
      text: `Resume the payouts of ${target}, although ${stops.map((x) => x.reason).join(" and ")}.`,
      run: (_, requestId) =>
        api("POST", "/funding/stops/release", { target, version, requestId }).then(reload),
    });
  }
  const columns = [
    { title: "Account or asset", value: "target" },
    long("Reason", (row) => row.reason),
    mayAct && { title: "Actions", value: release },
  ];
  return html`<${Panel} title="Stopped payouts" wide error=${error}>
    <${Table} cards label="Stopped payouts" columns=${columns.filter(Boolean)} rows=${data?.stops}
      rowKey=${(row) => row.version} />
    ${data?.nextPageToken && html`<p class="padded muted">These are the newest 1,000.</p>`}
  <//>`;
}
