"""Explain the rejection of an admin command that does not apply to a perpetual."""

from __future__ import annotations

from collections.abc import Container

from exchange.errors import ClientFault
from exchange.feeds.refdata.directory import Directory
from exchange.model.command import Command
from exchange.model.market.corporate_action import SplitInstrument
from exchange.model.money.margin import SetMarginTerms, SetMarks
from exchange.model.money.risk_command import AdjustPosition
from exchange.model.money.transfer import Transfer

_BY_TRADING = "its positions change only by trading"


def perpetual_refusal(
    refused: ClientFault, command: Command, directory: Directory, perpetuals: Container[int]
) -> ClientFault:
    """The rejection with the cause and the fix, or unchanged if it is about something else."""
    match command if refused.reason == "INVALID_FIELD" else None:
        case SetMarginTerms(terms=terms):
            numbers = [row.instrument_id for row in terms]
            fix = "set its tiers with `exctl perpetual set --tier`"
        case SetMarks(marks=marks):
            numbers = [row.instrument_id for row in marks if row.mark_price and not row.index_price]
            fix = "supply an index price, with or without a mark"
        case Transfer(legs=legs):
            numbers = [leg.instrument_id for leg in legs]
            fix = (
                f"{_BY_TRADING} or, from rules version 11, by a transfer between accounts that "
                "allows an overdraft, in whole lots and at a price"
            )
        case AdjustPosition(instrument_id=number) | SplitInstrument(instrument_id=number):
            numbers, fix = [number], _BY_TRADING
        case _:
            return refused
    for number in numbers:
        if number in perpetuals:
            message = f"{directory.symbol(number)} is a perpetual: {fix}"
            return ClientFault(refused.reason, message, field=refused.field)
    return refused
