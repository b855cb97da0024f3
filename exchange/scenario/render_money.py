"""Render margin, futures and split events as `<` lines."""

from __future__ import annotations

from typing import Protocol

from exchange.model.event import Event
from exchange.model.market.corporate_action import InstrumentSplit, OptionExercised
from exchange.model.market.runaway import RunawayAlert, RunawayMeasure
from exchange.model.money.margin import LiquidationOrdered
from exchange.model.money.risk import MarginCallStatus
from exchange.model.money.risk_event import MarginCall, VariationSettled
from exchange.model.notation.decimals import decimal_text
from exchange.model.units import CASH_DECIMALS
from exchange.scenario.parties import ScenarioParties
from exchange.scenario.statement import LineTokens


class Formats(Protocol):
    """Formats an instrument's symbol, prices and quantities for a scenario's event lines."""

    def symbol(self, instrument_id: int) -> str:
        """Its symbol."""

    def price(self, value: int, instrument_id: int) -> str:
        """A price with the decimals of its tick."""

    def qty(self, value: int, instrument_id: int) -> str:
        """A quantity in whole units."""


def money_words(event: Event, parties: ScenarioParties, formats: Formats) -> LineTokens | None:
    """The words of a margin call, a variation payment or a split; None for any other."""
    match event:
        case InstrumentSplit():
            number = event.instrument_id
            keys = {
                "reference": formats.price(event.reference_price, number),
                "last": formats.price(event.last_price, number),
                "positions": str(event.position_count),
            }
            ratio = f"{event.num}:{event.den}"
            return LineTokens("split", (formats.symbol(number), ratio), keys)
        case MarginCall():
            member, account = parties.account_name(event.account_id)
            keys = {
                "account": account,
                "currency": event.currency,
                "equity": decimal_text(event.equity, CASH_DECIMALS),
                "required": decimal_text(event.requirement, CASH_DECIMALS),
            }
            return LineTokens("margin_call", (member, MarginCallStatus(event.status).name), keys)
        case VariationSettled():
            member, account = parties.account_name(event.account_id)
            number = event.instrument_id
            keys = {
                "account": account,
                "price": formats.price(event.price, number),
                "qty": formats.qty(event.qty, number),
            }
            amount = decimal_text(event.amount, CASH_DECIMALS)
            return LineTokens("variation", (member, formats.symbol(number), amount), keys)
        case _:
            return _risk_words(event, parties, formats)


def _risk_words(event: Event, parties: ScenarioParties, formats: Formats) -> LineTokens | None:
    if isinstance(event, RunawayAlert):
        measure = RunawayMeasure(event.measure)
        decimals = CASH_DECIMALS if measure <= RunawayMeasure.NOTIONAL else 0
        keys = {
            "value": decimal_text(event.value, decimals),
            "limit": decimal_text(event.limit, decimals),
        }
        level = "tripped" if event.tripped else "warning"
        return LineTokens(
            "runaway", (parties.member_name(event.member_id), measure.name.lower(), level), keys
        )
    if not isinstance(event, LiquidationOrdered | OptionExercised):
        return None
    member, account = parties.account_name(event.account_id)
    number = event.instrument_id
    args = (member, formats.symbol(number), formats.qty(event.qty, number))
    if isinstance(event, OptionExercised):
        amount = decimal_text(event.amount, CASH_DECIMALS)
        return LineTokens("exercised", args, {"account": account, "amount": amount})
    figures = {"equity": event.equity, "required": event.requirement, "target": event.target}
    keys = {key: decimal_text(value, CASH_DECIMALS) for key, value in figures.items()}
    return LineTokens("liquidation", args, {"account": account, **keys})
