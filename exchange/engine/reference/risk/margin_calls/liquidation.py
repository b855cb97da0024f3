"""R16.9: restore an account's margin, plus a buffer, by closing as little as will do.

First go the positions that can be closed alone, the largest margin first, and assets that repay a
debt. Hedged positions go last, all their legs in proportion. No step raises the worst-case loss.
Further shares that cover short options (R14.5) are legs of those options' group.
"""

from __future__ import annotations

from collections import defaultdict
from functools import partial
from math import gcd

from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.market_cost import market_cost
from exchange.engine.reference.orders.removal import cancel_all
from exchange.engine.reference.orders.unfunded import fit_to_position
from exchange.engine.reference.risk.account_value.collateral import collateral
from exchange.engine.reference.risk.account_value.valuation import held_qty, leg_of, supposing
from exchange.engine.reference.risk.margin_calls.forced_orders import (
    conversions,
    force,
    forced_qty,
    is_called,
)
from exchange.engine.reference.risk.margin_calls.hedges import Payoff
from exchange.engine.reference.risk.margin_requirements.offsets import group_of
from exchange.engine.reference.risk.margin_requirements.requirements import Level, margin_of, share
from exchange.engine.reference.risk.order_checks.price_protection import reach_of_forced
from exchange.engine.reference.risk.prices.asset_rates import rate_of, to_root
from exchange.engine.reference.risk.prices.marks import quoted_mark
from exchange.engine.reference.risk.risk_books import Call
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import CancelReason, Phase, Side
from exchange.model.money.margin import LiquidationOrdered
from exchange.model.money.risk import BASIS_POINTS, POSITION_MAX

BUFFER_BP = 1_000
"""By how much equity should exceed the maintenance margin afterwards."""
PASSES = 2
"""The second one makes up for what the first lost against the marks."""
_REASON = CancelReason.FORCED_LIQUIDATION


def restore_margin(state: State, out: Emitter, call: Call) -> None:
    """Cancel the orders that do not reduce, then close positions while margin is short."""
    orders = [
        order
        for order in state.open_orders.select(account_id=call.account_id)
        if is_called(state, call, state.listings[order.instrument_id]) and not order.is_suspended
    ]
    opening = [
        order
        for order in orders
        for held in [held_qty(state, call.account_id, state.listings[order.instrument_id])]
        if (held >= 0 if order.side == Side.BUY else held <= 0)
    ]
    cancel_all(state, out, opening, _REASON)
    fit_to_position(state, out, orders, _REASON)
    liquidation = _Liquidation(state, out, call)
    for _ in range(PASSES):
        liquidation.run()


