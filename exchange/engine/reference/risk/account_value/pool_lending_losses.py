"""An account's loss in a pool of assets if spot pairs return to their lending prices (R19.8).

Holdings count at their lowest exchange rate, and debts at their highest. Assets do not offset each
other, because an order that closes one would end the offset.
"""

from __future__ import annotations

from collections import defaultdict
from typing import NamedTuple

from exchange.engine.reference.risk.account_value.collateral import value_pooled_asset
from exchange.engine.reference.risk.account_value.lending_loss import LendingPriceLoss
from exchange.engine.reference.risk.account_value.valuation import (
    NO_CHANGE,
    ExposureChange,
    involved_listings,
    leg_of,
    value_account,
)
from exchange.engine.reference.risk.prices.asset_rates import (
    AMOUNT_MAX,
    asset_links,
    root_currency,
    value_in_root,
)
from exchange.engine.reference.risk.prices.lending_price import RateRange, far_lending_price
from exchange.engine.reference.risk.prices.marks import protection_range, valuation_price
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import Side
from exchange.model.money.risk import AccountLimits


class PairOrderLoss(NamedTuple):
    """The loss of an account's open buys or sells in a spot pair at the lending prices.

    Attributes:
        cause: the pair whose far lending price causes the loss; None if there is no such pair.
        closes: whether the orders together only close a balance or a debt.
    """

    amount: int = 0
    cause: Listing | None = None
    closes: bool = False


def pool_lending_losses(
    state: State, limits: AccountLimits, root: str, change: ExposureChange, skipped: Listing | None
) -> defaultdict[int, LendingPriceLoss]:
    """The losses on a pool's assets and orders in pairs, by the id of the pair that causes them."""
    account_id = limits.account_id
    losses: defaultdict[int, LendingPriceLoss] = defaultdict(LendingPriceLoss)

    def add_loss(cause: Listing, amount: int, margin: int) -> None:
        pair_id = cause.instrument.instrument_id
        previous = losses[pair_id]
        losses[pair_id] = LendingPriceLoss(previous.amount + amount, previous.margin + margin)

    for asset, link in asset_links(state).items():
        rates = RateRange(state, asset, skipped)
        if link.root == root and rates.cause:
            valuation = value_pooled_asset(state, account_id, asset, change)
            owned = max(valuation.equity, 0)
            owed = max(-valuation.equity, 0) + valuation.fees + valuation.initial(limits)
            loss_on_owned = owned - rates.lowest(owned)
            loss_on_owed = max(rates.highest(owed) - owed, 0)
            add_loss(rates.cause, loss_on_owned + loss_on_owed, 0)
    for pair in involved_listings(state, account_id, change):
        if root_currency(state, pair.instrument.currency) != root:
            continue
        for side in (Side.BUY, Side.SELL):
            loss = pair_order_loss(state, account_id, pair, side, change, skipped=skipped)
            if loss.cause:  # closing orders may use the margin that they release
                add_loss(loss.cause, loss.amount, loss.amount if loss.closes else 0)
    return losses


def _lagging_cause(state: State, pair: Listing, skipped: Listing | None = None) -> Listing | None:
    """The first pair with a far lending price, among an active pair and those that value it."""
    base = pair.instrument.base_asset
    quote = pair.instrument.currency
    if not (base and pair.is_active):
        return None
    if pair is not skipped and far_lending_price(state, pair):
        return pair
    return RateRange(state, base, skipped).cause or RateRange(state, quote, skipped).cause


def pair_order_loss(
    state: State,
    account_id: int,
    pair: Listing,
    side: int,
    change: ExposureChange = NO_CHANGE,
    *,
    skipped: Listing | None = None,
) -> PairOrderLoss:
    """The loss of one side's open orders in a spot pair, filled a width worse than the mark.

    Orders that only close are exempt if they would lose nothing a width better than the mark.
    """
    cause = _lagging_cause(state, pair, skipped)
    if cause is None or not valuation_price(pair):
        return PairOrderLoss()
    instrument = pair.instrument
    leg = leg_of(state, account_id, pair, change)
    band = protection_range(pair, leg.mark)
    closes = opening_qty(state, account_id, pair, side, change) <= 0

    def cautious_value(asset: str, amount: int, *, is_owed: bool) -> int:
        rates = RateRange(state, asset, skipped)
        current_value = value_in_root(state, amount, asset)
        return rates.highest(current_value) if is_owed else rates.lowest(current_value)

    def quote_value(amount: int, owed_part: int) -> int:
        """Value an amount of the quote currency, of which a part adds to or repays a debt."""
        owed_part = max(min(owed_part, amount), 0)
        owed_value = cautious_value(instrument.currency, owed_part, is_owed=True)
        return owed_value + cautious_value(instrument.currency, amount - owed_part, is_owed=False)

    def loss_at(price: int) -> int:
        if side == Side.BUY:
            cost = min(leg.buy_value, AMOUNT_MAX)
            coins = cost // pair.scale * instrument.base_scale // price
            borrowed = _asset_excess(state, account_id, instrument.currency, Side.SELL, change)
            spent = quote_value(cost, borrowed)
            received = cautious_value(instrument.base_asset, coins, is_owed=closes)
        else:
            surplus = _asset_excess(state, account_id, instrument.currency, Side.BUY, change)
            coins = leg.sell_qty * instrument.base_scale
            spent = cautious_value(instrument.base_asset, coins, is_owed=not closes)
            repaid = leg.sell_value - max(surplus, 0)
            received = quote_value(leg.sell_qty * price * pair.scale, repaid)
        return max(spent - received, 0)

    better_price = band.low if side == Side.BUY else band.high
    worse_price = band.high if side == Side.BUY else band.low
    is_exempt = closes and not loss_at(better_price)
    return PairOrderLoss(0 if is_exempt else loss_at(worse_price), cause, closes)


def opening_qty(
    state: State, account_id: int, listing: Listing, side: int, change: ExposureChange = NO_CHANGE
) -> int:
    """How far a side's orders take the position past zero. A coin's orders in all pairs count."""
    instrument = listing.instrument
    if instrument.base_asset:
        excess = _asset_excess(state, account_id, instrument.base_asset, side, change)
        return excess // instrument.base_scale
    leg = leg_of(state, account_id, listing, change)
    return leg.high if side == Side.BUY else -leg.low


def _asset_excess(
    state: State, account_id: int, asset: str, side: int, change: ExposureChange
) -> int:
    """How much more of an asset the orders would buy than is owed, or sell than is owned."""
    valuation = value_account(state, account_id, asset, change)
    if side == Side.BUY:
        return valuation.incoming + max(valuation.cash, valuation.equity)
    return valuation.outgoing - min(valuation.cash, valuation.equity)


def side_only_closes(state: State, account_id: int, change: ExposureChange) -> bool:
    """Whether the orders on the side of a change together only close, without a lending loss."""
    listing = state.listings[change.instrument_id]
    closes = opening_qty(state, account_id, listing, change.side, change) <= 0
    return closes and not pair_order_loss(state, account_id, listing, change.side, change).amount
