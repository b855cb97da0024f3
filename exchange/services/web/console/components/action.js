// A button whose dialog changes something, after which the lists load again.
import { refresh } from "../lib/api.js";
import { html } from "../lib/ui.js";
import { ask, toast } from "./overlays.js";

const HELD = "This waits for a second approver.";

/**
 * `run(values, requestId)` may be held for a second approver, and `done` reports that it was not.
 * With `repeat`, the requester has to send it again after the approval.
 */
export function action(label, { run, done, repeat, ...dialog }) {
  async function onSubmit(...entered) {
    try {
      await run(...entered);
      if (done) toast(done);
    } catch (error) {
      if (error.code !== "APPROVAL_REQUIRED") throw error;
      const text = `${HELD} Once the Approvals page shows it as approved, press "${label}" again and enter the same values.`;
      if (repeat) ask({ title: "Sent for approval", text, submit: "Done" });
      else toast(HELD, "warn");
    } finally {
      refresh();
    }
  }
  const open = () => ask({ title: label, submit: "Confirm", ...dialog, onSubmit });
  return html`<button onClick=${open}>${label}</button>${" "}`;
}
