"""Pass the engine's margin calls, liquidations and runaway alerts on to the member."""

from __future__ import annotations

from exchange.model.enums import KillScope, PositionSide
from exchange.model.event import Trade
from exchange.model.market.dark import is_dark
from exchange.model.market.runaway import RunawayAlert, RunawayMeasure
from exchange.model.money.margin import LiquidationOrdered
from exchange.model.money.perpetual import MarginWarning
from exchange.model.money.risk import MarginCallStatus
from exchange.model.money.risk_event import MarginCall
from exchange.model.notation.price_scale import PriceScale
from exchange.model.orders.forced import DELEVERAGING, LIQUIDATION
from exchange.services.clearing.amounts import text
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.views import owner
from exchange.services.clearing.calendars import time_text


def relay(
    books: ClearingBooks, event: MarginCall | MarginWarning | LiquidationOrdered | RunawayAlert
) -> None:
    """Queue the notice of an event."""
    if isinstance(event, RunawayAlert):
        _relay_alert(books, event)
        return
    market = books.market
    least = event.maintenance if isinstance(event, MarginWarning) else event.requirement
    data = {
        **owner(market, event.account_id),
        "equity": text(event.equity),
        "requirement": text(least),
        "currency": event.currency,
        "time": time_text(books.now_ns),
    }
    if isinstance(event, MarginCall):
        kind = MarginCallStatus(event.status).name.lower()
        data["deadline"] = time_text(event.deadline_ts_ns) if event.deadline_ts_ns else ""
    elif isinstance(event, MarginWarning):
        kind, data["symbol"] = "warning", market.name(f"#{event.instrument_id}")
        data["mode"] = "isolated" if event.is_isolated else "cross"
        if event.position_side:
            data["position_side"] = PositionSide(event.position_side).name.lower()
    else:
        kind, unit = "forced_order", f"#{event.instrument_id}"
        data |= {
            "target": text(event.target),
            "symbol": market.name(unit),
            "qty": market.text(unit, event.qty),
            "order_id": str(event.order_id),
        }
    books.notify(market.accounts[event.account_id].member_id, f"account_margin.{kind}", data)


def relay_deleveraging(books: ClearingBooks, trade: Trade) -> None:
    """Queue a notice if a trade has deleveraged an account."""
    market = books.market
    if trade.instrument_id not in market.perpetuals or not is_dark(trade.buy.flags):
        return
    if trade.buy.source == trade.sell.source == LIQUIDATION:  # it offsets the sides of a hedge
        return
    order, sign = (trade.buy, 1) if trade.buy.source == DELEVERAGING else (trade.sell, -1)
    instrument = market.instruments[trade.instrument_id]
    data = {
        **owner(market, order.account_id),
        "symbol": instrument.symbol,
        "qty": text(sign * trade.qty, instrument.qty_decimals),
        "price": PriceScale.of(instrument).text(trade.price),
        "order_id": str(order.order_id),
        "time": time_text(books.now_ns),
    }
    books.notify(order.member_id, "account_margin.deleveraged", data)


def _relay_alert(books: ClearingBooks, alert: RunawayAlert) -> None:
    measure, market = RunawayMeasure(alert.measure), books.market
    shown = text if measure in {RunawayMeasure.LOSS, RunawayMeasure.NOTIONAL} else str
    data = {
        "member": market.members[alert.member_id],
        "account": market.accounts[alert.target_id].name
        if alert.scope == KillScope.ACCOUNT
        else "",
        "measure": measure.name.lower(),
        "value": shown(alert.value),
        "limit": shown(alert.limit),
        "currency": alert.currency,
        "time": time_text(books.now_ns),
    }
    books.notify(alert.member_id, f"runaway.{'tripped' if alert.tripped else 'warning'}", data)
