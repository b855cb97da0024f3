"""Scan an event batch without creating an object per event.

The native extension answers all feeds in one pass. The `_plain` functions are the specification and
the fallback.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from struct import Struct
from typing import Final, NamedTuple, Protocol

import msgspec
import xxhash

from exchange.model.event import (
    Accepted,
    Canceled,
    CancelRejected,
    Event,
    Expired,
    MassCanceled,
    Rejected,
    Repeated,
    Replaced,
    Restated,
    TermsChanged,
    Trade,
    Triggered,
)
from exchange.model.money.risk_event import (
    CashAdjusted,
    PositionAdjusted,
    TradeBusted,
    TradeCorrected,
    TradeFees,
    VariationSettled,
)
from exchange.model.wire.codec import EventRecord, event_kinds
from exchange.model.wire.records import EVENT_KIND, EVENTS
from exchange.native.topics import SCAN

NATIVE_SCAN = SCAN is not None

_OfTwo = Trade | TradeBusted | TradeCorrected
_OfOwner = (
    Accepted
    | Rejected
    | Canceled
    | Replaced
    | Expired
    | Restated
    | Triggered
    | TermsChanged
    | Repeated
)
_OfSender = CancelRejected | MassCanceled

_TRADE_TERMS: Final = Struct("<qqII")
_FEE_BYTES: Final = 32


class Events(Protocol):
    """The interface of an event batch that scans need: its bytes and its decoded events."""

    raw: bytes

    @property
    def events(self) -> list[EventRecord]:
        """All events, made once."""


class Kinds(NamedTuple):
    """A set of event kinds, for filtering. `flags` has one byte a kind, `mask` one bit."""

    flags: bytes
    mask: int


class Tally(msgspec.Struct, frozen=True):
    """Counts of the order events in a batch. `filled` counts orders that a trade completed."""

    accepted: int
    trades: int
    traded_qty: int
    canceled: int
    filled: int
    rejected: list[tuple[int, int]]


class Concerned(msgspec.Struct, frozen=True):
    """The members, accounts and instruments that an event batch affects, in event order.

    trades: seq, instrument and trade id of the first one.
    accounts: that events move which concern no member: money, deliveries, variation.
    """

    members: list[int]
    trades: list[tuple[int, int, int]]
    accounts: list[int]


class Moved(NamedTuple):
    """The net quantity and notional that a batch's trades moved on one account and instrument.

    `qty` is securities received; `notional` is price times quantity, received less paid.
    """

    account_id: int
    instrument_id: int
    qty: int
    notional: int


class Booked(msgspec.Struct, frozen=True):
    """The sums of an event batch's trades, fees and variation margin, for the ledger.

    Attributes:
        first_trade_id: of its trades, whose ids count up by one; 0 = there is none.
        transactions: all three, counted.
        fingerprints: of its trades in order, with their fees (`trade_fingerprint`); u64 each,
            little-endian.
        moved: by account and instrument, as tuples.
        paid: (account_id, currency, amount) of the fees, negative where the account paid.
        varied: the same of variation.
    """

    first_trade_id: int
    transactions: int
    fingerprints: bytes
    moved: Sequence[tuple[int, int, int, int]]
    paid: Sequence[tuple[int, str, int]]
    varied: Sequence[tuple[int, str, int]]


class Overview(msgspec.Struct, frozen=True):
    """A one-pass summary of an event batch: kinds, counts, affected parties and sums.

    Attributes:
        kinds: of events, one bit a kind: most questions end with it.
        tally, concerned: see there.
        booked: see there; None where trades and fees do not fit each other.
    """

    kinds: int
    tally: Tally
    concerned: Concerned
    booked: Booked | None


def kinds_of(*events: type) -> Kinds:
    """The kinds of these event classes, as `select` takes them."""
    wanted = {int(EVENT_KIND[event]) for event in events}
    return Kinds(
        bytes(kind in wanted for kind in range(256)), sum(1 << kind for kind in sorted(wanted))
    )


def scanned_kinds(batch: Events) -> int:
    """`overview(batch).kinds` from the record heads alone; 0 if the scanner cannot tell."""
    if not NATIVE_SCAN:
        return event_kinds(batch.raw)
    return int.from_bytes(SCAN.kinds(batch.raw) or b"", "little")


def overview(batch: Events) -> Overview:
    """What the feeds ask of every batch; `EventBatch.overview` keeps it."""
    found = SCAN.overview(batch.raw) if NATIVE_SCAN else None
    if found is None:
        return overview_plain(batch)
    kinds, counts, concerned, sums = found
    return Overview(
        int.from_bytes(kinds, "little"),
        Tally(*counts),
        Concerned(*concerned),
        Booked(*sums) if sums else None,
    )


def select(batch: Events, wanted: Kinds) -> list[EventRecord]:
    """The events of the wanted kinds, in order."""
    return list(_made(batch, wanted, 1))


def newest_first(batch: Events, wanted: Kinds) -> Iterator[EventRecord]:
    """As `select`, backwards, each made when it is asked for: an entry may hold a million."""
    return _made(batch, wanted, -1)


def _made(batch: Events, wanted: Kinds, step: int) -> Iterator[EventRecord]:
    found = SCAN.select(batch.raw, wanted.flags) if NATIVE_SCAN else None
    if found is None:
        yield from select_plain(batch, wanted)[::step]
        return
    for seq, command_no, kind, start, end in found[::step]:
        yield EventRecord(seq, command_no, EVENTS[kind].decode(batch.raw, start, end))


def count(batch: Events, wanted: Kinds, commands: range) -> int:
    """How many events of the wanted kinds these commands of the entry caused."""
    found = SCAN.select(batch.raw, wanted.flags) if NATIVE_SCAN else None
    if found is None:
        return sum(record.command_no in commands for record in select_plain(batch, wanted))
    return sum(command_no in commands for _, command_no, *_ in found)


def trade_fingerprint(
    price: int, qty: int, accounts: tuple[int, int], fees: tuple[int, int]
) -> int:
    """64 bits that tell whether a trade is the one that was told before; buyer's side first."""
    paid = b"".join(fee.to_bytes(_FEE_BYTES, "little", signed=True) for fee in fees)
    return xxhash.xxh3_64_intdigest(_TRADE_TERMS.pack(price, qty, *accounts) + paid)


