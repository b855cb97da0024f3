"""Decide which trades can no longer be busted, and say why."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from functools import cache, cached_property

from msgspec.structs import replace

from exchange.model.enums import InstrumentStatus
from exchange.model.market.former_terms import reads_differently
from exchange.model.units import NS_PER_S
from exchange.model.versions.rules_version import RULES_12
from exchange.services.clearing.accounts.forced_trades import FORCED_FLAGS_MIN, forced_sides
from exchange.services.clearing.amounts import unit_of
from exchange.services.clearing.assets.ex_date_holds import being_changed
from exchange.services.clearing.books.history import HistoryFilter
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import Obligation, TradeRow

EXPIRY_MARGIN_NS = 60 * NS_PER_S
"""So that an expiry does not overtake a transfer that is on its way."""


def adjustments(books: ClearingBooks) -> defaultdict[int, list[int]]:
    """The number of the last trade before each split, ex-date or equalisation, by instrument."""
    found = defaultdict(list)
    for key, number in (*books.splits, *books.equalised):
        found[key].append(number)
    for action in books.actions.values():
        if action.last_cum_trade:
            found[action.instrument].append(action.last_cum_trade)
    return found


def changed_units(books: ClearingBooks, trade: TradeRow) -> str:
    """Why a trade's quantity no longer means what it did, or ""."""
    then, now = books.market.traded(trade), books.market.instruments[trade.instrument]
    if any(key == trade.instrument and trade.number <= last for key, last in books.splits):
        return f"{now.symbol} was split since"
    if now.status == InstrumentStatus.RETIRED and not now.base_asset:
        return f"{now.symbol} has expired or was retired since"
    if reads_differently(replace(then, symbol=now.symbol, isin=now.isin, mic=now.mic), now):
        return f"the terms of {now.symbol} have changed since"
    return ""


class FinalityCheck:
    """Decides whether trades of an earlier trading day are final or can still be busted.

    The books must not change while it is used.
    """

    def __init__(self, books: ClearingBooks, trades: Sequence[TradeRow]) -> None:
        self._books, self._trades = books, trades
        self._adjustments = adjustments(books)
        self._being_changed = being_changed(books)
        self._obligations = cache(self._read_obligations)
        self._exercises = cache(self._read_exercises)
        self.undone: set[int] = set()
        """The ids of trades that count as busted already."""

    def refusal(self, trade: TradeRow) -> str:
        """Why it is final, or ""."""
        return (
            changed_units(self._books, trade)
            or self._instrument_event(trade)
            or self._default(trade)
            or self._settlement(trade)
            or self._exercise(trade)
            or self._liquidation(trade)
            or self._older_rules(trade)
        )

    def _older_rules(self, trade: TradeRow) -> str:
        shard = self._books.shard_of(trade.instrument)
        version = self._books.engine_rules.get(shard, 0)
        if version >= RULES_12:
            return ""
        return (
            f"a late bust needs rules version {RULES_12} and this market runs version "
            f"{version or '9 or older'}: run `exctl cluster upgrade`"
        )

    def _instrument_event(self, trade: TradeRow) -> str:
        instrument = self._books.market.instruments[trade.instrument]
        if 0 < instrument.expiry_ts_ns <= self._books.now_ns + EXPIRY_MARGIN_NS:
            return f"{instrument.symbol} has reached its expiry"
        is_adjusted = any(trade.number <= last for last in self._adjustments[trade.instrument])
        if is_adjusted or trade.instrument in self._being_changed:
            return f"{instrument.symbol} had a corporate action since"
        return ""

    def _default(self, trade: TradeRow) -> str:
        books = self._books
        for account in (trade.buyer, trade.seller):
            member = books.market.accounts[account].member_id
            if member in books.defaulted or account in books.ported:
                return f"{books.market.members[member]} was declared in default"
        return ""

    def _settlement(self, trade: TradeRow) -> str:
        """Trades are netted, so one is final once any part of either side's obligation settles."""
        if not trade.is_deferred:
            return "it settled at once, and its trading day has ended"
        accounts, due = self._books.market.accounts, trade.settlement_date
        for account in (trade.buyer, trade.seller):
            for one in self._obligations(accounts[account].member_id, due)[trade.instrument]:
                if one.status == "replaced":
                    return f"obligation {one.id} was replaced since"
                has_moved = one.settled_qty or one.settled_amount
                if has_moved or one.status not in {"provisional", "instructed", "canceled"}:
                    return f"its settlement of {due} has run: obligation {one.id} is {one.status}"
        return f"its settlement date {due} has passed" if due < self._books.head.date else ""

    def _read_obligations(self, member: int, due: str) -> defaultdict[int, list[Obligation]]:
        closed = self._books.history.obligations(HistoryFilter(start=due, end=due), member=member)
        found = defaultdict(list)
        for one in (*closed, *self._books.obligations.values()):
            if one.member == member and one.date == due:
                found[one.instrument].append(one)
        return found

    def _exercise(self, trade: TradeRow) -> str:
        option = self._books.market.instruments[trade.instrument]
        if not option.option.underlying_id:
            return ""
        for account in (trade.buyer, trade.seller):
            if trade.number <= self._exercises(account, trade.date).get(f"#{trade.instrument}", 0):
                return f"a side has exercised or was assigned {option.symbol} since"
        return ""

    def _read_exercises(self, account: int, start: str) -> dict[str, int]:
        entries = self._books.history.entries(HistoryFilter([account], start))
        return {one.unit: one.after_trade for one in entries if one.kind == "exercise"}

    def _liquidation(self, trade: TradeRow) -> str:
        """Taking back what a liquidation has closed since would open the opposite position."""
        unit = unit_of(self._books.market.traded(trade))
        for account, sign in ((trade.buyer, 1), (trade.seller, -1)):
            for forced in self._liquidations.get((unit, account, -sign), ()):
                if forced.number > trade.number and forced.id not in self.undone:
                    return f"a side was liquidated since; bust trade {forced.id} first"
        return ""

    @cached_property
    def _liquidations(self) -> dict[tuple[str, int, int], list[TradeRow]]:
        """By unit, account and direction. One in a pair counts for both of its assets."""
        found = defaultdict(list)
        first = min(one.number for one in self._trades)
        for trade in self._books.history.flagged_trades(first, FORCED_FLAGS_MIN):
            for account, sign in forced_sides(trade) if trade.status != "busted" else ():
                instrument = self._books.market.traded(trade)
                found[unit_of(instrument), account, sign].append(trade)
                if instrument.base_asset:
                    found[instrument.currency, account, -sign].append(trade)
        return found
