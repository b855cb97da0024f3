"""Requests that change the books. Each travels through the log as a record.

The record's key is the message name. A handler checks without changing anything and returns a plan.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from google.protobuf.message import DecodeError

from exchange.api.v1 import accounting_service_pb2, incident_service_pb2
from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.errors import ClientFault, invalid
from exchange.feeds.refdata.records import UnreadableRecord
from exchange.model.enums import AssetClass
from exchange.model.reject import RejectReason
from exchange.model.store.namespaces import CLEARING_REQUESTS
from exchange.services.clearing import fields, timetable
from exchange.services.clearing.accounting import moves
from exchange.services.clearing.accounts import currencies, loan_hold
from exchange.services.clearing.assets import (
    adjustment_method,
    amounts_owed,
    announcements,
    corporate_actions,
    exercises,
    expiry,
    options,
)
from exchange.services.clearing.books import lots
from exchange.services.clearing.books.open_state import ClearingBooks, Plan
from exchange.services.clearing.books.records import QueuedCommand
from exchange.services.clearing.books.tables import REQUESTS
from exchange.services.clearing.calendars import FED, WEEKDAYS, sessions
from exchange.services.clearing.defaults import procedure
from exchange.services.clearing.incidents import register
from exchange.services.clearing.risk import margin, older_default_replay
from exchange.services.clearing.rules import patched
from exchange.services.clearing.settlement import advices, fails

RULES_CHANGED = "rules changed"
_MODULES = (pb, accounting_service_pb2, incident_service_pb2)
_NEEDED = frozenset(
    {
        "declare_owed",
        "hold_ex_date",
        "set_extras",
        "release_commissions",
        "check_successor",
        "port_balances",
        "find_investors",
        "link_accounts",
        "stop_payouts",
        "allow_payouts",
    }
)
"""Commands that cannot be discarded."""


def fingerprint(value: bytes) -> str:
    """Distinguishes a retry from another request with the same id."""
    return hashlib.sha256(value).hexdigest()[:32]


def fingerprint_of(request: Any, value: bytes) -> str:
    """The fingerprint of a request with this `value`, without what the service added to it."""
    if isinstance(request, pb.ClearingDefault) and request.HasField("check"):
        asked = pb.ClearingDefault.FromString(value)
        asked.ClearField("check")
        value = asked.SerializeToString()
    return fingerprint(value)


def check(books: ClearingBooks, request: Any) -> Plan:
    """The plan for a request. Raises ClientFault."""
    return _HANDLERS[request.DESCRIPTOR.name](books, request)


def decode_request(name: str, value: bytes) -> Any:
    """The request in a record. Raises UnreadableRecord."""
    with suppress(DecodeError):
        if name in _HANDLERS:
            module = next(one for one in _MODULES if hasattr(one, name))
            return getattr(module, name).FromString(value)
    raise UnreadableRecord(
        f"record {CLEARING_REQUESTS} {name!r} is damaged or from a newer release, and was not "
        "applied; send the request again, or remove it with `exctl record delete`"
    )


def apply(books: ClearingBooks, name: str, value: bytes) -> None:
    """Apply a logged request once, and store its outcome."""
    try:
        request = decode_request(name, value)
    except UnreadableRecord:
        books.skipped.append(
            f"clearing request {name!r} at seq {books.cause[1]} is damaged or from a newer "
            "release, and was not applied"
        )
        return
    if request.request_id in books.exercises or books.history.request(request.request_id):
        return
    try:
        plan = check(books, request)
    except ClientFault as fault:
        outcome = fault.reason, fault.message
    else:
        outcome = "", plan()
    if waiting := books.exercises.get(request.request_id):
        waiting.fingerprint, waiting.summary = fingerprint(value), outcome[1]
    else:
        books.history.add(REQUESTS, request.request_id, fingerprint_of(request, value), *outcome)


def _set_rules(books: ClearingBooks, request: pb.SetClearingRulesRequest) -> Plan:
    rules, market = patched(books.rules, request.rules_json), books.market
    for name in filter(None, (rules.buy_in_agent, *rules.commissions)):
        market.member(name)
    for name in rules.withholding:
        market.account(*name.split("/", 1))
    for symbol, own in rules.instruments.items():
        instrument = market.instrument(symbol)
        if symbol != instrument.symbol:
            raise invalid("instruments", f"write {symbol!r} as {instrument.symbol}")
        if instrument.asset_class == AssetClass.FUTURE and own.cycle not in {None, "immediate"}:
            raise invalid("cycle", f"{symbol} is a future and settles by variation margin")
    for name in (rules.calendar, *(own.calendar for own in rules.instruments.values())):
        if name not in {"", WEEKDAYS} and not sessions(name, int(books.head.date[:4])):
            raise invalid("calendar", f"{name!r} is not weekdays, 24/7 or a code such as XNYS")
    for name in (rules.bank_calendar, *(own.bank_calendar for own in rules.instruments.values())):
        if name.upper() not in {"", FED, WEEKDAYS.upper()} and not sessions(
            name, int(books.head.date[:4])
        ):
            raise invalid("bank_calendar", f"{name!r} is not FED, weekdays or a code such as XLON")
    if rules.depository == "builtin" and any(o.is_external for o in books.obligations.values()):
        raise fields.refused("instructions are still open at the external depository")

    def plan() -> str:
        is_taxed_anew = rules.withholding != books.rules.withholding
        former, books.head.rules = books.rules, rules
        note = loan_hold.follow_patch(books, former, request.rules_json)
        adjustment_method.follow_patch(books, request.rules_json)
        if is_taxed_anew:
            corporate_actions.declare_owed(books)
        return RULES_CHANGED + (note and f"; {note}")

    return plan


def _run_settlement(books: ClearingBooks, request: pb.RunSettlementRequest) -> Plan:
    through = fields.day(request.through_date, "through_date")

    def plan() -> str:
        before = len(books.obligations)
        timetable.close(books, through and max(through, books.head.date))
        left = len(books.obligations)
        failing = sum(one.status == "failing" for one in books.obligations.values())
        return f"{before - left} settled, {failing} failing, {left - failing} pending"

    return plan


def _advance_date(books: ClearingBooks, _request: pb.AdvanceBusinessDateRequest) -> Plan:
    def plan() -> str:
        timetable.skip_day(books)
        return f"the business date is {books.head.date}"

    return plan


def _note_outcome(books: ClearingBooks, outcome: pb.ClearingCommandOutcome) -> Plan:
    def plan() -> str:
        key = books.queued_as(outcome.command_id)
        effect = books.effects.get(key)
        if effect and effect.action == "exercise":
            exercises.answer(
                books, effect.number, outcome.reason or "FAILED_PRECONDITION", outcome.error
            )
            exercises.release(books, effect)
            books.effects.drop(key)
        elif effect and outcome.error:
            books.effects.put(key, effect).error = outcome.error
            effect.was_fenced = outcome.reason == RejectReason.AWAITS_CLEARING.name
        elif effect:
            books.effects.drop(key)
            procedure.answer(books, effect, outcome)
        return outcome.error

    return plan


def _is_needed(effect: QueuedCommand) -> bool:
    is_booked = effect.sequence and effect.action in {"adjust_option", "retire", "split"}
    return (
        bool(effect.legs or is_booked or "margins" in effect.arguments) or effect.action in _NEEDED
    )


def _retry(books: ClearingBooks, request: pb.RetryClearingCommandsRequest) -> Plan:
    refused = {
        key: effect
        for key, effect in books.effects.items()
        if effect.error and not (request.discard and _is_needed(effect))
    }

    def plan() -> str:
        for key, effect in refused.items():
            effect.attempt, effect.error = effect.attempt + 1, ""
            books.effects.put(key, effect)
            if effect.action == "declare_owed":
                amounts_owed.refresh(books, effect)
            if effect.action == "hold_ex_date":  # later ones may have overtaken it
                effect.arguments["due_ns"] = books.ex_date_holds.get(effect.arguments["held"], 0)
            if request.discard:
                books.effects.drop(key)
            if request.discard and effect.action in {"split", "rename", "retire"}:
                instrument = books.market.instruments[effect.arguments["instrument"]]
                corporate_actions.finish(books, instrument, *announcements.TERMS, status="canceled")
        return f"{len(refused)} {'discarded' if request.discard else 'queued again'}"

    return plan


_HANDLERS: dict[str, Callable[[ClearingBooks, Any], Plan]] = {
    "AdvanceBusinessDateRequest": _advance_date,
    "AnnounceCorporateActionRequest": announcements.announce,
    "BuyInRequest": fails.buy_in,
    "CancelCorporateActionRequest": announcements.cancel,
    "ClearingCommandOutcome": _note_outcome,
    "ClearingDefault": procedure.declare,
    "ClearingIncident": register.open_incident,
    "ClearingIncidentRefusals": register.note_refusals,
    "CompensateFailRequest": fails.compensate,
    "DeclareDefaultRequest": older_default_replay.declare,
    "DepositoryAdvice": advices.accept,
    "ExerciseOptionRequest": options.exercise,
    "MoveHouseFundsRequest": moves.plan,
    "PostCollateralRequest": margin.post_collateral,
    "RetryClearingCommandsRequest": _retry,
    "RunSettlementRequest": _run_settlement,
    "SelectTaxLotsRequest": lots.select,
    "SetClearingRulesRequest": _set_rules,
    "SetFinalPriceRequest": expiry.set_final_price,
    "SetReportingCurrencyRequest": currencies.set_reporting_currency,
}
