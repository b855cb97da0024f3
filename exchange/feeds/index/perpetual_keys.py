"""The event index's keys for perpetuals. Each value is a whole row, so a list reads no events.

| index key                              | value         | holds                              |
|----------------------------------------|---------------|------------------------------------|
| "L" instrument_id u32, seq u64         | empty         | where it became a perpetual        |
| "F" instrument_id u32, funding time u64| `FundingRow`  | its funding rates                  |
| "P" account_id u32, seq u64            | `Income`      | realised P&L and fees              |
| "W" account_id u32, seq u64            | `Income`      | other income, which is much rarer  |

A value is the row's integers in decimal, separated by spaces.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from exchange.engine.port import Engine
from exchange.feeds.index.index_keys import KEY, accounts_of
from exchange.feeds.index.ports import EventStore
from exchange.model.batches import event_columns
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.enums import AssetClass
from exchange.model.event import Event, Trade
from exchange.model.money.perpetual import FundingFixed, IncomeKind, MarginMoved, PerpetualChanged
from exchange.model.money.risk_event import TradeBusted, TradeCorrected, TradeFees, VariationSettled

LISTING = b"L"
FUNDING = b"F"
OF_TRADES = b"P"
OTHER = b"W"

_TERMS = kinds_of(PerpetualChanged)
_RARE = (PerpetualChanged, FundingFixed, MarginMoved, VariationSettled, TradeBusted, TradeCorrected)
_WITHOUT_TRADES = kinds_of(*_RARE)
_WITH_TRADES = kinds_of(*_RARE, TradeFees)
_REVISIONS = kinds_of(TradeBusted, TradeCorrected)


class Income(NamedTuple):
    """One change of an account's money in perpetuals, in cash units."""

    ts_ns: int
    instrument_id: int
    kind: int
    amount: int
    trade_id: int


class FundingRow(NamedTuple):
    """A perpetual's funding rate, mark and open interest at one funding time."""

    rate: int
    mark: int
    open_interest: int


class _Trade(NamedTuple):
    """A trade's position in its batch and its ids, by which later fees and P&L are attributed."""

    seq: int
    command_no: int
    trade_id: int
    instrument_id: int


def letter_of(kind: int) -> bytes:
    """The kind of key that holds a kind of income."""
    return OF_TRADES if kind in {IncomeKind.REALISED_PNL, IncomeKind.FEE} else OTHER


def numbers_of(value: bytes) -> Iterator[int]:
    """The fields of a stored row."""
    return map(int, value.split())


def stored_listings(store: EventStore[Any]) -> dict[int, int]:
    """By instrument id, the stored event that made it a perpetual. Such keys are never grouped."""
    keys = (KEY.unpack(key) for key, _ in store.scan_index(LISTING, limit=1 << 32))
    return {instrument_id: seq for _, instrument_id, seq in keys}


def _value(row: Iterable[int]) -> bytes:
    return b" ".join(b"%d" % number for number in row)


