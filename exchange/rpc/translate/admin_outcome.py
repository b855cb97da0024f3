"""Read an admin command's outcome from its events. A rejection becomes a ClientFault."""

from __future__ import annotations

from typing import NamedTuple

from exchange.errors import ClientFault
from exchange.feeds.refdata.directory import Directory
from exchange.model.batches.batch import Outcome
from exchange.model.batches.event_scan import kinds_of
from exchange.model.event import AdminAccepted, AdminRejected, Canceled, Expired, PhaseChanged
from exchange.model.market.field_ranges import REQUIREMENTS
from exchange.model.money.perpetual import MarginMoved
from exchange.model.reject import RejectReason
from exchange.rpc.translate.reports import reject_text

_REFUSAL = kinds_of(AdminRejected)
_TOLD = kinds_of(AdminAccepted, PhaseChanged, MarginMoved)
_ENDED = kinds_of(Canceled, Expired)  # counted only: a kill switch may cancel a hundred thousand
_WITH_FIGURES = {
    RejectReason.INSUFFICIENT_BALANCE,
    RejectReason.INSUFFICIENT_CASH,
    RejectReason.INSUFFICIENT_MARGIN,
    RejectReason.INSUFFICIENT_POSITION,
    RejectReason.CREDIT_LIMIT_EXCEEDED,
    RejectReason.NO_INDEX_PRICE,
    RejectReason.STALE_PRICE,
    RejectReason.ACCOUNT_REDUCE_ONLY,
    RejectReason.AWAITS_CLEARING,
    RejectReason.POSITION_LIMIT_EXCEEDED,
    RejectReason.NOT_EXERCISABLE,
}
"""From rules version 10 their detail is a sentence, not a name."""

_SENTENCES = {
    "a perpetual is ": "symbol",
    "a perpetual keeps ": "update_mask",
    "is above the maximum of ": "leverage",
    "no isolated position ": "isolated",
    "insurance_account must ": "insurance_account",
    "since_seq must ": "if_unchanged.since_seq",
}
"""Details of INVALID_FIELD that are sentences, with the field that each is about."""

API_FIELDS = {
    "call_grace_ns": "call_grace_s",
    "expiry_ts_ns": "expiry_time",
    "instrument": "symbol",
    "instrument_id": "symbol",
    "mask": "update_mask",
    "spread_group_id": "spread_group",
    **{f"breaker_{level}_bp": f"breaker_levels_bp[{level - 1}]" for level in (1, 2, 3)},
}
"""Fields of commands that have other names in the API."""


class AdminOutcome(NamedTuple):
    """What an accepted admin command did, as read from its events.

    Attributes:
        target_id: id of what was created or changed; 0 where there is none.
        poss_dup: the request_id was known; nothing happened now.
        canceled_count: orders that were canceled or expired by it.
        symbols: instruments whose phase changed, in order.
        moved_seq: of the event that moved margin; 0 where there is none.
    """

    target_id: int
    poss_dup: bool
    canceled_count: int
    symbols: list[str]
    moved_seq: int = 0


def raise_if_refused(outcome: Outcome) -> None:
    """Raise the ClientFault of an AdminRejected among the events."""
    for record in outcome.of_kinds(_REFUSAL):
        if isinstance(record.event, AdminRejected):
            raise refusal(record.event.reason, record.event.detail)


def read_outcome(outcome: Outcome, directory: Directory) -> AdminOutcome:
    """The outcome of one admin command; raises ClientFault if it was refused."""
    raise_if_refused(outcome)
    target_id, poss_dup, symbols, moved_seq = 0, False, list[str](), 0
    for record in outcome.of_kinds(_TOLD):
        match record.event:
            case AdminAccepted(target_id=target, repeated=repeated):
                target_id, poss_dup = target, bool(repeated)
            case PhaseChanged(instrument_id=instrument_id):
                symbols.append(directory.symbol(instrument_id))
            case MarginMoved():
                moved_seq = record.seq
            case _:
                pass
    return AdminOutcome(target_id, poss_dup, outcome.count_of(_ENDED), symbols, moved_seq)


def accepted_seq(outcome: Outcome) -> int:
    """The seq of one command's acknowledgement, or 0 for a retry; ClientFault if it was refused."""
    raise_if_refused(outcome)
    for record in outcome.of_kinds(_TOLD):
        if isinstance(record.event, AdminAccepted) and not record.event.repeated:
            return record.seq
    return 0


def refusal(number: int, at_fault: str) -> ClientFault:
    """The error of an admin command refused for a RejectReason; INVALID_FIELD names its field."""
    reason = RejectReason(number)
    text = reject_text(reason)
    is_field = reason is RejectReason.INVALID_FIELD
    if is_field and (field := next((f for s, f in _SENTENCES.items() if s in at_fault), "")):
        return ClientFault(reason.name, at_fault, field=field)
    row, dot, name = at_fault.rpartition(".")
    detail = f"{row}{dot}{API_FIELDS.get(name, name)}" if is_field else at_fault
    detail = detail.replace("obligations[", "amounts[")
    message = f"{text} ({detail})" if detail else text
    if reason in _WITH_FIGURES and " " in detail:
        message = f"{text}: {detail}"
    elif is_field and row and name == "symbol":
        message = f"{row} is given twice; give each symbol once"
    elif is_field and name in REQUIREMENTS and not row.startswith("legs"):
        message = f"{detail} {REQUIREMENTS[name]}"
    return ClientFault(reason.name, message, field=detail if is_field else "")
