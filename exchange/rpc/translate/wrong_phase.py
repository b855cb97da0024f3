"""Explain a rejection that is due to an instrument's phase or state."""

from __future__ import annotations

from typing import Any

from exchange.errors import ClientFault
from exchange.feeds.refdata.directory import Directory
from exchange.model.command import Command, Halt, OpenSession, ReleaseKillSwitch, Resume
from exchange.model.enums import KillScope, Phase
from exchange.model.market.matching_rules import SetIpo, SetMatchingRules
from exchange.model.money.clearing_holds import EX_DATE_DETAIL
from exchange.model.reject import RejectReason


def explained_refusal(refused: ClientFault, command: Command, directory: Directory) -> ClientFault:
    """The refusal of a command, with its cause if that is a phase."""
    if isinstance(command, SetIpo) and refused.reason == RejectReason.NO_CHANGE.name:
        symbol = directory.symbol(command.instrument_id)
        state = "is in an IPO already" if command.collecting else "is not in an IPO"
        return ClientFault(refused.reason, f"{symbol} {state}")
    if isinstance(command, SetMatchingRules) and refused.field == "allocation":
        symbol = directory.symbol(command.rules.instrument_id)
        fix = "top_order, lead_member and min_allocation_qty need pro-rata allocation"
        return ClientFault(refused.reason, f"{symbol} allocates by time; {fix}", field="rules")
    if isinstance(command, ReleaseKillSwitch) and refused.reason == RejectReason.NOT_ENGAGED.name:
        return _with_main_account(refused, command, directory)
    if refused.reason != RejectReason.WRONG_PHASE.name:
        return refused
    if EX_DATE_DETAIL in refused.message:  # its advice to resume holds only under rules version 11
        advice = "a corporate action is due; start clearing, or see `exctl clearing status`"
        return ClientFault(refused.reason, refused.message.replace(EX_DATE_DETAIL, advice))
    return ClientFault(refused.reason, _cause(command, directory))


def _with_main_account(
    refused: ClientFault, command: ReleaseKillSwitch, directory: Directory
) -> ClientFault:
    account = directory.account(command.target_id) if command.scope == KillScope.ACCOUNT else None
    main = directory.main_account(account).account_id if account else 0
    if not (main and directory.is_killed(KillScope.ACCOUNT, main)):
        return refused
    name = "/".join(directory.target_names(KillScope.ACCOUNT, main))
    fix = f"run `exctl kill release --account {name}`"
    return ClientFault(refused.reason, f"the kill switch is on its main account {name}; {fix}")


def _cause(command: Any, directory: Directory) -> str:
    match command:
        case Halt():
            return "this halt holds already"
        case Resume():
            return (
                "there is no halt of this or a wider scope: resume with the scope that was halted"
            )
        case OpenSession(instrument_id=0):
            return "no closed instrument can open now; halted instruments must be resumed"
    symbol = directory.symbol(command.instrument_id)
    phase = Phase(directory.phase(command.instrument_id)).name
    if isinstance(command, SetIpo):
        return (
            f"{symbol} is in phase {phase}; an IPO needs one that has never opened and has no halt"
        )
    return f"{symbol} is in phase {phase}, which does not allow this step"