class PerpetualKeys:
    """Computes the event index's keys for perpetuals: their listings, funding rates and income.

    It tracks which instruments are perpetuals, since a trade's events do not say so.

    Attributes:
        listed_at: by instrument id, the seq that made it a perpetual; 0 = before the snapshot.
    """

    def __init__(self) -> None:
        self.listed_at: dict[int, int] = {}

    def load(self, engine: Engine) -> None:
        """Add the perpetuals of a restored engine."""
        for view in engine.instruments():
            listed = view.instrument
            if listed.asset_class == AssetClass.FUTURE and engine.perpetual(listed.instrument_id):
                self.listed_at.setdefault(listed.instrument_id, 0)

    def with_listings(self, listings: dict[int, int]) -> PerpetualKeys:
        """A copy for batches from before the snapshot, given a peer's `stored_listings`."""
        keys = PerpetualKeys()
        keys.listed_at = self.listed_at | listings
        return keys

    def note(self, batch: EventBatch) -> None:
        """Add the perpetuals that a batch lists. Call it before `of` for that batch."""
        for seq, _, event in batch.of_kinds(_TERMS):
            if isinstance(event, PerpetualChanged):
                self.listed_at.setdefault(event.terms.instrument_id, seq)

    def of(self, batch: EventBatch) -> list[tuple[bytes, bytes]]:
        """The keys and values of a batch. Any thread."""
        if not self.listed_at:
            return []
        traded_ids = (instrument_id for _, instrument_id, _ in batch.overview.concerned.trades)
        has_trades = any(instrument_id in self.listed_at for instrument_id in traded_ids)
        trades = []
        if has_trades:
            trades = [_Trade(*row) for row in event_columns.rows([batch], Trade, *_Trade._fields)]
        # The P&L of a bust or correction comes before its event, so find those trades first.
        revised_trade_ids = {
            command_no: event.trade_id
            for _, command_no, event in batch.of_kinds(_REVISIONS)
            if isinstance(event, TradeBusted | TradeCorrected)
        }
        keys = []
        kinds = _WITH_TRADES if has_trades else _WITHOUT_TRADES
        for seq, command_no, event in batch.of_kinds(kinds):
            match event:
                case PerpetualChanged(terms=terms) if (
                    self.listed_at.get(terms.instrument_id) == seq
                ):
                    keys.append((KEY.pack(LISTING, terms.instrument_id, seq), b""))
                case FundingFixed():
                    key = KEY.pack(FUNDING, event.instrument_id, event.funding_ts_ns)
                    funding = FundingRow(event.rate, event.mark, event.open_interest)
                    keys.append((key, _value(funding)))
                case _:
                    trade = _last_trade_before(trades, seq, command_no)
                    revised_id = revised_trade_ids.get(command_no, 0)
                    incomes = _income(event, batch.head.ts_ns, trade, revised_id)
                    keys += [
                        (KEY.pack(letter_of(income.kind), account_id, seq), _value(income))
                        for account_id, income in incomes.items()
                        if income.amount and self._was_perpetual(income.instrument_id, seq)
                    ]
        return keys

    def _was_perpetual(self, instrument_id: int, seq: int) -> bool:
        return self.listed_at.get(instrument_id, seq) < seq


def _last_trade_before(trades: list[_Trade], seq: int, command_no: int) -> _Trade | None:
    """The last trade before an event, if the same command made it."""
    earlier_count = bisect_left(trades, (seq,))
    if earlier_count and trades[earlier_count - 1].command_no == command_no:
        return trades[earlier_count - 1]
    return None


def _income(event: Event, ts_ns: int, trade: _Trade | None, revised_id: int) -> dict[int, Income]:
    """The income that an event brings, by account.

    `trade` is the last trade that the event's command made, and `revised_id` that of a trade which
    the command busted or corrected.
    """
    match event:
        case MarginMoved(isolated=0, instrument_id=instrument_id):
            income = Income(ts_ns, instrument_id, IncomeKind.TRANSFER, event.amount, trade_id=0)
            return {event.account_id: income}
        case VariationSettled(instrument_id=instrument_id):
            kind = event.cause or IncomeKind.REALISED_PNL
            trade_id = 0
            is_of_closing_trade = not (event.cause or event.qty)
            if is_of_closing_trade:
                trade_id = trade.trade_id if trade else revised_id
            return {event.account_id: Income(ts_ns, instrument_id, kind, event.amount, trade_id)}
        case TradeFees() if trade:
            instrument_id = trade.instrument_id
            to_buyer = -event.buy_fee
            to_seller = -event.sell_fee
        case TradeBusted(instrument_id=instrument_id):
            to_buyer = event.buy_fee
            to_seller = event.sell_fee
        case TradeCorrected(instrument_id=instrument_id):
            to_buyer = event.former_buy_fee - event.buy_fee
            to_seller = event.former_sell_fee - event.sell_fee
        case _:
            return {}
    buyer, seller = accounts_of(event)
    amounts = {buyer: to_buyer}
    amounts[seller] = amounts.get(seller, 0) + to_seller  # One account can be on both sides.
    return {
        account_id: Income(ts_ns, instrument_id, IncomeKind.FEE, amount, event.trade_id)
        for account_id, amount in amounts.items()
    }
