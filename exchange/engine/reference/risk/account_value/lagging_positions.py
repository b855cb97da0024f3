"""The margin and credit that an account needs for prices that lag its market (R19.7, R19.8).

New risk must be covered with each position at the worst of its valuation price, its latest prices
and its lending price.
"""

from __future__ import annotations

from typing import NamedTuple

from exchange.engine.reference.risk.account_value.collateral import (
    CollateralValuation,
    value_collateral,
)
from exchange.engine.reference.risk.account_value.lending_loss import lending_price_loss
from exchange.engine.reference.risk.account_value.pool_lending_losses import pool_lending_losses
from exchange.engine.reference.risk.account_value.valuation import (
    NO_CHANGE,
    ExposureChange,
    assume_mark,
    involved_listings,
)
from exchange.engine.reference.risk.prices.asset_rates import asset_links, root_currency
from exchange.engine.reference.risk.prices.latest_prices import latest_prices
from exchange.engine.reference.risk.prices.lending_price import far_lending_price
from exchange.engine.reference.state import Listing, State
from exchange.model.money.risk import AccountLimits


class PriceLagCharge(NamedTuple):
    """The extra margin and credit that an account needs at latest and lending prices.

    Attributes:
        margin: by how much those prices lower the spare margin.
        credit: by how much they raise the credit in use.
        listing, price: the instrument and the price that cause the largest part.
    """

    margin: int = 0
    credit: int = 0
    listing: Listing | None = None
    price: int = 0


def credit_used(worth: CollateralValuation) -> int:
    """What counts against a credit limit: the exposure, plus losses beyond the account's money."""
    return worth.worst + max(-worth.equity, 0)


def price_lag_charge(
    state: State,
    limits: AccountLimits,
    currency: str,
    change: ExposureChange = NO_CHANGE,
    *,
    skipped: Listing | None = None,
    with_latest: bool = True,
) -> PriceLagCharge:
    """The extra margin and credit in a currency's pool, after a change to the open orders.

    The instrument `skipped` is left out. Without `with_latest`, only lending prices count.
    """
    account_id = limits.account_id
    lagging = []
    for listing in _listings_that_value(state, account_id, currency, change):
        latest = latest_prices(state, listing) if with_latest else []
        lending_price = far_lending_price(state, listing)
        if listing is not skipped and (latest or lending_price):
            lagging.append((listing, latest, lending_price))
    if not lagging:
        return PriceLagCharge()
    confirmed = value_collateral(state, account_id, currency, change)
    # Offsets, or a lack of equity, leave less margin than the sum over the instruments.
    unused_margin = min(confirmed.initial(limits), confirmed.equity)
    unused_equity = confirmed.equity  # a loss uses credit only beyond this
    root = root_currency(state, currency)
    losses_by_pair = pool_lending_losses(state, limits, root, change, skipped)
    total = PriceLagCharge()
    largest_charge = 0
    for listing, latest, lending_price in lagging:
        charges = []
        for price in latest:
            with assume_mark(listing, price):
                repriced = value_collateral(state, account_id, currency, change)
            margin = confirmed.spare(limits) - repriced.spare(limits)
            credit = credit_used(repriced) - credit_used(confirmed)
            charges.append(PriceLagCharge(margin, credit, listing, price))
        if lending_price and root_currency(state, listing.instrument.currency) == root:
            if listing.instrument.base_asset:
                loss = losses_by_pair[listing.instrument.instrument_id]
            else:
                loss = lending_price_loss(state, limits, listing, lending_price, change)
            covered_by_margin = max(min(loss.amount, loss.margin, unused_margin), 0)
            unused_margin -= covered_by_margin
            covered_by_equity = max(min(loss.amount - loss.exposure, unused_equity), 0)
            unused_equity -= covered_by_equity
            margin = loss.amount - covered_by_margin
            credit = loss.amount - loss.exposure - covered_by_equity
            charges.append(PriceLagCharge(margin, credit, listing, lending_price))
        # Each instrument counts at its worst price, and a gain offsets nothing.
        worst_margin = worst_credit = 0
        for charge in charges:
            worst_margin = max(worst_margin, charge.margin)
            worst_credit = max(worst_credit, charge.credit)
            if worst_margin + worst_credit > largest_charge:
                largest_charge = worst_margin + worst_credit
                total = total._replace(listing=listing, price=charge.price)
        total = total._replace(
            margin=total.margin + worst_margin, credit=total.credit + worst_credit
        )
    return total


def _listings_that_value(
    state: State, account_id: int, currency: str, change: ExposureChange
) -> list[Listing]:
    """The instruments whose prices can enter an account's valuation, sorted by id."""
    direct = involved_listings(state, account_id, change)
    listings = [*direct, *(share for listing in direct for share in listing.delivered)]
    if currency in asset_links(state):
        listings += [link.pair for link in asset_links(state).values() if link.pair]
    by_id = {listing.instrument.instrument_id: listing for listing in listings}
    return [by_id[instrument_id] for instrument_id in sorted(by_id)]
