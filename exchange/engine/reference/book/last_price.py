"""R9.4, R6.6: the last price after a bust or a correction.

If the revised trade set the last price, the day's newest standing trade sets it now, else the
reference price applies. Collars, marks, the dynamic reference and the closing price follow. The
closing auction's price stands while enough of its volume does; an operator's price always stands.
The change triggers nothing. A stop that the trade triggered but that was not yet released goes back
to waiting.
"""

from __future__ import annotations

from exchange.engine.reference.auctions.call_end import closing_price, publish_closing_price
from exchange.engine.reference.book.late_trades import revise_late_trade
from exchange.engine.reference.book.trade import NO_AGGRESSOR
from exchange.engine.reference.emitter import Emitter
from exchange.engine.reference.orders.stops import take_back_print
from exchange.engine.reference.risk.prices.latest_prices import take_back_far_trade
from exchange.engine.reference.state import Listing, State
from exchange.engine.risk_views import TradeStatus
from exchange.model.enums import Phase
from exchange.model.market.dark import is_dark
from exchange.model.orders.trade_record import DARK_TRADE, TradeRecord

_CLOSED = frozenset({Phase.POST_CLOSE.value, Phase.CLOSED.value})


def revise_last_price(
    state: State, out: Emitter, record: TradeRecord, former: tuple[int, int]
) -> None:
    """Take the last price anew if it was that of the trade: `former` is its price and quantity."""
    listing = state.listings[record.instrument_id]
    if _is_dark(state, record):
        return
    session = listing.session
    closing = closing_price(listing)
    stands = record.status == TradeStatus.STANDS
    now = (record.price, record.qty) if stands else (0, 0)
    if not 0 < listing.hours.extended_from <= record.trade_id:
        revise_late_trade(session.late, record.trade_id, former, now)
    take_back_far_trade(listing, *former)
    is_last = (listing.last_price, listing.last_qty) == former
    if is_last:
        last = _newest_print(state, record.instrument_id)
        if last and last.trade_id < state.day_first_trade_id <= record.trade_id:
            last = None
        session.has_traded &= last is not None
        listing.last_price, listing.last_qty = (last.price, last.qty) if last else (0, 0)
        state.calls_touched.add(record.instrument_id)
    if is_last or former[0] in (session.dynamic_base, *(price for _, price in session.trail)):
        session.trail.clear()
        session.dynamic_base = listing.last_price if session.has_traded else 0
    take_back_print(listing, former[0])
    if _is_of_auction(record, session.auction_close) and not _auction_price_stands(state, listing):
        session.auction_close = 0
    if listing.phase in _CLOSED and closing_price(listing) != closing:
        publish_closing_price(out, listing)


def _is_dark(state: State, record: TradeRecord) -> bool:
    order = state.orders.get(record.buy_order_id)
    return is_dark(order.flags) if order else bool(record.day_trades & DARK_TRADE)


def _is_of_auction(record: TradeRecord, price: int) -> bool:
    return (record.aggressor, record.executed_price) == (NO_AGGRESSOR, price)


def _auction_price_stands(state: State, listing: Listing) -> bool:
    """Whether enough of the closing auction, the last trades of the day, stands at its price."""
    price = listing.session.auction_close
    needed = max(listing.session.rules.min_closing_qty, 1)
    for record in state.risk.newest_trades():
        other = record.instrument_id != listing.instrument.instrument_id
        if other or _is_dark(state, record):
            continue
        if not _is_of_auction(record, price) or record.trade_id < state.day_first_trade_id:
            return False
        if record.status == TradeStatus.STANDS and record.price == price:
            needed -= record.qty
            if needed <= 0:
                return True
    return False


def _newest_print(state: State, instrument_id: int) -> TradeRecord | None:
    """The newest trade of the day that stands; None also where only former terms have any."""
    for record in state.risk.newest_trades():
        if record.instrument_id != instrument_id or record.status == TradeStatus.BUSTED:
            continue
        if record.status == TradeStatus.FINAL and not state.listings[instrument_id].perpetual:
            return None
        if not _is_dark(state, record):
            return record
    return None
