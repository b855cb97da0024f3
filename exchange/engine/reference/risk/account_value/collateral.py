"""R8.11, R13.3, R14.2: the figures on which margin is judged, across a pool of assets."""

from __future__ import annotations

from typing import NamedTuple

from exchange.engine.reference.risk.account_value.valuation import (
    NO_CHANGE,
    Change,
    Worth,
    appraise,
    exposure_with,
    involved,
)
from exchange.engine.reference.risk.margin_requirements.requirements import UNKNOWN_VALUE, share
from exchange.engine.reference.risk.prices.asset_rates import (
    AMOUNT_MAX,
    asset_links,
    rate_of,
    root_of,
    to_root,
    whole_price,
)
from exchange.engine.reference.state import State
from exchange.model.enums import OptionType
from exchange.model.market.instrument import Instrument
from exchange.model.money.risk import AccountLimits, AccountType
from exchange.model.units import CASH_DECIMALS, PRICE_MAX


class Collateral(NamedTuple):
    """As in `Worth`, in the root currency.

    Borrowed assets count in `gross` and `worst`, and the haircuts on what open orders would receive
    in `fees`. The account's rates apply to `rated_gross` and `rated_worst`; `own_initial` and
    `own_maintenance` are the margin of everything else.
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

    def initial(self, limits: AccountLimits) -> int:
        """Initial margin."""
        return share(self.rated_worst, limits.margins_bp()[0]) + self.own_initial

    def maintenance(self, limits: AccountLimits) -> int:
        """Maintenance margin."""
        return share(self.rated_gross, limits.margins_bp()[1]) + self.own_maintenance

    def spare(self, limits: AccountLimits) -> int:
        """Equity beyond fees and initial margin."""
        return self.equity - self.fees - self.initial(limits)


def collateral(
    state: State, account_id: int, currency: str, change: Change = NO_CHANGE
) -> Collateral:
    """An account in the pool of a currency, as it would be with a change to its open orders."""
    if currency not in asset_links(state):
        worth = appraise(state, account_id, currency, change)
        return Collateral(
            *(worth.equity, worth.gross, worth.worst, worth.worst_of_one, worth.fees),
            *(worth.gross - worth.own.gross, worth.worst - worth.own.worst),
            *_own_margin(state, account_id, currency, worth, change),
        )
    assets = state.risk.currencies(account_id)
    for listing in involved(state, account_id, change):
        assets |= {listing.instrument.currency, listing.instrument.base_asset}
    root = root_of(state, currency)
    parts = [
        asset_collateral(state, account_id, asset, change)
        for asset in sorted(assets)
        if root_of(state, asset) == root
    ]
    return Collateral(*map(sum, zip(*parts, strict=True)))


def owes_elsewhere(state: State, account_id: int, currency: str) -> bool:
    """Whether a cash account owes another currency, or a margin account lacks margin in one."""
    limits = state.risk.account_limits.get(account_id)
    if limits is None or not limits.account_type:
        return False
    others = state.risk.currencies(account_id)
    for instrument_id in state.positions.get(account_id, ()):
        others.add(state.listings[instrument_id].instrument.currency)
    if limits.account_type == AccountType.CASH:
        worths = (appraise(state, account_id, other) for other in sorted(others - {currency}))
        return any(min(worth.cash, worth.equity) < 0 for worth in worths)
    roots = {root_of(state, other) for other in others} - {root_of(state, currency)}
    pools = (collateral(state, account_id, root) for root in sorted(roots))
    return any(pool.equity < pool.maintenance(limits) for pool in pools)


def asset_collateral(state: State, account_id: int, asset: str, change: Change) -> Collateral:
    """One pooled asset's part, with what is traded in that currency."""
    worth, rate = appraise(state, account_id, asset, change), rate_of(state, asset)
    pair = asset_links(state)[asset].pair
    haircut_bp = pair.instrument.haircut_bp if pair else 0
    equity, one = to_root(worth.equity, rate), worth.worst_of_one
    if change.instrument_id and state.listings[change.instrument_id].instrument.base_asset == asset:
        one = max(worth.cash + worth.incoming, worth.outgoing - worth.cash)
    worst = worth.worst + max(worth.outgoing - worth.equity, 0)
    gross = worth.gross + max(-worth.equity, 0)

    def exposed(amount: int) -> int:
        is_unknown = amount > (AMOUNT_MAX if rate else 0)
        return UNKNOWN_VALUE + amount if is_unknown else -to_root(-amount, rate)

    maintenance, initial = _own_margin(state, account_id, asset, worth, change)
    return Collateral(
        equity - share(max(equity, 0), haircut_bp),
        to_root(gross, rate),
        exposed(worst),
        to_root(one, rate),
        to_root(worth.fees + share(worth.incoming, haircut_bp), rate),
        to_root(gross - worth.own.gross, rate),
        exposed(worst - worth.own.worst),
        to_root(maintenance, rate),
        exposed(initial) if worth.own.initial > 0 else to_root(initial, rate),
    )


def _own_margin(
    state: State, account_id: int, currency: str, worth: Worth, change: Change
) -> tuple[int, int]:
    """Maintenance and initial margin. Before rules version 10, the extra one on short options."""
    now, worst = worth.own.maintenance, worth.own.initial
    for listing in involved(state, account_id, change):
        instrument = listing.instrument
        is_unlinked = instrument.option.underlying_id and not listing.underlying
        if is_unlinked and instrument.currency == currency:
            key = (account_id, instrument.instrument_id)
            per_unit = _margin_price(state, instrument) * listing.scale
            now += max(-state.position(*key), 0) * per_unit
            worst += max(exposure_with(state, *key, change)[1] - state.position(*key), 0) * per_unit
    return now, worst


def _margin_price(state: State, option: Instrument) -> int:
    """20 % of the underlying less the amount out of the money; at least 10 % (put: of strike)."""
    terms, unit = option.option, int(10 ** (CASH_DECIMALS - option.price_decimals))
    strike = terms.strike_price
    price = min(whole_price(state.listings[terms.underlying_id]) // unit, PRICE_MAX) or strike
    if terms.option_type == OptionType.CALL:
        return max(price // 5 - max(strike - price, 0), price // 10)
    return max(price // 5 - max(price - strike, 0), strike // 10)
