// Where a user is signed in.
import { action, api, format, html, Panel, Table, useCurrent } from "../kit.js";
import { forget } from "../lib/session.js";

export const SESSION_COLUMNS = [
  { title: "Signed in (UTC)", value: (row) => format.minute(row.createTime) },
  { title: "From", value: (row) => row.address || undefined },
  { title: "Ends by", value: (row) => format.minute(row.expireTime) },
];

const end = (label, id, text) =>
  action(label, { text, run: () => api("DELETE", `/me/sessions/${id}`) });

export function Sessions({ me: { user } }) {
  const { data, error } = useCurrent("/me/sessions", { every: 10_000 });
  const device = (row) =>
    row.current ? "This one" : end("End", row.id, "That device is signed out.");
  const actions = [
    data?.sessions.length > 1 &&
      end("End the others", "others", "Only this device stays signed in."),
    action("End all sessions", {
      text: "You are signed out here too. API keys keep working.",
      run: () => api("POST", "/auth/sign-out", { user }).then(() => forget()),
    }),
  ];
  return html`<${Panel} title="Sessions" wide actions=${actions} error=${error}>
    <${Table} cards label="Sessions" columns=${[...SESSION_COLUMNS, { title: "Device", value: device }]} rows=${data?.sessions} />
  <//>`;
}
