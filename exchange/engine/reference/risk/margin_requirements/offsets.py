"""R16.3: what hedges take off the margin of a risk group.

A risk group is an underlying with its options, or the futures of one product with theirs. Short
options are matched greedily: with the underlying, then with long options, then with each other.
For initial margin a risk counts as if all its open orders executed, and a hedge as if it were
reduced by all of its own.
"""

from __future__ import annotations

from bisect import bisect_right, insort
from collections import defaultdict
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from itertools import groupby

from exchange.engine.reference.risk.margin_requirements.portfolio_margin import portfolio_margin
from exchange.engine.reference.risk.margin_requirements.requirements import (
    Leg,
    Level,
    naked_price,
    outright,
    own_margin,
)
from exchange.engine.reference.risk.prices.marks import extra_price, intrinsic, quoted_mark, spot_of
from exchange.engine.reference.state import Listing, State
from exchange.model.money.risk import POSITION_MAX, AccountFlag, AccountLimits
from exchange.model.units import QTY_DECIMALS_MAX

LegOf = Callable[[Listing], Leg]


def group_of(listing: Listing) -> int:
    """The id of the instrument that names its risk group."""
    root = listing.underlying or listing
    return root.margin.spread_group_id or root.instrument.instrument_id


def grouped(legs: Iterable[Leg]) -> dict[int, list[Leg]]:
    """Legs by risk group."""
    groups = defaultdict(list)
    for leg in legs:
        groups[group_of(leg.listing)].append(leg)
    return groups


