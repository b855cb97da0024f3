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
from typing import NamedTuple

from exchange.engine.port import Engine
from exchange.feeds.index.index_keys import KEY, accounts_of
from exchange.model.batches import event_columns
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.enums import AssetClass
from exchange.model.event import Event, Trade
from exchange.model.money.perpetual import FundingFixed, IncomeKind, MarginMoved, PerpetualChanged
from exchange.model.money.risk_event import TradeBusted, TradeCorrected, TradeFees, VariationSettled

LISTING, FUNDING, OF_TRADES, OTHER = b"L", b"F", b"P", b"W"

_TERMS = kinds_of(PerpetualChanged)
_RARE = (PerpetualChanged, FundingFixed, MarginMoved, VariationSettled, TradeBusted, TradeCorrected)
_WITHOUT_TRADES, _WITH_TRADES = kinds_of(*_RARE), kinds_of(*_RARE, TradeFees)
_REVISIONS = kinds_of(TradeBusted, TradeCorrected)


class Income(NamedTuple):
    """One change of an account's money in perpetuals, in cash units."""

    ts_ns: int
    instrument_id: int
    kind: int
    amount: int
    trade_id: int


class FundingRow(NamedTuple):
    """One funding, as in `FundingFixed`."""

    rate: int
    mark: int
    open_interest: int


class _Trade(NamedTuple):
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


def _value(row: Iterable[int]) -> bytes:
    return b" ".join(b"%d" % number for number in row)


class PerpetualKeys:
    """Knows the perpetuals, since a trade's events do not say that they concern one.

    Attributes:
        listed_at: by instrument id, the seq that made it a perpetual; 0 = before the snapshot.
    """

    def __init__(self) -> None:
        self.listed_at: dict[int, int] = {}

    def load(self, engine: Engine) -> None:
        """Add the perpetuals of a restored engine."""
        for listed in (view.instrument for view in engine.instruments()):
            if listed.asset_class == AssetClass.FUTURE and engine.perpetual(listed.instrument_id):
                self.listed_at.setdefault(listed.instrument_id, 0)

    def note(self, batch: EventBatch) -> None:
        """Add those that a batch lists. It must precede `of` for that batch."""
        for seq, _, event in batch.of_kinds(_TERMS):
            if isinstance(event, PerpetualChanged):
                self.listed_at.setdefault(event.terms.instrument_id, seq)

    def of(self, batch: EventBatch) -> list[tuple[bytes, bytes]]:
        """The keys and values of a batch. Any thread."""
        if not self.listed_at:
            return []
        trades = any(number in self.listed_at for _, number, _ in batch.overview.concerned.trades)
        keys = []
        made = (
            [*map(_Trade._make, event_columns.rows([batch], Trade, *_Trade._fields))]
            if trades
            else []
        )
        revised = {  # the P&L of a bust or correction comes before its event
            command: event.trade_id
            for _, command, event in batch.of_kinds(_REVISIONS)
            if isinstance(event, TradeBusted | TradeCorrected)
        }
        for seq, command, event in batch.of_kinds(_WITH_TRADES if trades else _WITHOUT_TRADES):
            match event:
                case PerpetualChanged(terms=terms) if self.listed_at[terms.instrument_id] == seq:
                    keys.append((KEY.pack(LISTING, terms.instrument_id, seq), b""))
                case FundingFixed():
                    value = _value(FundingRow(event.rate, event.mark, event.open_interest))
                    keys.append(
                        (KEY.pack(FUNDING, event.instrument_id, event.funding_ts_ns), value)
                    )
                case _:
                    before = bisect_left(made, (seq,))
                    is_own = before and made[before - 1].command_no == command
                    last = made[before - 1] if is_own else None
                    rows = _income(event, batch.head.ts_ns, last, revised.get(command, 0))
                    keys += [
                        (KEY.pack(letter_of(row.kind), account_id, seq), _value(row))
                        for account_id, row in rows.items()
                        if row.amount and self.listed_at.get(row.instrument_id, seq) < seq
                    ]
        return keys


def _income(event: Event, ts_ns: int, trade: _Trade | None, revised: int) -> dict[int, Income]:
    """By account. `trade` is the last one that the command made, and `revised` one it changed."""
    match event:
        case MarginMoved(isolated=0, instrument_id=number):
            return {event.account_id: Income(ts_ns, number, IncomeKind.TRANSFER, event.amount, 0)}
        case VariationSettled(instrument_id=number):
            kind = event.cause or IncomeKind.REALISED_PNL
            cause_id = trade.trade_id if trade else revised
            trade_id = 0 if event.cause or event.qty else cause_id
            return {event.account_id: Income(ts_ns, number, kind, event.amount, trade_id)}
        case TradeFees() if trade:
            number, amounts = trade.instrument_id, (-event.buy_fee, -event.sell_fee)
        case TradeBusted(instrument_id=number):
            amounts = event.buy_fee, event.sell_fee
        case TradeCorrected(instrument_id=number):
            amounts = event.former_buy_fee - event.buy_fee, event.former_sell_fee - event.sell_fee
        case _:
            return {}
    buyer, seller = accounts_of(event)
    sides = {buyer: sum(amounts)} if buyer == seller else {buyer: amounts[0], seller: amounts[1]}
    return {
        account_id: Income(ts_ns, number, IncomeKind.FEE, amount, event.trade_id)
        for account_id, amount in sides.items()
    }
