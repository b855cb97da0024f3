"""Divide the margin of perpetuals among pools, as far as a deficit depends on that.

Margin moves between a wallet and its isolated positions without an event. But a pool whose
liquidation waits is warned each hour and after such a move (R18.11), and a warning states its
equity. Positions and isolated pools go by their instrument's id, and the short of a hedge by the
negated id.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from exchange.ledger.claims import PerpetualPoolClaim
from exchange.model.enums import PositionSide
from exchange.model.money.perpetual import LeverageChanged, MarginMode, MarginMoved, MarginWarning
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import WarnedPool

Position = tuple[int, int]
"""A signed quantity, and its cost."""


def follow(books: ClearingBooks, event: LeverageChanged | MarginMoved | MarginWarning) -> None:
    """Apply an event that has the books' ids."""
    account, key = event.account_id, event.instrument_id
    instrument = books.market.instruments[key]
    if isinstance(event, LeverageChanged):
        books.general.isolated.drop((account, key))
        books.general.isolated.add((account, key), int(event.mode == MarginMode.ISOLATED))
    if not books.has_fences(instrument):
        return
    warned = dict(books.general.warned.get((account, instrument.currency), {}))
    match event:
        case LeverageChanged():
            for pool in (key, -key, 0):
                warned.pop(pool, None)
        case MarginMoved():
            to_wallet = -event.amount if event.isolated else event.amount
            slot = _slot(key, event.position_side)
            for pool, amount in (0, to_wallet), (slot, event.amount * event.isolated):
                if pool in warned:
                    warned[pool].money += amount
        case MarginWarning(is_isolated=0):
            held = _positions(books, account, instrument.currency)
            apart = {x: held[x] for x in held if (account, abs(x)) in books.general.isolated}
            gain = sum(_gain(books, x, held[x]) for x in held if x not in apart)
            warned[0] = WarnedPool(event.equity - gain, apart)
        case MarginWarning():
            books.general.isolated.put((account, key), 1)
            slot = _slot(key, event.position_side)
            own = _positions_in(books, account, key).get(slot, (0, 0))
            warned[slot] = WarnedPool(event.equity - _gain(books, key, own), {slot: own})
    _keep(books, (account, instrument.currency), warned)


def margin_pools(books: ClearingBooks) -> Iterator[PerpetualPoolClaim]:
    """The pools that have a deficit, and each account's others of a currency as one."""
    market, gains = books.market, Counter(dict.fromkeys(books.in_perpetuals, 0))
    for account, key in books.perpetual_costs:
        gain = _gain(books, key, _position(books, account, key))
        gains[account, market.instruments[key].currency] += gain
    for balance, gain in gains.items():
        apart = list(_deficits(books, balance).values())
        money = books.in_perpetuals.get(balance, 0) - sum(pool.money for pool in apart)
        yield from apart
        yield PerpetualPoolClaim(*balance, money, gain - sum(pool.gain for pool in apart))


def forget_sound_pools(books: ClearingBooks) -> None:
    """At the end of a day. They are warned again before the next can end with a deficit."""
    for balance, warned in list(books.general.warned.items()):
        _keep(books, balance, {key: warned[key] for key in _deficits(books, balance)})


def _keep(books: ClearingBooks, balance: tuple[int, str], warned: dict[int, WarnedPool]) -> None:
    if warned:
        books.general.warned.put(balance, warned)
    else:
        books.general.warned.drop(balance)


def _deficits(books: ClearingBooks, balance: tuple[int, str]) -> dict[int, PerpetualPoolClaim]:
    """Without the pools to or from which a trade may have moved margin since their warning."""
    found = {}
    warned = books.general.warned.get(balance, {})
    held = _positions(books, *balance) if warned else {}
    apart = {key: held[key] for key in held if (balance[0], abs(key)) in books.general.isolated}
    for key, pool in warned.items():
        if key and _is_rest_of(held.get(key, (0, 0)), pool.isolated[key]):
            found[key] = PerpetualPoolClaim(*balance, pool.money, _gain(books, key, held[key]))
        elif not key and apart == pool.isolated:
            gain = sum(_gain(books, x, held[x]) for x in held if x not in apart)
            found[key] = PerpetualPoolClaim(*balance, pool.money, gain)
    return {key: pool for key, pool in found.items() if pool.money + pool.gain < 0}


def _is_rest_of(now: Position, then: Position) -> bool:
    """Whether a position has only been reduced, which keeps its entry price."""
    (qty, cost), (former_qty, former_cost) = now, then
    is_smaller = 0 < qty * former_qty <= former_qty**2
    return is_smaller and abs(cost * former_qty - former_cost * qty) <= former_qty**2


def _positions(books: ClearingBooks, account: int, currency: str) -> dict[int, Position]:
    market = books.market
    held = (market.security(unit) for (_, unit), qty in books.totals([account]).items() if qty)
    keys = (one.instrument_id for one in held if one and one.currency == currency)
    hedged = (
        key
        for owner, key, _ in books.position_sides
        if owner == account and market.instruments[key].currency == currency
    )
    found = (
        _positions_in(books, account, key) for key in {*keys, *hedged} if key in market.perpetuals
    )
    return dict(sorted(row for some in found for row in some.items()))


def _slot(key: int, side: int) -> int:
    return -key if side == PositionSide.SHORT else key


def _positions_in(books: ClearingBooks, account: int, key: int) -> dict[int, Position]:
    sides = books.sides_of(account, key) or {0: _position(books, account, key)}
    return {_slot(key, side): held for side, held in sides.items()}


def _position(books: ClearingBooks, account: int, key: int) -> Position:
    return books.total(account, f"#{key}"), books.perpetual_costs.get((account, key), 0)


def _gain(books: ClearingBooks, key: int, position: Position) -> int:
    qty, cost = position
    return qty * books.market.unit_value(books.market.instruments[abs(key)]) - cost
