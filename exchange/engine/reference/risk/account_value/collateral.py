"""Collateral (R8.11, R13.3, R14.2): an account's equity and margin over a pool of assets."""

from __future__ import annotations

from typing import NamedTuple

from exchange.engine.reference.risk.account_value.valuation import (
    NO_CHANGE,
    AccountValuation,
    ExposureChange,
    exposure_with,
    involved_listings,
    value_account,
)
from exchange.engine.reference.risk.margin_requirements.position_margin import (
    UNKNOWN_VALUE,
    bp_rounded_up,
)
from exchange.engine.reference.risk.prices.asset_rates import (
    AMOUNT_MAX,
    asset_links,
    asset_rate,
    display_unit_price,
    root_currency,
    to_root,
)
from exchange.engine.reference.state import State
from exchange.model.enums import OptionType
from exchange.model.market.instrument import Instrument
from exchange.model.money.risk import AccountLimits, AccountType
from exchange.model.units import CASH_DECIMALS, PRICE_MAX


class CollateralValuation(NamedTuple):
    """An account's equity, exposure and margin over one pool of assets, in the root currency.

    Attributes:
        equity: the value of cash and positions, after haircuts.
        gross: long and short positions and borrowed assets, added up.
        worst: the worst-case exposure with open orders, including assets that would be borrowed.
        worst_of_one: the released name of `instrument_exposure`.
        fees: the most that open orders can cost in fees, plus haircuts on what they would receive.
        rated_gross, rated_worst: the parts of `gross` and `worst` that the account's rates cover.
        own_maintenance, own_initial: the margin of the rest, by the instruments' own terms.
    """

    equity: int = 0
    gross: int = 0
    worst: int = 0
    worst_of_one: int = 0
    fees: int = 0
    rated_gross: int = 0
    rated_worst: int = 0
    own_maintenance: int = 0
    own_initial: int = 0

    @property
    def instrument_exposure(self) -> int:
        """The worst-case exposure in the instrument whose orders change (R8.12)."""
        return self.worst_of_one

    def initial(self, limits: AccountLimits) -> int:
        """The initial margin of the positions and open orders."""
        initial_bp, _ = limits.margins_bp()
        return bp_rounded_up(self.rated_worst, initial_bp) + self.own_initial

    def maintenance(self, limits: AccountLimits) -> int:
        """The maintenance margin of the positions."""
        _, maintenance_bp = limits.margins_bp()
        return bp_rounded_up(self.rated_gross, maintenance_bp) + self.own_maintenance

    def spare(self, limits: AccountLimits) -> int:
        """The spare margin: equity less fees and initial margin. It can be negative."""
        return self.equity - self.fees - self.initial(limits)


def value_collateral(
    state: State, account_id: int, currency: str, change: ExposureChange = NO_CHANGE
) -> CollateralValuation:
    """Value an account in a currency's pool, as it would be after a change to its open orders."""
    if currency not in asset_links(state):
        valuation = value_account(state, account_id, currency, change)
        own_maintenance, own_initial = _own_margins(state, account_id, currency, valuation, change)
        rated_gross = valuation.gross - valuation.own.gross
        rated_worst = valuation.worst - valuation.own.worst
        return CollateralValuation(
            valuation.equity,
            valuation.gross,
            valuation.worst,
            valuation.worst_of_one,
            valuation.fees,
            rated_gross,
            rated_worst,
            own_maintenance,
            own_initial,
        )
    assets = state.risk.currencies(account_id)
    for listing in involved_listings(state, account_id, change):
        assets |= {listing.instrument.currency, listing.instrument.base_asset}
    root = root_currency(state, currency)
    by_asset = [
        value_pooled_asset(state, account_id, asset, change)
        for asset in sorted(assets)
        if root_currency(state, asset) == root
    ]
    field_totals = map(sum, zip(*by_asset, strict=True))
    return CollateralValuation(*field_totals)


