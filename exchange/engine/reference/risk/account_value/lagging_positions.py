"""R19.7, R19.8: what an account loses if each position counts at the worse of its prices."""

from __future__ import annotations

from typing import NamedTuple

from exchange.engine.reference.risk.account_value.collateral import Collateral, collateral
from exchange.engine.reference.risk.account_value.lending_loss import lending_loss
from exchange.engine.reference.risk.account_value.pool_losses import pool_losses
from exchange.engine.reference.risk.account_value.valuation import (
    NO_CHANGE,
    Change,
    involved,
    priced_at,
)
from exchange.engine.reference.risk.prices.asset_rates import asset_links, root_of
from exchange.engine.reference.risk.prices.latest_prices import latest_prices
from exchange.engine.reference.risk.prices.lending_price import far_lending_price
from exchange.engine.reference.state import Listing, State
from exchange.model.money.risk import AccountLimits


class Lag(NamedTuple):
    """By how much latest and lending prices lower the spare margin and raise the credit in use.

    `listing` and `price` name the largest part.
    """

    margin: int = 0
    credit: int = 0
    listing: Listing | None = None
    price: int = 0


def credit_used(worth: Collateral) -> int:
    """The exposure, plus losses beyond the account's own money."""
    return worth.worst + max(-worth.equity, 0)


def lag_of(
    state: State,
    limits: AccountLimits,
    currency: str,
    change: Change = NO_CHANGE,
    *,
    skipped: Listing | None = None,
    with_latest: bool = True,
) -> Lag:
    """The lag of a currency's pool, with a change to its orders and without one instrument."""
    account_id, lagging = limits.account_id, []
    for listing in _priced_by(state, account_id, currency, change):
        latest = latest_prices(state, listing) if with_latest else []
        lending = far_lending_price(state, listing)
        if listing is not skipped and (latest or lending):
            lagging.append((listing, latest, lending))
    if not lagging:
        return Lag()
    confirmed = collateral(state, account_id, currency, change)
    # Offsets, or a lack of equity, leave less margin than the sum over the instruments.
    unused_margin = min(confirmed.initial(limits), confirmed.equity)
    unused_equity = confirmed.equity  # a loss uses credit only beyond this
    root = root_of(state, currency)
    in_pairs = pool_losses(state, limits, root, change, skipped)
    lag, largest = Lag(), 0
    for listing, latest, lending in lagging:
        cases = []
        for price in latest:
            with priced_at(listing, price):
                worth = collateral(state, account_id, currency, change)
            margin = confirmed.spare(limits) - worth.spare(limits)
            cases.append(Lag(margin, credit_used(worth) - credit_used(confirmed), listing, price))
        if lending and root_of(state, listing.instrument.currency) == root:
            if listing.instrument.base_asset:
                loss = in_pairs[listing.instrument.instrument_id]
            else:
                loss = lending_loss(state, limits, listing, lending, change)
            covered = max(min(loss.amount, loss.margin, unused_margin), 0)
            unused_margin -= covered
            absorbed = max(min(loss.amount - loss.exposure, unused_equity), 0)
            unused_equity -= absorbed
            credit = loss.amount - loss.exposure - absorbed
            cases.append(Lag(loss.amount - covered, credit, listing, lending))
        margin = credit = 0
        for case in cases:
            margin, credit = max(margin, case.margin), max(credit, case.credit)
            if margin + credit > largest:
                largest = margin + credit
                lag = lag._replace(listing=listing, price=case.price)
        lag = lag._replace(margin=lag.margin + margin, credit=lag.credit + credit)
    return lag


def _priced_by(state: State, account_id: int, currency: str, change: Change) -> list[Listing]:
    """The instruments whose prices can enter an account's valuation, by id."""
    held = involved(state, account_id, change)
    found = [*held, *(share for listing in held for share in listing.delivered)]
    if currency in asset_links(state):
        found += [link.pair for link in asset_links(state).values() if link.pair]
    by_id = {listing.instrument.instrument_id: listing for listing in found}
    return [by_id[number] for number in sorted(by_id)]
