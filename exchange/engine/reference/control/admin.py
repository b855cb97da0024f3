"""R10.1: the common path of admin commands: validate, acknowledge, apply.

A rule checks first (nothing changes) and takes effect only after AdminAccepted is out, so the first
event is always the acknowledgement (R11.1). What would come of a command is asked in the same way,
without its effect (`foresee`). The request is remembered after its effect: the CloseSession that
ends the trading day must itself be known in the next day, or a retry would end that one too.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

from exchange.engine.port import Foresight
from exchange.engine.reference.book.order import Order
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.idempotency import OPERATORS, RememberedRequest
from exchange.engine.reference.origin import Origin
from exchange.engine.reference.state import State
from exchange.model.event import AdminAccepted, AdminRejected
from exchange.model.money.transfer import Transfer
from exchange.model.reject import RejectReason


class Verdict(NamedTuple):
    """The validation result of an admin command: `reason` 0, or why not and what is at fault."""

    reason: int = 0
    detail: str = ""
    target_id: int = 0


def _ends_none(_state: State, _command: Any) -> list[Order]:
    return []


class AdminRule(NamedTuple):
    """The engine's handler of one admin command: its validation, effect and ended orders.

    `judge` and `ends` change nothing.

    `ends` is asked only about a command that the judgement permits; the effect asks it too.
    """

    judge: Callable[[State, Any], Verdict]
    effect: Callable[[State, Emitter, Any], None]
    ends: Callable[[State, Any], list[Order]] = _ends_none


def refuse(reason: RejectReason, detail: str = "") -> Verdict:
    """A refusal; `detail` names the field or object at fault."""
    return Verdict(reason, detail)


def carry_out(
    state: State, out: Emitter, command: Any, origin: Origin, rule: AdminRule, *, owner: int
) -> None:
    """Run one admin command.

    Args:
        state: of the engine.
        out: takes the events.
        command: has a `request_id`, and an `operator` unless a gateway sent it.
        origin: its kind and fingerprint.
        rule: how it is judged and what it does.
        owner: whose request_ids it counts among: OPERATORS, or a member.
    """
    kind, request_id = origin.kind, command.request_id
    operator = getattr(command, "operator", "")
    if not request_id:
        out.emit(AdminRejected(kind, 0, RejectReason.INVALID_REQUEST_ID, "", operator, ""))
        return
    key = (owner, request_id)
    verdict, is_repeat = _judge(state, command, origin.fingerprint, rule, key)
    repeated = int(is_repeat)
    reason, detail, target_id = verdict
    if reason:
        out.emit(AdminRejected(kind, repeated, reason, request_id, operator, detail))
    else:
        out.emit(AdminAccepted(kind, repeated, target_id, request_id, operator))
        if not repeated:
            rule.effect(state, out, command)
    if reason == RejectReason.TRADE_RETIRED:
        return  # the node recalls the trade and sends the same request again
    is_forced = isinstance(command, Transfer) and command.allow_overdraft
    if is_forced and reason == RejectReason.AWAITS_CLEARING:
        return  # it books a fact, such as a fill elsewhere, so its sender repeats it
    state.remembered_requests.setdefault(
        key, RememberedRequest(origin.fingerprint, target_id, reason, state.now_ns, detail)
    )


def foresee(state: State, command: Any, fingerprint: int, rule: AdminRule) -> Foresight:
    """What would come of an operator's command now; changes nothing."""
    key = (OPERATORS, command.request_id)
    verdict, is_repeat = _judge(state, command, fingerprint, rule, key)
    ended = 0 if verdict.reason or is_repeat else len(rule.ends(state, command))
    return Foresight(verdict.reason, verdict.detail, ended)


def _judge(
    state: State, command: Any, fingerprint: int, rule: AdminRule, key: tuple[int, str]
) -> tuple[Verdict, bool]:
    """The verdict on a command, and whether that is a repeat's: the one that it got before."""
    known = state.remembered_requests.get(key)
    if known is None:
        return rule.judge(state, command), False
    if known.fingerprint != fingerprint:
        return refuse(RejectReason.DUPLICATE_REQUEST_ID), False
    return Verdict(known.reason, known.detail, known.target_id), True
