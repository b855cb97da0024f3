"""R19.8: what an account loses if its orders fill and the price returns to the lending price."""

from __future__ import annotations

from typing import NamedTuple

from exchange.engine.reference.risk.asset_rates import AMOUNT_MAX, asset_links, in_root
from exchange.engine.reference.risk.collateral import collateral
from exchange.engine.reference.risk.lending_price import far_lending_price
from exchange.engine.reference.risk.marks import quoted_mark, width_around
from exchange.engine.reference.risk.requirements import (
    Leg,
    Level,
    has_own_margin,
    own_margin,
    share,
)
from exchange.engine.reference.risk.valuation import (
    Change,
    appraise,
    exposure_with,
    held_qty,
    leg_of,
    priced_at,
)
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import Side
from exchange.model.money.risk import BASIS_POINTS, AccountLimits


class LendingLoss(NamedTuple):
    """The loss in one instrument, and the initial margin and exposure that already cover it."""

    amount: int
    margin: int
    exposure: int


def lending_loss(
    state: State, limits: AccountLimits, listing: Listing, price: int, change: Change
) -> LendingLoss:
    """The loss at a lending price, with a change to the open orders, in the root currency."""
    account_id, currency = limits.account_id, listing.instrument.currency
    leg = leg_of(state, account_id, listing, change)
    side = Side.BUY if price < leg.mark else Side.SELL
    closes = _closes(state, account_id, listing, side, change)
    is_exempt = closes and _moves_with_holding(state, listing, side)
    order_loss = 0 if is_exempt else in_root(state, _order_loss(leg, price), currency)
    if listing.instrument.base_asset:  # its rate can value other assets, and their margin
        position_loss = collateral(state, account_id, currency, change).spare(limits)
        with priced_at(listing, price):
            position_loss -= collateral(state, account_id, currency, change).spare(limits)
        margin = exposure = order_loss if closes else 0  # a close may use the margin that it frees
    else:
        position_loss = in_root(state, leg.position * (leg.mark - price) * listing.scale, currency)
        if has_own_margin(listing):
            margin = own_margin(limits, leg, Level.INITIAL)
        else:
            margin = share(leg.worst_case(), limits.margins_bp()[Level.INITIAL])
        margin = in_root(state, margin, currency)
        exposure = in_root(state, leg.worst_case(), currency)
    amount = _at_lending_rate(state, listing, max(position_loss + order_loss, 0))
    return LendingLoss(amount, margin, exposure)


def only_closes(state: State, account_id: int, change: Change) -> bool:
    """Whether all orders of the change's side together add no risk."""
    listing = state.listings[change.instrument_id]
    closes = _closes(state, account_id, listing, change.side, change)
    return closes and _moves_with_holding(state, listing, change.side)


def _closes(state: State, account_id: int, listing: Listing, side: int, change: Change) -> bool:
    """Whether a side's orders stay within the position. A coin's orders in all pairs count."""
    instrument, held = listing.instrument, held_qty(state, account_id, listing)
    if instrument.base_asset:
        coin = appraise(state, account_id, instrument.base_asset, change)
        buys, sells, held = coin.incoming, coin.outgoing, held * instrument.base_scale
    else:
        buys, sells, _, _ = exposure_with(state, account_id, instrument.instrument_id, change)
    return buys <= -held if side == Side.BUY else sells <= held


def _moves_with_holding(state: State, listing: Listing, side: int) -> bool:
    """False if a pair has moved against that side, but the pair that values its coin has not."""
    coin, mark = listing.instrument.base_asset, quoted_mark(listing)
    price = far_lending_price(state, listing) if coin else 0
    if not price or (side == Side.BUY) != (price < mark):
        return True
    valuing = asset_links(state)[coin].pair
    if valuing is None or valuing.instrument.base_asset != coin:
        return False
    valuing_price = far_lending_price(state, valuing)
    if not valuing_price:
        return False
    return width_around(listing, mark).holds(price * quoted_mark(valuing) // valuing_price)


def _order_loss(leg: Leg, price: int) -> int:
    """Orders count a width from the mark, since they can be repriced to there without a check."""
    worst = width_around(leg.listing, leg.mark)
    if price < leg.mark:
        lost_bp = BASIS_POINTS - price * BASIS_POINTS // worst.high
        return share(leg.buy_value, lost_bp)
    return leg.sell_qty * (price - worst.low) * leg.listing.scale


def _at_lending_rate(state: State, listing: Listing, loss: int) -> int:
    """Raise a loss if the instrument's currency is worth more at other pairs' lending prices."""
    links, asset = asset_links(state), listing.instrument.currency
    while (link := links.get(asset)) and link.pair:
        then, now = far_lending_price(state, link.pair), quoted_mark(link.pair)
        if asset != link.pair.instrument.base_asset:
            then, now = now, then
        if link.pair is not listing and then > now > 0:
            loss = min(loss, AMOUNT_MAX) * then // now
        asset = link.parent
    return loss