def has_deficit_elsewhere(state: State, account_id: int, currency: str) -> bool:
    """Whether a cash account owes another currency, or a margin account lacks margin in one."""
    limits = state.risk.account_limits.get(account_id)
    if limits is None or not limits.account_type:
        return False
    currencies = state.risk.currencies(account_id)
    for instrument_id in state.positions.get(account_id, ()):
        currencies.add(state.listings[instrument_id].instrument.currency)
    if limits.account_type == AccountType.CASH:
        other_currencies = sorted(currencies - {currency})
        valuations = (value_account(state, account_id, other) for other in other_currencies)
        return any(min(valuation.cash, valuation.equity) < 0 for valuation in valuations)
    other_roots = {root_currency(state, other) for other in currencies} - {
        root_currency(state, currency)
    }
    pools = (value_collateral(state, account_id, root) for root in sorted(other_roots))
    return any(pool.equity < pool.maintenance(limits) for pool in pools)


def value_pooled_asset(
    state: State, account_id: int, asset: str, change: ExposureChange
) -> CollateralValuation:
    """Value an account's balance of one pooled asset, with the instruments quoted in that asset."""
    valuation = value_account(state, account_id, asset, change)
    rate = asset_rate(state, asset)
    pair = asset_links(state)[asset].pair
    haircut_bp = pair.instrument.haircut_bp if pair else 0
    instrument_exposure = valuation.worst_of_one
    if change.instrument_id and state.listings[change.instrument_id].instrument.base_asset == asset:
        long_case = valuation.cash + valuation.incoming
        short_case = valuation.outgoing - valuation.cash
        instrument_exposure = max(long_case, short_case)
    # What the account has borrowed of the asset, or would for its orders, needs margin too.
    worst = valuation.worst + max(valuation.outgoing - valuation.equity, 0)
    gross = valuation.gross + max(-valuation.equity, 0)

    def exposure_in_root(amount: int) -> int:
        """Round up. An exposure that cannot be converted counts as more than anybody has."""
        is_unknown = amount > (AMOUNT_MAX if rate else 0)
        return UNKNOWN_VALUE + amount if is_unknown else -to_root(-amount, rate)

    maintenance, initial = _own_margins(state, account_id, asset, valuation, change)
    equity = to_root(valuation.equity, rate)
    own_initial = exposure_in_root(initial) if valuation.own.initial > 0 else to_root(initial, rate)
    return CollateralValuation(
        equity=equity - bp_rounded_up(max(equity, 0), haircut_bp),
        gross=to_root(gross, rate),
        worst=exposure_in_root(worst),
        worst_of_one=to_root(instrument_exposure, rate),
        fees=to_root(valuation.fees + bp_rounded_up(valuation.incoming, haircut_bp), rate),
        rated_gross=to_root(gross - valuation.own.gross, rate),
        rated_worst=exposure_in_root(worst - valuation.own.worst),
        own_maintenance=to_root(maintenance, rate),
        own_initial=own_initial,
    )


def _own_margins(
    state: State,
    account_id: int,
    currency: str,
    valuation: AccountValuation,
    change: ExposureChange,
) -> tuple[int, int]:
    """The maintenance and initial margin that do not come from the account's rates.

    Before rules version 10, options are not linked to their underlying, and short ones add to both.
    """
    maintenance = valuation.own.maintenance
    initial = valuation.own.initial
    for listing in involved_listings(state, account_id, change):
        instrument = listing.instrument
        is_unlinked_option = instrument.option.underlying_id and not listing.underlying
        if is_unlinked_option and instrument.currency == currency:
            unit_margin = _unlinked_option_margin(state, instrument) * listing.scale
            position = state.position(account_id, instrument.instrument_id)
            _, sell_qty, _, _ = exposure_with(state, account_id, instrument.instrument_id, change)
            maintenance += max(-position, 0) * unit_margin
            initial += max(sell_qty - position, 0) * unit_margin
    return maintenance, initial


def _unlinked_option_margin(state: State, option: Instrument) -> int:
    """The margin of a short option before rules version 10, in its price units.

    It is 20 % of the underlying less the amount out of the money, and at least 10 % of the
    underlying for a call or of the strike for a put.
    """
    terms = option.option
    strike = terms.strike_price
    cash_per_price_unit = int(10 ** (CASH_DECIMALS - option.price_decimals))
    underlying = state.listings[terms.underlying_id]
    spot = min(display_unit_price(underlying) // cash_per_price_unit, PRICE_MAX) or strike
    if terms.option_type == OptionType.CALL:
        return max(spot // 5 - max(strike - spot, 0), spot // 10)
    return max(spot // 5 - max(spot - strike, 0), strike // 10)
