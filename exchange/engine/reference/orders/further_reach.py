"""R4.7, R6.2: whether an account can pay for a resting order at a further price."""

from __future__ import annotations

from exchange.engine.reference.book.band_followers import is_follower
from exchange.engine.reference.book.executable_qty import is_in_reach
from exchange.engine.reference.book.order import Order
from exchange.engine.reference.orders.stale_orders import closable, covers_loss
from exchange.engine.reference.risk.account_value.valuation import ExposureChange
from exchange.engine.reference.risk.order_checks.pre_trade import refuse_extension
from exchange.engine.reference.risk.prices.marks import protection_width, valuation_price
from exchange.engine.reference.state import Listing, State
from exchange.model.enums import Side


class FurtherReach:
    """Checks whether accounts can fund their resting orders in an instrument at a worse price."""

    def __init__(self, state: State, listing: Listing, price: int) -> None:
        self._state, self._listing, self._price = state, listing, price
        self._trading: dict[tuple[int, int], int] = {}

    def is_funded(self, order: Order) -> bool:
        """Whether the account covers the higher cost, and any loss against the valuation price."""
        state, listing, price = self._state, self._listing, self._price
        is_buy, more = order.side == Side.BUY, 0
        if is_buy:
            more = order.leaves_qty * max(price - order.reserved_price(), 0)
        is_margin = order.account_id in state.risk.margin_accounts
        closes = is_margin and order.leaves_qty <= closable(
            state, order.account_id, listing, order.side
        )
        if more and not closes and refuse_extension(state, order, (0, more), price):
            return False
        mark = valuation_price(listing)
        loss = price - mark if is_buy else mark - price
        if not is_margin or not mark or loss <= protection_width(listing, mark):
            return True
        qty = self._trading_qty(order)
        change = ExposureChange(order.instrument_id, order.side, 0, more * listing.scale)
        return covers_loss(state, order.account_id, change, qty, qty * loss)

    def _trading_qty(self, order: Order) -> int:
        """What the account's resting orders of that side could trade at the price."""
        key = order.account_id, order.side
        if key not in self._trading:
            orders = self._state.open_orders.select(
                account_id=order.account_id, instrument_id=order.instrument_id, side=order.side
            )
            self._trading[key] = sum(
                one.leaves_qty
                for one in orders
                if one.is_resting
                and (is_follower(one) or is_in_reach(one.side, one.price, self._price))
            )
        return self._trading[key]
