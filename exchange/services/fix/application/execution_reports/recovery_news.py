"""The News (B) that warn a FIX client of reports that it may lack, or may get twice.

Each has one Text (58). A range is given in event numbers, which are the ExecIDs of all reports but
fills, with the shard's `id_base`.
"""

from __future__ import annotations

from exchange.services.fix.application.peer import FixPeer
from exchange.services.runtime import Shard

MISSING = "Reports may be missing"
REPEATED = "Reports may be repeated"
RECONCILE = (
    "reconcile with OrderMassStatusRequest and TradeCaptureReportRequest, and ask for finished "
    "orders with OrderStatusRequest or in the order history"
)
_PRUNED_NOTICE = (
    "a FIX session may have missed reports that no running node keeps. Its client got a News "
    "with their range; see `exctl fix log`, and the nodes' [retention]"
)
_LOST = "the gateway has lost its record of this session"
_UNANSWERED = "unanswered requests must be checked"
_NOT_RECOVERED = f"{_UNANSWERED}, and older parent orders may no longer be reported"


def send(peer: FixPeer, headline: str, line: str) -> None:
    """Send a News with one line."""
    peer.send("B", (148, headline), (33, 1), (58, line))


def pruned(peer: FixPeer, shard: Shard, first_seq: int, last_seq: int) -> None:
    """No node that answers has these events. The operator gets a notice."""
    peer.ctx.spawn(peer.ctx.notice(_PRUNED_NOTICE))
    cause = "the exchange no longer keeps all events since this session's last report"
    send(peer, MISSING, f"{cause}; {RECONCILE}; {_range(shard, first_seq, last_seq)}")


def repeated(
    peer: FixPeer, shard: Shard, first_seq: int, last_seq: int, *, is_partial: bool
) -> None:
    """The reports of these events follow with PossResend. `is_partial` is that of the replay."""
    warning = _NOT_RECOVERED if is_partial else _UNANSWERED
    text = (
        f"{_LOST}, and cannot resend earlier messages; recent reports follow with PossResend, so "
        f"drop those whose ExecID you have; {warning}; {_range(shard, first_seq, last_seq)}"
    )
    send(peer, REPEATED, text)


def start_unknown(peer: FixPeer, shard: Shard, last_seq: int) -> None:
    """Reports up to an event are not sent, because nothing says which of them the client has."""
    text = (
        f"{_LOST}, if it has logged on before, and sends no report from before this logon; "
        f"{RECONCILE}; {_NOT_RECOVERED}; {_range(shard, 1, last_seq)}"
    )
    send(peer, MISSING, text)


def orders_unknown(peer: FixPeer, shard: Shard) -> None:
    """The member has orders that may be this session's, and that are not reported."""
    text = (
        f"{_LOST}, and some earlier orders{_on(shard)} do not name their session, so they get no "
        f"more reports here; cancel them and enter them again; {RECONCILE}"
    )
    send(peer, MISSING, text)


def parent_incomplete(peer: FixPeer, parent_id: str, filled_qty: str) -> None:
    """A parent order had more recent reports than the log keeps."""
    text = (
        f"{_LOST}, and repeats only the newest reports of parent order {parent_id}; its fills so "
        f"far must add up to {filled_qty}, so reconcile with OrderStatusRequest if yours do not"
    )
    send(peer, MISSING, text)


def parents_dropped(peer: FixPeer, kept_count: int) -> None:
    """More parent orders may have ended recently than the log keeps."""
    text = (
        f"{_LOST}, and repeats the reports of only the last {kept_count} parent orders that have "
        "ended; check the others through the API"
    )
    send(peer, MISSING, text)


def parent_unknown(peer: FixPeer) -> None:
    """The record of a parent order is unreadable."""
    text = f"{_LOST}, and may no longer report one of its parent orders; manage it through the API"
    send(peer, MISSING, text)


def _on(shard: Shard) -> str:
    return f" on shard {shard.name}" if shard.name else ""


def _range(shard: Shard, first_seq: int, last_seq: int) -> str:
    name = f"shard={shard.name} " if shard.name else ""
    return f"{name}from_seq={first_seq + shard.id_base} to_seq={last_seq + shard.id_base}"
