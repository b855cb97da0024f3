"""Which shard has an account's cash and coins.

A fence holds on its own shard only, so an event must not count on money that is elsewhere. The
books follow the engines of the further shards, and the home shard has the rest of each balance.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence

from exchange.feeds.refdata.records import decode_record
from exchange.model.enums import AssetClass
from exchange.model.event import Event, Trade
from exchange.model.money import risk_event as risk
from exchange.model.store.namespaces import INBOX, OUTBOX, RECEIVED
from exchange.model.store.record_store import StoredRecord
from exchange.model.store.shard_moves import InFlightDebit
from exchange.model.store.shard_transfer import SHARD_OPERATOR
from exchange.services.clearing.amounts import value_of
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import QueuedCommand
from exchange.services.clearing.books.shard_events import book_id

Fees = Mapping[int, tuple[int, int]]
"""The buyer's and the seller's, by trade id."""


def free_on(books: ClearingBooks, shard: int, account: int, asset: str) -> int:
    """What an account has on a shard, with cash on its way there, less the margin of perpetuals."""
    if not books.settles_by_shard:
        return books.free_total(account, asset)
    in_transit = books.in_transit.get((account, asset), 0)
    if shard:
        cash = _on_further_shard(books, shard, account, asset)
    else:
        others = (_on_further_shard(books, x, account, asset) for x in books.shards.values() if x)
        cash = books.free_total(account, asset) - in_transit - sum(others)
    if not books.market.is_coin(asset):  # a fence keeps no resting sale from coins that are missing
        cash += max(min(books.arriving.get((shard, account, asset), 0), in_transit), 0)
    return cash


def _on_further_shard(books: ClearingBooks, shard: int, account: int, asset: str) -> int:
    key = shard, account, asset
    return books.shard_cash.get(key, 0) - books.shard_margins.get(key, 0) + _queued(books)[key]


def _queued(books: ClearingBooks) -> Counter[tuple[int, int, str]]:
    """The legs that the engines have yet to apply. An expiry asks once for each holder."""
    stamp = books.head.last_effect, len(books.effects)
    if books.queued_cash[0] != stamp:
        found: Counter[tuple[int, int, str]] = Counter()
        for effect in books.effects.values():
            shard = _destination(books, effect)
            for leg in effect.legs + effect.later_legs if shard else ():
                found[shard, leg.account, leg.unit] += leg.amount
        books.queued_cash = stamp, found
    return books.queued_cash[1]


def _destination(books: ClearingBooks, effect: QueuedCommand) -> int:
    """The shard to which `EngineCommandSender` sends a command with legs."""
    securities = filter(None, (books.market.security(leg.unit) for leg in effect.legs))
    if security := next(securities, None):
        return books.shard_of(security.instrument_id)
    key = effect.arguments.get("option") or effect.arguments.get("instrument")
    return books.shard_of(key) if key else int(effect.arguments.get("shard", 0))


def follow(
    books: ClearingBooks, shard: int, event: Event, records: Sequence[StoredRecord], fees: Fees
) -> None:
    """Apply one of a command's events, which have the shard's own ids. It changed `records`."""
    if isinstance(event, risk.CashAdjusted) and event.operator == SHARD_OPERATOR:
        _follow_transfer(books, shard, event, records)
    if shard:
        _follow_balance(books, shard, event, fees)


def _follow_transfer(
    books: ClearingBooks, shard: int, moved: risk.CashAdjusted, records: Sequence[StoredRecord]
) -> None:
    """The record beside a debit names the shard that the courier will credit.

    The credit can come first in the merged log. Nothing is on its way once both sides cancel out.
    """
    balance = moved.account_id, moved.currency
    for record in records:
        if record.namespace in {INBOX, RECEIVED}:
            books.arriving.add((shard, *balance), -moved.amount)
        elif record.namespace == OUTBOX:
            debit = decode_record(OUTBOX, record.key, record.value, InFlightDebit)
            if debit.to_shard in books.shards:
                books.arriving.add((books.shards[debit.to_shard], *balance), -moved.amount)
    if balance not in books.in_transit:
        books.arriving.drop(*((one, *balance) for one in books.shards.values()))


def _follow_balance(books: ClearingBooks, shard: int, event: Event, fees: Fees) -> None:
    match event:
        case risk.CashAdjusted() | risk.VariationSettled():
            books.shard_cash.add((shard, event.account_id, event.currency), event.amount)
        case Trade() | risk.TradeBusted() | risk.TradeCorrected():
            for own_id, *trade in trades_of(event, fees):
                _count(books, shard, (book_id(books, shard, own_id), *trade))


def trades_of(
    event: Trade | risk.TradeBusted | risk.TradeCorrected, fees: Fees
) -> list[tuple[int, ...]]:
    """Instrument, buyer, seller, price, quantity and both fees. A reversal is negative."""
    parties = event.instrument_id, event.buy.account_id, event.sell.account_id
    if isinstance(event, Trade):
        return [(*parties, event.price, event.qty, *fees.get(event.trade_id, (0, 0)))]
    if isinstance(event, risk.TradeBusted):
        return [(*parties, event.price, -event.qty, -event.buy_fee, -event.sell_fee)]
    refunds = -event.former_buy_fee, -event.former_sell_fee
    return [
        (*parties, event.former_price, -event.former_qty, *refunds),
        (*parties, event.price, event.qty, event.buy_fee, event.sell_fee),
    ]


def follow_trades(
    books: ClearingBooks, shard: int, trades: Iterable[Sequence[int]], fees: Fees
) -> None:
    """Apply a further shard's trades, given as `trades.COLUMNS` with the books' ids."""
    sums: defaultdict[tuple[int, int], list[int]] = defaultdict(lambda: [0, 0, 0])
    for trade in trades:
        trade_id, _, key, buyer, seller, price, qty = trade[:7]
        buy_fee, sell_fee = fees.get(trade_id, (0, 0))
        bought, sold = sums[key, buyer], sums[key, seller]
        bought[0] += qty
        bought[1] += price * qty
        bought[2] += buy_fee
        sold[0] -= qty
        sold[1] -= price * qty
        sold[2] += sell_fee
    for (key, account), net in sums.items():
        _count_side(books, shard, key, account, net)


def _count(books: ClearingBooks, shard: int, trade: Sequence[int]) -> None:
    key, buyer, seller, price, qty, buy_fee, sell_fee = trade
    _count_side(books, shard, key, buyer, (qty, price * qty, buy_fee))
    _count_side(books, shard, key, seller, (-qty, -price * qty, sell_fee))


def _count_side(
    books: ClearingBooks, shard: int, key: int, account: int, bought: Sequence[int]
) -> None:
    """`bought` is an account's net quantity, its sum of price times quantity, and its fees."""
    qty, notional, fees = bought
    instrument, cash = books.market.instruments[key], books.shard_cash
    value = value_of(instrument, qty, notional)
    paid = fees if instrument.asset_class == AssetClass.FUTURE else value + fees
    cash.add((shard, account, instrument.currency), -paid)
    if instrument.base_asset:
        cash.add((shard, account, instrument.base_asset), qty * instrument.base_scale)