def members_of(event: Event) -> tuple[int, ...]:
    """The members whom an event concerns: the owner, both sides of a trade, the sender."""
    if isinstance(event, _OfTwo):
        buyer, seller = event.buy.member_id, event.sell.member_id
        return (buyer,) if buyer == seller else (buyer, seller)
    if isinstance(event, _OfOwner):
        return (event.order.member_id,)
    if isinstance(event, _OfSender):
        return (event.member_id,)
    return ()


def overview_plain(batch: Events) -> Overview:
    kinds = 0
    for record in batch.events:
        kinds |= 1 << EVENT_KIND[type(record.event)]
    return Overview(kinds, _tally(batch), _concerned(batch), _booked(batch))


def select_plain(batch: Events, wanted: Kinds) -> list[EventRecord]:
    return [one for one in batch.events if wanted.flags[EVENT_KIND[type(one.event)]]]


def _tally(batch: Events) -> Tally:
    accepted = trades = traded_qty = canceled = filled = 0
    rejected: Counter[int] = Counter()
    for _, _, event in batch.events:
        match event:
            case Trade(qty=qty, buy=buy, sell=sell):
                trades += 1
                traded_qty += qty
                filled += (buy.leaves_qty == 0) + (sell.leaves_qty == 0)
            case Accepted():
                accepted += 1
            case Canceled() | Expired():
                canceled += 1
            case Rejected(reason=reason):
                rejected[reason] += 1
            case _:
                pass
    return Tally(accepted, trades, traded_qty, canceled, filled, sorted(rejected.items()))


def _concerned(batch: Events) -> Concerned:
    members: dict[int, None] = {}
    accounts: dict[int, None] = {}
    trades: dict[int, tuple[int, int, int]] = {}
    for seq, _, event in batch.events:
        members.update(dict.fromkeys(members_of(event)))
        if type(event) is Trade:
            trades.setdefault(event.instrument_id, (seq, event.instrument_id, event.trade_id))
        elif isinstance(event, CashAdjusted | PositionAdjusted | VariationSettled):
            accounts[event.account_id] = None
    return Concerned(list(members), list(trades.values()), list(accounts))


def _booked(batch: Events) -> Booked | None:
    trades: dict[int, tuple[int, int, tuple[int, int], tuple[int, int]]] = {}
    moved: dict[tuple[int, int], list[int]] = {}
    paid: dict[tuple[int, str], int] = {}
    varied: Counter[tuple[int, str]] = Counter()
    first = count = 0
    for _, _, event in batch.events:
        match event:
            case Trade(trade_id=number, instrument_id=traded, price=price, qty=qty):
                buyer, seller = event.buy.account_id, event.sell.account_id
                first = first or number
                fits = event.buy.instrument_id == event.sell.instrument_id == traded
                if not number or number != first + len(trades) or not fits:
                    return None
                trades[number] = price, qty, (buyer, seller), (0, 0)
                for account, sign in ((buyer, 1), (seller, -1)):
                    sums = moved.setdefault((account, traded), [0, 0])
                    sums[0] += sign * qty
                    sums[1] -= sign * price * qty
            case TradeFees(trade_id=number, currency=currency):
                accounts = event.buy_account_id, event.sell_account_id
                fees = event.buy_fee, event.sell_fee
                if number not in trades or trades[number][2:] != (accounts, (0, 0)):
                    return None
                trades[number] = *trades[number][:2], accounts, fees
                for account, fee in zip(accounts, fees, strict=True):
                    paid[account, currency] = paid.get((account, currency), 0) - fee
            case VariationSettled():
                varied[event.account_id, event.currency] += event.amount
            case _:
                continue
        count += 1
    prints = b"".join(trade_fingerprint(*row).to_bytes(8, "little") for row in trades.values())
    return Booked(
        first,
        count,
        prints,
        [(*whose, qty, notional) for whose, (qty, notional) in sorted(moved.items())],
        [(*whose, amount) for whose, amount in sorted(paid.items())],
        [(*whose, amount) for whose, amount in sorted(varied.items())],
    )
