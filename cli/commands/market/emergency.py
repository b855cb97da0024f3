"""`exctl emergency`: the emergency market close (RULEBOOK R9.3)."""

from __future__ import annotations

from cli.framework.confirm import confirm
from cli.framework.output import canceled_by
from cli.framework.verb import (
    App,
    Verb,
    noun,
    reason_option,
    request_id_option,
    with_app,
    yes_option,
)

emergency = noun("emergency", "Close the market in an emergency.")


@emergency.command("close", cls=Verb)
@reason_option
@yes_option
@request_id_option
@with_app
def close(app: App, reason: str, yes: bool, request_id: str | None) -> None:
    """Reject new orders, cancel all orders, end all sessions, close and dump the state.

    To reopen, run `exctl kill release --market` and then `exctl session open`.

    \b
    Example:
      exctl emergency close --reason "matching incident 7"
    """
    confirm("everything is canceled and the market closed", "market", yes=yes)
    told = app.run(lambda client: client.emergency_close(reason, request_id=request_id))
    app.output.record(told, {"closed": "market", "orders canceled": canceled_by(told)})
