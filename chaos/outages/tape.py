"""Read a week's trades, closes, supplied marks and guard prices from a shard's events."""

from __future__ import annotations

from bisect import bisect_right
from datetime import UTC, datetime
from fractions import Fraction
from itertools import groupby

from chaos.outages.requests import PRICE_UNITS
from chaos.outages.wealth import facts
from exchange.client import AsyncClient
from exchange.model.batches.event_scan import kinds_of
from exchange.model.enums import Phase, Side
from exchange.model.event import (
    AccountChanged,
    Event,
    InstrumentChanged,
    MemberChanged,
    PhaseChanged,
    Trade,
)
from exchange.model.money.margin import MarkChanged
from exchange.model.money.valuation import ValuationChanged
from exchange.model.orders.forced import LIQUIDATION
from exchange.model.units import NS_PER_S

_NAMES = MemberChanged, AccountChanged, InstrumentChanged
_KINDS = kinds_of(*_NAMES, PhaseChanged, Trade, MarkChanged, ValuationChanged)


async def read_tape(shard: AsyncClient, times: list[datetime]) -> list[facts.Published]:
    """Each gets the time of the step during which it happened. `times` are those, in order."""
    tape = _Tape()
    last_seq = (await shard.status()).last_seq
    async with shard.events(kinds=_KINDS) as pages:
        async for page in pages:
            for batch in page.batches:
                logged_at = datetime.fromtimestamp(batch.head.ts_ns // NS_PER_S, UTC)
                at = times[bisect_right(times, logged_at) - 1]
                for _, records in groupby(batch.of_kinds(_KINDS), lambda one: one.command_no):
                    for event in sorted((one.event for one in records), key=_is_guard_price):
                        tape.add(at, event)
            if page.position.seq >= last_seq:
                break
    return tape.published


def _is_guard_price(event: Event) -> bool:
    """These come last in their command: a close settles at the guard price that it found."""
    return isinstance(event, ValuationChanged)


class _Tape:
    """Turns one shard's events into facts with names in place of ids."""

    def __init__(self) -> None:
        self.published: list[facts.Published] = []
        self._members: dict[int, str] = {}
        self._accounts: dict[int, str] = {}
        self._symbols: dict[int, str] = {}

    def add(self, at: datetime, event: Event) -> None:
        match event:
            case MemberChanged(member=member):
                self._members[member.member_id] = member.name
            case AccountChanged(account=account):
                owner = self._members[account.member_id]
                name = owner if account.name == owner else f"{owner}/{account.name}"
                self._accounts[account.account_id] = name
            case InstrumentChanged(instrument=instrument):
                self._symbols[instrument.instrument_id] = instrument.symbol
            case PhaseChanged(phase=Phase.CLOSED):
                self.published.append(facts.Closed(at, self._symbols[event.instrument_id]))
            case Trade():
                symbol = self._symbols[event.instrument_id]
                parties = self._party(event, Side.BUY), self._party(event, Side.SELL)
                terms = event.trade_id, symbol, event.qty, _dollars(event.price)
                self.published.append(facts.Trade(at, *terms, *parties))
            case MarkChanged(mark=mark):
                price = _dollars(mark.mark_price if event.until_ts_ns else 0)
                symbol = self._symbols[mark.instrument_id]
                self.published.append(facts.SuppliedMark(at, symbol, price))
            case ValuationChanged():
                limits = _dollars(event.low), _dollars(event.high)
                symbol = self._symbols[event.instrument_id]
                self.published.append(facts.GuardRange(at, symbol, *limits))

    def _party(self, trade: Trade, side: Side) -> facts.Party:
        order = trade.buy if side == Side.BUY else trade.sell
        return facts.Party(
            self._accounts[order.account_id],
            order.order_id,
            is_taker=trade.aggressor == side,
            is_forced=order.source == LIQUIDATION,
        )


def _dollars(price: int) -> Fraction:
    return Fraction(price, PRICE_UNITS)
