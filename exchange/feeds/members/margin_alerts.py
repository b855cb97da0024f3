"""Margin calls and the warnings of perpetuals in words, for the account's owner."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import NamedTuple

from exchange.feeds.refdata.directory import Directory
from exchange.model.enums import KillScope, PositionSide
from exchange.model.money.perpetual import MarginWarning
from exchange.model.money.risk import MarginCallStatus
from exchange.model.money.risk_event import MarginCall
from exchange.model.notation.decimals import decimal_text
from exchange.model.units import CASH_DECIMALS, NS_PER_S

SUBJECTS = {
    MarginCallStatus.CALLED: "Margin call",
    MarginCallStatus.MET: "Margin call met",
    MarginCallStatus.LIQUIDATED: "Positions liquidated",
}


class MarginAlert(NamedTuple):
    """A margin call or warning, worded for the account's owner.

    `kind` is WARNING or the name of a `MarginCallStatus`. `data` has the figures of the text.
    """

    kind: str
    member: str
    account: str
    subject: str
    text: str
    data: dict[str, str]


def margin_alert(event: MarginCall | MarginWarning, directory: Directory) -> MarginAlert:
    """The alert of an event, given the directory of its shard."""
    member, account = directory.target_names(KillScope.ACCOUNT, event.account_id)
    requirement = event.requirement if isinstance(event, MarginCall) else event.maintenance
    equity = decimal_text(event.equity, CASH_DECIMALS)
    needed = decimal_text(requirement, CASH_DECIMALS)
    data = {"equity": equity, "requirement": needed, "currency": event.currency}
    text = f"Account {account} has equity of {equity} {event.currency}"
    if isinstance(event, MarginWarning):
        symbol = directory.symbol(event.instrument_id)
        data |= {"symbol": symbol, "mode": "isolated" if event.is_isolated else "cross"}
        side = PositionSide(event.position_side).name.lower() if event.position_side else ""
        if side:
            data["position_side"] = side
        pool = (
            f"isolated {symbol} {side or 'position'}"
            if event.is_isolated
            else "wallet for perpetuals"
        )
        text += f" in its {pool}. Liquidation begins below {needed}: add margin or reduce."
        return MarginAlert("WARNING", member, account, "Margin warning", text, data)
    status = MarginCallStatus(event.status)
    text += f" and must keep {needed}."
    if event.deadline_ts_ns and status == MarginCallStatus.CALLED:
        deadline = datetime.fromtimestamp(event.deadline_ts_ns // NS_PER_S, UTC)
        text += f" Liquidation begins at {deadline:%Y-%m-%d %H:%M:%S} UTC."
    return MarginAlert(status.name, member, account, SUBJECTS[status], text, data)