def weight_of(listing: Listing) -> int:
    """How much of the underlying one base unit stands for, in 1e-9 of a share; rounded up."""
    instrument, split = listing.instrument, listing.option_state
    weight: int = instrument.contract_multiplier * 10 ** (
        QTY_DECIMALS_MAX - instrument.qty_decimals
    )
    return -(-weight * split.split_num // split.split_den)


def weight_in(option: Listing, share: Listing) -> int:
    """The same for any share that an option delivers."""
    if share is option.underlying:
        return weight_of(option)
    return sum(qty for one, qty in option.extras if one is share) * weight_of(share)


def relief(
    state: State, limits: AccountLimits, legs: list[Leg], leg_of: LegOf, level: Level
) -> int:
    """By how much the margin of one group is less than that of its legs."""
    series = _series(legs, level)
    saved, used = 0, defaultdict[tuple[int, bool], int](int)
    for one, qty, held in _cover(series, leg_of, level, used):
        naked = naked_price(limits, one.leg.listing, level) * one.leg.listing.scale
        saved += qty * naked + held * _cover_credit(limits, one, level)
    series.sort(key=lambda one: one.contract)
    for _, alike in groupby(series, key=lambda one: one.contract):
        saved += _pair(limits, list(alike), level)
    root = state.listings[group_of(legs[0].listing)]
    saved += _calendar_saving(limits, root, legs, used, level)
    if limits.flags & AccountFlag.PORTFOLIO_MARGIN:
        whole = portfolio_margin(legs, root.margin.scan_bp, level)
        if whole is not None:
            saved = max(saved, sum(own_margin(limits, leg, level) for leg in legs) - whole)
    return saved


def uncovered_calls(legs: list[Leg], leg_of: LegOf) -> int:
    """What the underlying would cost that a cash account's short calls lack."""
    series = [one for one in _series(legs, Level.INITIAL) if one.leg.listing.is_call]
    _cover(series, leg_of, Level.INITIAL, defaultdict(int))
    return sum(
        one.short * max(spot_of(one.leg.listing) or 0, one.strike) * one.leg.listing.scale
        for one in series
    )


@dataclass
class _Series:
    """An option leg and its unmatched quantities. A lower `strike` is further in the money."""

    leg: Leg
    short: int
    long: int
    strike: int  # negated for a put
    unfilled: int  # of `short`: open sales. They have earned no premium, so none counts for them.

    @property
    def held(self) -> int:
        """The part of `short` that is a position."""
        return max(self.short - self.unfilled, 0)

    def match(self, qty: int) -> int:
        """Take a quantity off `short`, positions first; return how much of it is a position."""
        held = min(qty, self.held)
        self.short -= qty
        return held

    @property
    def contract(self) -> tuple[int, ...]:
        """Equal for options that can hedge each other one for one."""
        listing = self.leg.listing
        instrument, split = listing.instrument, listing.option_state
        sizes = (listing.scale, instrument.price_decimals, split.split_num, split.split_den)
        extras = (n for share, qty in listing.extras for n in (share.instrument.instrument_id, qty))
        return instrument.option.underlying_id, instrument.option.style, *sizes, *extras


def _bounded(qty: int) -> int:
    return max(min(qty, POSITION_MAX), 0)


def _series(legs: list[Leg], level: Level) -> list[_Series]:
    """The live option legs, latest expiry first, then furthest in the money."""
    found = []
    for leg in legs:
        listing, low = leg.listing, leg.range_at(level)[0]
        if listing.underlying and listing.is_active:
            strike = listing.instrument.option.strike_price * (1 if listing.is_call else -1)
            short = _bounded(-low)
            found.append(
                _Series(leg, short, _bounded(low), strike, short - _bounded(-leg.position))
            )
    return sorted(found, key=lambda one: (-one.leg.listing.instrument.expiry_ts_ns, one.strike))


def _cover(
    series: list[_Series], leg_of: LegOf, level: Level, used: dict[tuple[int, bool], int]
) -> list[tuple[_Series, int, int]]:
    """Cover calls with a long underlying and puts with a short one; `used` adds up the weights.

    A contract that delivers further shares needs all of them.
    """
    found = []
    for one in series:
        option = one.leg.listing
        if not one.short or not all(_can_cover(share, option) for share in option.delivered):
            continue
        qty = one.short
        for share in option.delivered:
            low, high = leg_of(share).range_at(level)
            spare = _bounded(low if option.is_call else -high) * weight_of(share)
            spare -= used[share.instrument.instrument_id, option.is_call]
            if share is not option.underlying:
                spare -= _needed_elsewhere(option, share, leg_of, level)
            qty = min(qty, max(spare, 0) // weight_in(option, share))
        for share in option.delivered:
            used[share.instrument.instrument_id, option.is_call] += qty * weight_in(option, share)
        found.append((one, qty, one.match(qty)))
    return found


def _needed_elsewhere(option: Listing, share: Listing, leg_of: LegOf, level: Level) -> int:
    """The weight of a further share that the short options of other risk groups have first."""
    return sum(
        _bounded(-leg_of(other).range_at(level)[0]) * weight_in(other, share)
        for other in share.options.values()
        if other.is_active and other.is_call == option.is_call
        if group_of(other) != group_of(option)
    )


def _can_cover(underlying: Listing, option: Listing) -> bool:
    instrument = underlying.instrument
    is_position = underlying.is_active and not instrument.base_asset
    return is_position and instrument.currency == option.instrument.currency


def _cover_credit(limits: AccountLimits, one: _Series, level: Level) -> int:
    """What a written option takes off its cover: time value, and value above the strike."""
    option = one.leg.listing
    spot, scale = spot_of(option) or 0, option.scale
    prices = [extra_price(option, share, qty, quoted_mark(share)) for share, qty in option.extras]
    prices.insert(0, max(spot - sum(prices), 0))

    def margin_at(whole: int) -> int:
        margin = 0
        for share, price in zip(option.delivered, prices, strict=True):
            size = weight_in(option, share) // weight_of(share)
            margin += outright(limits, share, level, price * whole // (spot or 1) * scale, size)
        return margin

    cover = margin_at(spot)
    credit = max(one.leg.mark - intrinsic(option, spot), 0) * scale
    if option.is_call:
        credit += cover - margin_at(min(spot, one.strike))
    return min(credit, cover)


def _pair(limits: AccountLimits, series: list[_Series], level: Level) -> int:
    calls = [one for one in series if one.strike > 0]
    puts = [one for one in series if one.strike < 0]
    whole = _as_one_spread(limits, series, level)
    saved = _spreads(limits, calls, level) + _spreads(limits, puts, level)
    saved += _straddles(limits, calls, puts, level)
    return max(saved, whole) * series[0].leg.listing.scale


def _as_one_spread(limits: AccountLimits, series: list[_Series], level: Level) -> int:
    """If a long outlives every short, all legs need only their greatest loss together.

    This serves butterflies and condors. The premium of a sale that is still open does not count.
    """
    spare = {True: 0, False: 0}
    for _, alike in groupby(series, key=lambda one: one.leg.listing.instrument.expiry_ts_ns):
        for one in alike:
            spare[one.strike > 0] += one.long - one.short
        if min(spare.values()) < 0:
            return 0
    puts = [one for one in series if one.strike < 0]
    price, slope = 0, -spare[False]
    payoff = sum((one.short - one.long) * one.strike for one in puts)
    worst = min(payoff, 0)
    for one in sorted(series, key=lambda one: abs(one.strike)):
        payoff += slope * (abs(one.strike) - price)
        price, slope, worst = abs(one.strike), slope + one.long - one.short, min(worst, payoff)
    apart = longs = credit = 0
    for one in series:
        apart += one.short * naked_price(limits, one.leg.listing, level)
        longs += one.long * one.leg.mark
        credit += one.held * one.leg.mark
    return apart + longs - max(longs - credit - worst, 0)


def _spreads(limits: AccountLimits, series: list[_Series], level: Level) -> int:
    """Match each short with the nearest long that expires no earlier, preferring no width."""
    saved, longs, pool = 0, [one for one in series if one.long], list[_Series]()
    for short in (one for one in series if one.short):
        option = short.leg.listing
        while (
            longs and longs[0].leg.listing.instrument.expiry_ts_ns >= option.instrument.expiry_ts_ns
        ):
            insort(pool, longs.pop(0), key=lambda one: one.strike)
        while short.short and pool:
            at = max(bisect_right(pool, short.strike, key=lambda one: one.strike) - 1, 0)
            long = pool[at]
            width = max(long.strike - short.strike, 0)
            naked = naked_price(limits, option, level)
            saving = naked - max(width - short.leg.mark, -long.leg.mark)
            if saving <= 0:
                break
            qty = min(short.short, long.long)
            held = short.match(qty)
            saved += held * saving + (qty - held) * min(saving, naked)
            long.long -= qty
            if not long.long:
                del pool[at]
    return saved


def _straddles(
    limits: AccountLimits, calls: list[_Series], puts: list[_Series], level: Level
) -> int:
    """Of a short call and a short put, the one that needs less with its premium needs only that."""
    saved, left = 0, [one for one in puts if one.short]
    for call in calls:
        while call.short and left:
            pair = (call, left[0])
            naked = [naked_price(limits, one.leg.listing, level) for one in pair]
            _, saving = min((n + one.leg.mark, n) for n, one in zip(naked, pair, strict=True))
            saving = min([saving, *(n for n, one in zip(naked, pair, strict=True) if one.unfilled)])
            qty = min(one.short for one in pair)
            saved += qty * saving
            for one in pair:
                one.short -= qty
            if not left[0].short:
                del left[0]
    return saved


def _calendar_saving(
    limits: AccountLimits,
    root: Listing,
    legs: list[Leg],
    used: dict[tuple[int, bool], int],
    level: Level,
) -> int:
    """Futures of one product: the worse of all buys and all sells executing, with spreads."""
    charge = (root.margin.spread_initial_amount, root.margin.spread_maintenance_amount)[level]
    if not charge:
        return 0
    whole, lows, highs = 0, [], []
    for leg in legs:
        listing, number = leg.listing, leg.listing.instrument.instrument_id
        weight = weight_of(listing)
        if not (listing.is_future and listing.is_active and leg.mark) or not _is_alike(
            listing, root
        ):
            continue
        covering = -(-used[number, True] // weight) + (-used[number, False] // weight)
        low, high = (
            max(min(n - covering, POSITION_MAX), -POSITION_MAX) for n in leg.range_at(level)
        )
        unit = outright(limits, listing, level, leg.at_mark(1), 1)
        whole += unit * max(-low, high)
        lows.append((low, unit))
        highs.append((high, unit))
    charge = -(-charge // 10**root.instrument.qty_decimals)
    return whole - max(_with_spreads(lows, charge), _with_spreads(highs, charge))


def _is_alike(listing: Listing, root: Listing) -> bool:
    one, other = listing.instrument, root.instrument
    size = (one.contract_multiplier, one.qty_decimals)
    return size == (other.contract_multiplier, other.qty_decimals)


def _with_spreads(positions: list[tuple[int, int]], charge: int) -> int:
    """A spread needs the difference of its legs plus the charge, at most the larger leg."""
    margin = sum(abs(qty) * unit for qty, unit in positions)
    shorts = [[-qty, unit] for qty, unit in positions if qty < 0]
    for position, unit in positions:
        left = position
        while left > 0 and shorts:
            qty, smaller = min(left, shorts[0][0]), min(unit, shorts[0][1])
            margin -= qty * (2 * smaller - min(charge, smaller))
            left, shorts[0][0] = left - qty, shorts[0][0] - qty
            if not shorts[0][0]:
                del shorts[0]
    return margin
