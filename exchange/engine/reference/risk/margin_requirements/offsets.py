"""Margin offsets (R16.3): what covered options, spreads and straddles save in a risk group.

A risk group is an underlying with its options, or the futures of one product with their options.
Short options are matched greedily: first with the underlying, then with long options, and then with
each other. For initial margin, a risk counts as if all its open orders had executed, and a hedge as
if all the orders that reduce it had.

A *weight* is an amount of the underlying in 1e-9 of a share, so that contract sizes compare.
"""

from __future__ import annotations

from bisect import bisect_right, insort
from collections import defaultdict
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from itertools import groupby

from exchange.engine.reference.risk.margin_requirements.portfolio_margin import portfolio_margin
from exchange.engine.reference.risk.margin_requirements.position_margin import (
    MarginLeg,
    MarginLevel,
    naked_option_margin,
    outright_margin,
    own_margin,
)
from exchange.engine.reference.risk.prices.marks import (
    extra_price,
    intrinsic_value,
    spot_of,
    valuation_price,
)
from exchange.engine.reference.state import Listing, State
from exchange.model.money.risk import POSITION_MAX, AccountFlag, AccountLimits
from exchange.model.units import QTY_DECIMALS_MAX

LegOf = Callable[[Listing], MarginLeg]
"""Looks up an account's position and open orders in an instrument."""

_CoverUsed = dict[tuple[int, bool], int]
"""The weight of each instrument that already covers options, by id and whether they are calls."""


def risk_group_of(listing: Listing) -> int:
    """The id of the underlying or spread group root that names an instrument's risk group."""
    root = listing.underlying or listing
    return root.margin.spread_group_id or root.instrument.instrument_id


def legs_by_risk_group(legs: Iterable[MarginLeg]) -> dict[int, list[MarginLeg]]:
    groups = defaultdict(list)
    for leg in legs:
        groups[risk_group_of(leg.listing)].append(leg)
    return groups


