"""Keep a corporate action from overdrawing a cash account that has written covered calls.

What the action takes out of a call, its writer pays to the holders. The writer has received that
value for its cover, but as cash that comes on the pay date, as rights, or as shares that the call
no longer delivers. So what it cannot pay now, it pays on the pay date, or else in those securities.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from fractions import Fraction
from itertools import product
from typing import NamedTuple

from exchange.model.enums import InstrumentStatus, OptionType
from exchange.model.market.instrument import Instrument
from exchange.services.clearing.assets import amounts_owed, exercises, options, other_shard
from exchange.services.clearing.books import fenced, valuation_price
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import CorporateActionRecord, Leg

_DEFERRAL = "deferral"


class CoveredCallParties(NamedTuple):
    """The call options on a share before a corporate action, with holders and covered writers.

    It has the cash of each of them.
    """

    share: Instrument
    calls: list[int]
    holders: dict[int, int]
    writers: dict[int, int]
    last_effect: int


def note(books: ClearingBooks, share: Instrument) -> CoveredCallParties:
    """Call it before the action changes any balance."""
    written = options.written_on(books, share) if books.has_fences(share) else []
    calls = [one for one in written if one.option.option_type == OptionType.CALL]
    writers = {key for call in calls for key in exercises.cash_writers(books, call)}
    held = (books.holders(call).items() for call in calls if writers)
    holders = {key for positions in held for key, qty in positions if qty > 0}
    held_cash, written_cash = (
        {key: books.total(key, share.currency) for key in sorted(x)} for x in (holders, writers)
    )
    return CoveredCallParties(
        share,
        [call.instrument_id for call in calls],
        held_cash,
        written_cash,
        books.head.last_effect,
    )


def defer(
    books: ClearingBooks,
    before: CoveredCallParties,
    action: CorporateActionRecord,
    coming: Mapping[int, Fraction],
) -> None:
    """Put off to the pay date what writers lack, up to the cash that is `coming` to each then."""
    currency, lacking = before.share.currency, _lacking(books, before)
    received = _received(books, before) if lacking else {}
    deferred = Counter[int]()
    for writer, holder in product(lacking, received):
        most = min(lacking[writer], books.rounded(currency, coming.get(writer, 0)))
        if (amount := min(most + deferred[writer], received[holder] - deferred[holder])) > 0:
            deferred.update({writer: -amount, holder: amount})
    if deferred:
        books.actions.put(action.id, action).deferred = dict(deferred)
        legs = [Leg(key, currency, -amount) for key, amount in sorted(deferred.items())]
        books.post(_DEFERRAL, _name(action), legs)
        declare_deferred(books, action)


def declare_deferred(books: ClearingBooks, action: CorporateActionRecord) -> None:
    """Have the engine count it, so that a writer cannot spend it."""
    share = books.market.instruments[action.instrument]
    amounts_owed.declare_exact(books, _name(action), share, action.deferred)


def pay_deferred(books: ClearingBooks, action: CorporateActionRecord) -> None:
    """Call it once the action's cash is paid."""
    if action.deferred:
        amounts_owed.pay_declared(books, _name(action), _DEFERRAL)
        books.actions.put(action.id, action).deferred = {}


def pay_in_kind(
    books: ClearingBooks, before: CoveredCallParties, action: CorporateActionRecord | None = None
) -> None:
    """Have writers that still lack cash sell to the holders what no call needs as cover.

    A split by hand has no `action`.
    """
    share, market = before.share, books.market
    deferred, new = (action.deferred, action.acquirer) if action else ({}, 0)
    for key in filter(None, (new, share.instrument_id)):
        security, lacking = market.instruments[key], _lacking(books, before, deferred)
        price = valuation_price.price_of(books, security) if lacking else 0
        if not price or security.status != InstrumentStatus.ACTIVE:
            continue
        due = _received(books, before)
        cash = {x: max(exercises.free_cash(books, x, share), due[x]) for x in due}
        cash |= {writer: -amount for writer, amount in lacking.items()}
        offers = [
            exercises.WriterShares(
                x, security, price, exercises.free_shares(books, x, share, security)
            )
            for x in lacking
        ]
        legs = exercises.sales_to_holders(books, offers, cash, due)
        # New securities are not halted, so a writer could sell them if their delivery came first.
        last_kept = before.last_effect if key == new else books.head.last_effect
        with (
            fenced.in_sequence(books, share.instrument_id, key, *before.calls),
            fenced.ahead_of(books, last_kept),
        ):
            label = "payment in shares", f"calls on {share.symbol}"
            other_shard.deliver(books, label, legs, security, at_cost=True)


def _name(action: CorporateActionRecord) -> str:
    return f"calls of action {action.id}"


def _lacking(
    books: ClearingBooks, before: CoveredCallParties, deferred: Mapping[int, int] | None = None
) -> dict[int, int]:
    """The part of each writer's payment that its free cash did not cover."""
    share, found = before.share, {}
    for writer, cash in before.writers.items():
        if (paid := cash - books.total(writer, share.currency)) > 0:
            free = exercises.free_cash(books, writer, share) - (deferred or {}).get(writer, 0)
            found[writer] = min(paid, -free)
    return {writer: amount for writer, amount in found.items() if amount > 0}


def _received(books: ClearingBooks, before: CoveredCallParties) -> dict[int, int]:
    currency = before.share.currency
    changes = {key: books.total(key, currency) - cash for key, cash in before.holders.items()}
    return {holder: amount for holder, amount in changes.items() if amount > 0}