def _part(whole: int, gap: int, saving: int) -> int:
    """How many of `whole` equal parts, which together save `saving`, close the gap."""
    return whole if gap >= saving else -(-whole * gap // saving)


def _in_lots(listing: Listing, qty: int) -> int:
    return -(-qty // listing.instrument.lot_size) * listing.instrument.lot_size


def _step(listing: Listing, held: int, parts: int) -> int:
    lot = listing.instrument.lot_size
    return abs(held) // lot // parts * lot * (1 if held > 0 else -1)


class _Liquidation:
    def __init__(self, state: State, out: Emitter, call: Call) -> None:
        self._state, self._out, self._call = state, out, call
        self._account_id, self._limits = call.account_id, state.risk.account_limits[call.account_id]
        self._exhausted: set[int] = set()
        self._payoffs: dict[int, Payoff] = {}

    def run(self) -> None:
        if not self._is_deficient():
            return
        listings = self._holdings()
        self._payoffs = self._payoffs_of(listings)
        for listing in listings:
            if (
                not listing.instrument.base_asset
                and self._is_open(listing)
                and self._is_deficient()
            ):
                self._close_alone(listing, listings)
        for pair, qty in conversions(self._state, self._call):
            if self._is_open(pair) and self._is_deficient():
                self._convert(pair, qty)
        groups = defaultdict(list)
        for listing in listings:
            groups[group_of(listing)].append(listing)
        for group in groups.values():
            further = {one.instrument.instrument_id: one for x in group for one, _ in x.extras}
            cover = [(x, self._cover(x, group)) for _, x in sorted(further.items())]
            if cover and self._is_deficient():
                self._close_together([(x, self._held(x)) for x in group] + cover)
            if self._is_deficient():  # also if the further shares have no market
                self._close_together([(x, self._held(x)) for x in group])

    def _figures(self) -> tuple[int, int, int]:
        """Equity, maintenance margin, and the equity to aim for."""
        whole = collateral(self._state, self._account_id, self._call.currency)
        required = whole.maintenance(self._limits)
        return whole.equity, required, required + share(required, BUFFER_BP)

    def _is_deficient(self) -> bool:
        equity, required, _ = self._figures()
        return required > 0 and equity < required

    def _gap(self) -> int:
        equity, _, target = self._figures()
        return target - equity

    def _saving(self, closed: list[tuple[Listing, int]]) -> int:
        """By how much closing these signed quantities at their marks narrows the gap."""
        trades = [(listing, -qty, quoted_mark(listing)) for listing, qty in closed]
        gap = self._gap()
        with supposing(self._state, self._account_id, trades):
            return gap - self._gap()

    def _held(self, listing: Listing) -> int:
        """The position, less what covers options as a further share."""
        held = held_qty(self._state, self._account_id, listing)
        held -= self._cover(listing, listing.extra_of)
        return max(min(held, POSITION_MAX), -POSITION_MAX)

    def _cover(self, further: Listing, options: list[Listing]) -> int:
        """The signed part of a position that these options need as a further share."""
        position = partial(self._state.position, self._account_id)
        held = position(further.instrument.instrument_id)
        needed = sum(
            min(max(-position(x.instrument.instrument_id), 0), POSITION_MAX) * qty
            for x in options
            for one, qty in x.extras
            if one is further and x.is_active and x.is_call == (held > 0)
        )
        return min(needed, abs(held), POSITION_MAX) * (1 if held > 0 else -1)

    def _is_open(self, listing: Listing) -> bool:
        is_exhausted = listing.instrument.instrument_id in self._exhausted
        is_regular = listing.phase == Phase.CONTINUOUS and not listing.hours.extended_from
        return is_regular and not is_exhausted

    def _holdings(self) -> list[Listing]:
        """The positions by falling margin, and the spot pairs on which it holds options."""
        state = self._state
        held = [state.listings[n] for n in state.positions.get(self._account_id, {})]
        found = {x.instrument.instrument_id: x for x in held if is_called(state, self._call, x)}
        for pair in [x.underlying for x in found.values()]:
            if pair and pair.instrument.base_asset:
                found[pair.instrument.instrument_id] = pair
        return sorted(
            found.values(), key=lambda x: (-self._margin_of(x), x.instrument.instrument_id)
        )

    def _margin_of(self, listing: Listing) -> int:
        leg = leg_of(self._state, self._account_id, listing)
        return margin_of(self._limits, leg, Level.MAINTENANCE)

    def _payoffs_of(self, listings: list[Listing]) -> dict[int, Payoff]:
        """By instrument, where options are involved."""
        legs = defaultdict(list)
        for listing in listings:
            legs[(listing.underlying or listing).instrument.instrument_id].append(listing)
        found: dict[int, Payoff] = {}
        for number, members in legs.items():
            underlying = self._state.listings[number]
            if len(members) > 1 and quoted_mark(underlying):
                payoff = Payoff(underlying, [(x, self._held(x)) for x in members])
                found |= {x.instrument.instrument_id: payoff for x in members}
        return found

    def _closable(self, listing: Listing, position: int) -> int:
        payoff = self._payoffs.get(listing.instrument.instrument_id)
        return forced_qty(listing, payoff.closable(listing, position) if payoff else position)

    def _close_alone(self, listing: Listing, listings: list[Listing]) -> None:
        position = self._held(listing)
        sign = 1 if position > 0 else -1
        if listing.is_future:  # only what the product's other contracts do not offset
            months = (x for x in listings if x.is_future and group_of(x) == group_of(listing))
            position = sign * min(abs(position), max(sign * sum(map(self._held, months)), 0))
        qty = self._closable(listing, position) if position else 0
        saving = self._saving([(listing, sign * qty)]) if qty else 0
        if not quoted_mark(listing):
            self._close(listing, sign * qty)
        elif saving > 0:
            self._close(listing, sign * _in_lots(listing, _part(qty, self._gap(), saving)))

    def _convert(self, pair: Listing, position: int) -> None:
        """What a conversion saves shows only after the next one, so size it by its value."""
        qty, instrument = (
            self._closable(pair, max(min(position, POSITION_MAX), -POSITION_MAX)),
            pair.instrument,
        )
        value = to_root(
            qty * quoted_mark(pair) * pair.scale, rate_of(self._state, instrument.currency)
        )
        bp = self._limits.margins_bp()[1] + (instrument.haircut_bp if position > 0 else 0)
        qty = _in_lots(pair, _part(qty, self._gap(), value * bp // BASIS_POINTS))
        self._close(pair, qty if position > 0 else -qty)

    def _close_together(self, positions: list[tuple[Listing, int]]) -> None:
        """Close the same part of every leg, as far as the books allow; the risks go first."""
        legs = [(x, qty) for x, qty in positions if abs(qty) >= x.instrument.lot_size]
        if len(legs) <= 1 or not all(self._is_open(x) for x, _ in legs):
            return
        whole = gcd(*(abs(qty) // x.instrument.lot_size for x, qty in legs))
        steps = [(x, _step(x, qty, whole)) for x, qty in legs]
        saving = self._saving([(x, step * whole) for x, step in steps])
        if saving <= 0:
            return
        count = _part(whole, self._gap(), saving)
        for listing, step in steps:
            side = Side.SELL.value if step > 0 else Side.BUY.value
            wanted = forced_qty(listing, step * count)
            cap = reach_of_forced(listing, side)
            count = min(count, market_cost(listing, side, cap, wanted).qty // abs(step))
        steps.sort(
            key=lambda one: (not one[0].underlying) + 2 * bool(one[0].underlying and one[1] > 0)
        )
        for listing, step in steps:
            count = self._close(listing, step * count, is_strategy=True) // abs(step)

    def _close(self, listing: Listing, position: int, *, is_strategy: bool = False) -> int:
        """Close a signed quantity; returns how much of it traded."""
        state, out, number = self._state, self._out, listing.instrument.instrument_id
        qty, sign = forced_qty(listing, position), 1 if position > 0 else -1
        if not qty or listing.phase != Phase.CONTINUOUS:
            return 0
        orders = state.open_orders.select(account_id=self._account_id, instrument_id=number)
        met = [x for x in orders if (x.side == Side.BUY) == (sign > 0) and not x.is_suspended]
        cancel_all(state, out, met, _REASON)
        head = (self._account_id, number, state.last_order_id + 1, -sign * qty)
        out.emit(LiquidationOrdered(*head, *self._figures(), int(is_strategy), self._call.currency))
        closed = force(state, out, self._account_id, listing, sign * qty)
        if closed < qty:
            self._exhausted.add(number)
        if payoff := self._payoffs.get(number):
            payoff.add(listing, -sign * closed)
        fit_to_position(state, out, orders, _REASON)
        return closed
