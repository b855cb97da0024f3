"""R19.8 in spot pairs: what is held counts at its lowest rate, and what is owed at its highest.

Assets do not offset each other, because an order that closes one would end the offset.
"""

from __future__ import annotations

from collections import defaultdict
from typing import NamedTuple

from exchange.engine.reference.risk.account_value.collateral import asset_collateral
from exchange.engine.reference.risk.account_value.lending_loss import LendingLoss
from exchange.engine.reference.risk.account_value.valuation import (
    NO_CHANGE,
    Change,
    appraise,
    involved,
    leg_of,
)
from exchange.engine.reference.risk.prices.asset_rates import (
    AMOUNT_MAX,
    asset_links,
    in_root,
    root_of,
)
from exchange.engine.reference.risk.prices.lending_price import RateRange, far_lending_price
from exchange.engine.reference.risk.prices.marks import quoted_mark, width_around
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import Side
from exchange.model.money.risk import AccountLimits


class PairLoss(NamedTuple):
    """What one side's orders in a pair lose, and the pair whose lending price causes that."""

    amount: int = 0
    cause: Listing | None = None
    closes: bool = False


def pool_losses(
    state: State, limits: AccountLimits, root: str, change: Change, skipped: Listing | None
) -> defaultdict[int, LendingLoss]:
    """The losses on a pool's assets and orders in pairs, by the id of the pair that causes them."""
    account_id = limits.account_id
    losses: defaultdict[int, LendingLoss] = defaultdict(LendingLoss)

    def add(cause: Listing, amount: int, margin: int) -> None:
        key = cause.instrument.instrument_id
        losses[key] = LendingLoss(losses[key].amount + amount, losses[key].margin + margin)

    for asset, link in asset_links(state).items():
        rates = RateRange(state, asset, skipped)
        if link.root == root and rates.cause:
            part = asset_collateral(state, account_id, asset, change)
            held = max(part.equity, 0)
            owed = max(-part.equity, 0) + part.fees + part.initial(limits)
            add(rates.cause, held - rates.lowest(held) + max(rates.highest(owed) - owed, 0), 0)
    for pair in involved(state, account_id, change):
        if root_of(state, pair.instrument.currency) != root:
            continue
        for side in (Side.BUY, Side.SELL):
            loss = pair_loss(state, account_id, pair, side, change, skipped=skipped)
            if loss.cause:  # a close may use the margin that it frees
                add(loss.cause, loss.amount, loss.amount if loss.closes else 0)
    return losses


def _lagging_cause(state: State, pair: Listing, skipped: Listing | None = None) -> Listing | None:
    """The first with a far lending price of an active pair and those that value its two assets."""
    coin, currency = pair.instrument.base_asset, pair.instrument.currency
    if not (coin and pair.is_active):
        return None
    if pair is not skipped and far_lending_price(state, pair):
        return pair
    return RateRange(state, coin, skipped).cause or RateRange(state, currency, skipped).cause


def pair_loss(
    state: State,
    account_id: int,
    pair: Listing,
    side: int,
    change: Change = NO_CHANGE,
    *,
    skipped: Listing | None = None,
) -> PairLoss:
    """Orders count a width worse than the mark, unless they close and lose less than a width."""
    cause = _lagging_cause(state, pair, skipped)
    if cause is None or not quoted_mark(pair):
        return PairLoss()
    terms, leg = pair.instrument, leg_of(state, account_id, pair, change)
    near = width_around(pair, leg.mark)
    closes = opening_qty(state, account_id, pair, side, change) <= 0

    def value(asset: str, amount: int, *, is_owed: bool) -> int:
        rates, present = RateRange(state, asset, skipped), in_root(state, amount, asset)
        return rates.highest(present) if is_owed else rates.lowest(present)

    def partly_owed(amount: int, owed: int) -> int:
        owed, asset = max(min(owed, amount), 0), terms.currency
        return value(asset, owed, is_owed=True) + value(asset, amount - owed, is_owed=False)

    def loss_at(price: int) -> int:
        if side == Side.BUY:
            cost = min(leg.buy_value, AMOUNT_MAX)
            coins = cost // pair.scale * terms.base_scale // price
            borrowed = _excess(state, account_id, terms.currency, Side.SELL, change)
            spent = partly_owed(cost, borrowed)
            received = value(terms.base_asset, coins, is_owed=closes)
        else:
            surplus = _excess(state, account_id, terms.currency, Side.BUY, change)
            spent = value(terms.base_asset, leg.sell_qty * terms.base_scale, is_owed=not closes)
            repaid = leg.sell_value - max(surplus, 0)
            received = partly_owed(leg.sell_qty * price * pair.scale, repaid)
        return max(spent - received, 0)

    better, worse = (near.low, near.high) if side == Side.BUY else (near.high, near.low)
    is_exempt = closes and not loss_at(better)
    return PairLoss(0 if is_exempt else loss_at(worse), cause, closes)


def opening_qty(
    state: State, account_id: int, listing: Listing, side: int, change: Change = NO_CHANGE
) -> int:
    """How far a side's orders take the position past zero. A coin's orders in all pairs count."""
    terms = listing.instrument
    if terms.base_asset:
        return _excess(state, account_id, terms.base_asset, side, change) // terms.base_scale
    leg = leg_of(state, account_id, listing, change)
    return leg.high if side == Side.BUY else -leg.low


def _excess(state: State, account_id: int, asset: str, side: int, change: Change) -> int:
    """How much more of an asset the orders would buy than is owed, or sell than is owned."""
    worth = appraise(state, account_id, asset, change)
    if side == Side.BUY:
        return worth.incoming + max(worth.cash, worth.equity)
    return worth.outgoing - min(worth.cash, worth.equity)


def only_closes(state: State, account_id: int, change: Change) -> bool:
    """Whether all orders of the change's side together add no risk."""
    listing = state.listings[change.instrument_id]
    closes = opening_qty(state, account_id, listing, change.side, change) <= 0
    return closes and not pair_loss(state, account_id, listing, change.side, change).amount