def underlying_weight(listing: Listing) -> int:
    """How much of the underlying one base unit stands for, in 1e-9 of a share, rounded up."""
    instrument = listing.instrument
    split = listing.option_state
    unit_weight: int = 10 ** (QTY_DECIMALS_MAX - instrument.qty_decimals)
    weight = instrument.contract_multiplier * unit_weight
    return -(-weight * split.split_num // split.split_den)


def delivery_weight(option: Listing, share: Listing) -> int:
    """How much of a share one base unit of an option delivers, in 1e-9 of a share."""
    if share is option.underlying:
        return underlying_weight(option)
    return sum(qty for extra, qty in option.extras if extra is share) * underlying_weight(share)


def margin_offset(
    state: State, limits: AccountLimits, legs: list[MarginLeg], leg_of: LegOf, level: MarginLevel
) -> int:
    """By how much the margin of one risk group is less than the sum over its legs."""
    all_series = _option_series(legs, level)
    cover_used: _CoverUsed = defaultdict(int)
    saving = 0
    for cover in _match_cover(all_series, leg_of, level, cover_used):
        option = cover.series.leg.listing
        saving += cover.qty * naked_option_margin(limits, option, level) * option.scale
        saving += cover.position_qty * _cover_credit(limits, cover.series, level)
    all_series.sort(key=lambda series: series.contract)
    for _, same_contract in groupby(all_series, key=lambda series: series.contract):
        saving += _pairing_saving(limits, list(same_contract), level)
    root = state.listings[risk_group_of(legs[0].listing)]
    saving += _calendar_saving(limits, root, legs, cover_used, level)
    if limits.flags & AccountFlag.PORTFOLIO_MARGIN:
        group_margin = portfolio_margin(legs, root.margin.scan_bp, level)
        if group_margin is not None:
            separate_margin = sum(own_margin(limits, leg, level) for leg in legs)
            saving = max(saving, separate_margin - group_margin)
    return saving


def uncovered_call_value(legs: list[MarginLeg], leg_of: LegOf) -> int:
    """The cost of the cover that a cash account's short calls lack, at least at their strikes."""
    calls = [
        series for series in _option_series(legs, MarginLevel.INITIAL) if series.leg.listing.is_call
    ]
    _match_cover(calls, leg_of, MarginLevel.INITIAL, defaultdict(int))
    return sum(
        call.short_qty * max(spot_of(call.leg.listing) or 0, call.strike) * call.leg.listing.scale
        for call in calls
    )


@dataclass
class _OptionSeries:
    """An account's leg in one option series, with the quantities that no offset has matched yet.

    Attributes:
        strike: negated for a put, so that a lower value is always further in the money.
        unfilled_qty: the part of `short_qty` that is open sales. They have earned no premium yet,
            so none is credited for them.
    """

    leg: MarginLeg
    short_qty: int
    long_qty: int
    strike: int
    unfilled_qty: int

    @property
    def position_qty(self) -> int:
        """The part of `short_qty` that is a position."""
        return max(self.short_qty - self.unfilled_qty, 0)

    def match(self, qty: int) -> int:
        """Take a quantity off `short_qty`, positions first. Return the part that is a position."""
        position_qty = min(qty, self.position_qty)
        self.short_qty -= qty
        return position_qty

    @property
    def contract(self) -> tuple[int, ...]:
        """A key that is equal for options that can hedge each other one for one."""
        listing = self.leg.listing
        instrument = listing.instrument
        key = [
            instrument.option.underlying_id,
            instrument.option.style,
            listing.scale,
            instrument.price_decimals,
            listing.option_state.split_num,
            listing.option_state.split_den,
        ]
        for share, qty in listing.extras:
            key += (share.instrument.instrument_id, qty)
        return tuple(key)


@dataclass
class _CoveredShort:
    """The quantity of a short option that a position in its underlying covers.

    Attributes:
        position_qty: the part of `qty` that is a position rather than open sales.
    """

    series: _OptionSeries
    qty: int
    position_qty: int


def _positive_part(qty: int) -> int:
    return max(min(qty, POSITION_MAX), 0)


def _option_series(legs: list[MarginLeg], level: MarginLevel) -> list[_OptionSeries]:
    """The legs in active options, latest expiry first, and then furthest in the money."""
    all_series = []
    for leg in legs:
        listing = leg.listing
        if not (listing.underlying and listing.is_active):
            continue
        lowest_position, _ = leg.range_at(level)
        strike = listing.instrument.option.strike_price
        signed_strike = strike if listing.is_call else -strike
        short_qty = _positive_part(-lowest_position)
        long_qty = _positive_part(lowest_position)
        unfilled_qty = short_qty - _positive_part(-leg.position)
        all_series.append(_OptionSeries(leg, short_qty, long_qty, signed_strike, unfilled_qty))
    all_series.sort(key=lambda series: (-series.leg.listing.instrument.expiry_ts_ns, series.strike))
    return all_series


def _match_cover(
    all_series: list[_OptionSeries], leg_of: LegOf, level: MarginLevel, cover_used: _CoverUsed
) -> list[_CoveredShort]:
    """Cover short calls with a long underlying, and short puts with a short one.

    A contract that delivers further shares needs all of them. The covered quantities are taken off
    the series, and their weights are added to `cover_used`.
    """
    covered = []
    for series in all_series:
        option = series.leg.listing
        if not series.short_qty or not all(_can_cover(share, option) for share in option.delivered):
            continue
        qty = series.short_qty
        for share in option.delivered:
            low, high = leg_of(share).range_at(level)
            spare_weight = _positive_part(low if option.is_call else -high) * underlying_weight(
                share
            )
            spare_weight -= cover_used[share.instrument.instrument_id, option.is_call]
            if share is not option.underlying:
                spare_weight -= _needed_elsewhere(option, share, leg_of, level)
            qty = min(qty, max(spare_weight, 0) // delivery_weight(option, share))
        for share in option.delivered:
            weight = qty * delivery_weight(option, share)
            cover_used[share.instrument.instrument_id, option.is_call] += weight
        position_qty = series.match(qty)
        covered.append(_CoveredShort(series, qty, position_qty))
    return covered


def _needed_elsewhere(option: Listing, share: Listing, leg_of: LegOf, level: MarginLevel) -> int:
    """The weight of a further share that goes first to the short options of other risk groups."""
    weight = 0
    for other in share.options.values():
        is_same_type = other.is_active and other.is_call == option.is_call
        if is_same_type and risk_group_of(other) != risk_group_of(option):
            lowest_position, _ = leg_of(other).range_at(level)
            weight += _positive_part(-lowest_position) * delivery_weight(other, share)
    return weight


def _can_cover(underlying: Listing, option: Listing) -> bool:
    """Whether an instrument can cover an option. The coins of a spot pair cannot (R16.3)."""
    instrument = underlying.instrument
    is_position = underlying.is_active and not instrument.base_asset
    return is_position and instrument.currency == option.instrument.currency


def _cover_credit(limits: AccountLimits, series: _OptionSeries, level: MarginLevel) -> int:
    """What one written option takes off the margin of its cover.

    That is its time value, and for a call the margin on the cover's value above the strike.
    """
    option = series.leg.listing
    spot = spot_of(option) or 0
    scale = option.scale
    # Split the spot among the delivered shares. The underlying is first, and gets the remainder.
    prices = [
        extra_price(option, share, qty, valuation_price(share)) for share, qty in option.extras
    ]
    prices.insert(0, max(spot - sum(prices), 0))

    def cover_margin_at(total_price: int) -> int:
        margin = 0
        for share, price in zip(option.delivered, prices, strict=True):
            qty = delivery_weight(option, share) // underlying_weight(share)
            value = price * total_price // (spot or 1) * scale
            margin += outright_margin(limits, share, level, value, qty)
        return margin

    cover_margin = cover_margin_at(spot)
    credit = max(series.leg.mark - intrinsic_value(option, spot), 0) * scale
    if option.is_call:
        credit += cover_margin - cover_margin_at(min(spot, series.strike))
    return min(credit, cover_margin)


def _pairing_saving(
    limits: AccountLimits, all_series: list[_OptionSeries], level: MarginLevel
) -> int:
    """What options of one contract save, in pairs or as one spread, whichever is more."""
    calls = [series for series in all_series if series.strike > 0]
    puts = [series for series in all_series if series.strike < 0]
    as_one_spread = _one_spread_saving(limits, all_series, level)  # before pairs use up quantities
    in_pairs = _spread_saving(limits, calls, level)
    in_pairs += _spread_saving(limits, puts, level)
    in_pairs += _straddle_saving(limits, calls, puts, level)
    return max(in_pairs, as_one_spread) * all_series[0].leg.listing.scale


def _one_spread_saving(
    limits: AccountLimits, all_series: list[_OptionSeries], level: MarginLevel
) -> int:
    """What the legs save if together they need only their greatest loss, as a butterfly or condor.

    That requires a long of the same type, which expires no earlier, for every short. The premium of
    a sale that is still open does not count.
    """
    spare_calls = spare_puts = 0
    by_expiry = groupby(all_series, key=lambda series: series.leg.listing.instrument.expiry_ts_ns)
    for _, same_expiry in by_expiry:
        for series in same_expiry:
            if series.strike > 0:
                spare_calls += series.long_qty - series.short_qty
            else:
                spare_puts += series.long_qty - series.short_qty
        if min(spare_calls, spare_puts) < 0:
            return 0
    # The payoff at expiry is linear between strikes. Follow it upwards from a price of zero.
    puts = [series for series in all_series if series.strike < 0]
    price = 0
    slope = -spare_puts
    payoff = sum((put.short_qty - put.long_qty) * put.strike for put in puts)
    worst_payoff = min(payoff, 0)
    for series in sorted(all_series, key=lambda series: abs(series.strike)):
        strike = abs(series.strike)
        payoff += slope * (strike - price)
        worst_payoff = min(worst_payoff, payoff)
        price = strike
        slope += series.long_qty - series.short_qty
    naked_margin = long_value = premium = 0
    for series in all_series:
        naked_margin += series.short_qty * naked_option_margin(limits, series.leg.listing, level)
        long_value += series.long_qty * series.leg.mark
        premium += series.position_qty * series.leg.mark
    greatest_loss = max(long_value - premium - worst_payoff, 0)
    return naked_margin + long_value - greatest_loss


def _spread_saving(
    limits: AccountLimits, all_series: list[_OptionSeries], level: MarginLevel
) -> int:
    """What spreads save among options of one type.

    Each short is matched with a long that expires no earlier. It takes the nearest strike that is
    at least as far in the money, and otherwise the nearest strike.
    """
    saving = 0
    longs = [series for series in all_series if series.long_qty]
    eligible: list[_OptionSeries] = []  # the longs that expire late enough, sorted by strike
    for short in (series for series in all_series if series.short_qty):
        option = short.leg.listing
        expiry_ns = option.instrument.expiry_ts_ns
        while longs and longs[0].leg.listing.instrument.expiry_ts_ns >= expiry_ns:
            insort(eligible, longs.pop(0), key=lambda series: series.strike)
        while short.short_qty and eligible:
            index = max(bisect_right(eligible, short.strike, key=lambda long: long.strike) - 1, 0)
            long = eligible[index]
            width = max(long.strike - short.strike, 0)
            naked_margin = naked_option_margin(limits, option, level)
            unit_saving = naked_margin - max(width - short.leg.mark, -long.leg.mark)
            if unit_saving <= 0:
                break
            qty = min(short.short_qty, long.long_qty)
            position_qty = short.match(qty)
            saving += position_qty * unit_saving
            saving += (qty - position_qty) * min(unit_saving, naked_margin)
            long.long_qty -= qty
            if not long.long_qty:
                del eligible[index]
    return saving


def _straddle_saving(
    limits: AccountLimits, calls: list[_OptionSeries], puts: list[_OptionSeries], level: MarginLevel
) -> int:
    """What short straddles and strangles save.

    Of a short call and a short put, the one whose margin plus premium is less needs no margin.
    """
    saving = 0
    short_puts = [put for put in puts if put.short_qty]
    for call in calls:
        while call.short_qty and short_puts:
            put = short_puts[0]
            call_margin = naked_option_margin(limits, call.leg.listing, level)
            put_margin = naked_option_margin(limits, put.leg.listing, level)
            _, unit_saving = min(
                (call_margin + call.leg.mark, call_margin), (put_margin + put.leg.mark, put_margin)
            )
            # An open sale may not execute, so the pair saves no more than that sale's margin.
            if call.unfilled_qty:
                unit_saving = min(unit_saving, call_margin)
            if put.unfilled_qty:
                unit_saving = min(unit_saving, put_margin)
            qty = min(call.short_qty, put.short_qty)
            saving += qty * unit_saving
            call.short_qty -= qty
            put.short_qty -= qty
            if not put.short_qty:
                del short_puts[0]
    return saving


def _calendar_saving(
    limits: AccountLimits,
    root: Listing,
    legs: list[MarginLeg],
    cover_used: _CoverUsed,
    level: MarginLevel,
) -> int:
    """What calendar spreads save among the futures of one product.

    The group needs the worse of two cases: all its sells execute, or all its buys. Contracts that
    cover options are left out.
    """
    terms = root.margin
    is_initial = level == MarginLevel.INITIAL
    charge = terms.spread_initial_amount if is_initial else terms.spread_maintenance_amount
    if not charge:
        return 0
    separate_margin = 0
    after_sells = []
    after_buys = []
    for leg in legs:
        listing = leg.listing
        is_priced_future = listing.is_future and listing.is_active and leg.mark
        if not is_priced_future or not _has_same_size(listing, root):
            continue
        instrument_id = listing.instrument.instrument_id
        weight = underlying_weight(listing)
        call_cover_qty = -(-cover_used[instrument_id, True] // weight)
        put_cover_qty = -(-cover_used[instrument_id, False] // weight)
        cover_position = call_cover_qty - put_cover_qty
        low, high = leg.range_at(level)
        low = max(min(low - cover_position, POSITION_MAX), -POSITION_MAX)
        high = max(min(high - cover_position, POSITION_MAX), -POSITION_MAX)
        unit_margin = outright_margin(limits, listing, level, leg.at_mark(1), 1)
        separate_margin += unit_margin * max(-low, high)
        after_sells.append((low, unit_margin))
        after_buys.append((high, unit_margin))
    unit_charge = -(-charge // 10**root.instrument.qty_decimals)
    return separate_margin - max(
        _margin_with_spreads(after_sells, unit_charge),
        _margin_with_spreads(after_buys, unit_charge),
    )


def _has_same_size(listing: Listing, root: Listing) -> bool:
    return (
        listing.instrument.contract_multiplier == root.instrument.contract_multiplier
        and listing.instrument.qty_decimals == root.instrument.qty_decimals
    )


def _margin_with_spreads(positions: list[tuple[int, int]], unit_charge: int) -> int:
    """The margin of futures positions, each a signed quantity with the margin of one base unit.

    A spread needs the difference of its legs' margins plus the charge, and at most the larger leg.
    """
    margin = sum(abs(qty) * unit_margin for qty, unit_margin in positions)
    shorts = [(-qty, unit_margin) for qty, unit_margin in positions if qty < 0]
    for position, long_margin in positions:
        long_qty = position
        while long_qty > 0 and shorts:
            short_qty, short_margin = shorts[0]
            spread_qty = min(long_qty, short_qty)
            smaller_margin = min(long_margin, short_margin)
            margin -= spread_qty * (2 * smaller_margin - min(unit_charge, smaller_margin))
            long_qty -= spread_qty
            if spread_qty < short_qty:
                shorts[0] = (short_qty - spread_qty, short_margin)
            else:
                del shorts[0]
    return margin
