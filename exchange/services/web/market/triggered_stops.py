"""Whether an open stop has triggered. Its type and status do not change when it does (R4.7)."""

from __future__ import annotations

from exchange.client.messages import ExecutionReport, Order
from exchange.model.enums import ExecType, OrdStatus, OrdType
from exchange.protocols.gateway_link.reports import AnyReport

_WITHOUT_LIMIT: set[int] = {OrdType.STOP, OrdType.TRAILING_STOP, OrdType.MARKET_IF_TOUCHED}
_STOPS: set[int] = {
    *_WITHOUT_LIMIT,
    OrdType.STOP_LIMIT,
    OrdType.TRAILING_STOP_LIMIT,
    OrdType.LIMIT_IF_TOUCHED,
}
_WORKING: set[int] = {OrdStatus.NEW, OrdStatus.PARTIALLY_FILLED}
_RELEASED: set[int] = {ExecType.TRIGGERED, ExecType.TRADE}


def is_triggered(row: Order | AnyReport, *, was_triggered: bool = False) -> bool:
    """A later report on a stop with a limit does not show it, and needs `was_triggered`."""
    if row.ord_type not in _STOPS or row.ord_status not in _WORKING:
        return False
    if isinstance(row, Order):
        return not row.is_waiting
    rests = row.ord_type in _WITHOUT_LIMIT and row.price != 0
    return was_triggered or rests or row.exec_type in _RELEASED


class TriggeredStops:
    """The open stops that have triggered in a stream of reports."""

    def __init__(self) -> None:
        self._order_ids: set[int] = set()

    def follow(self, report: ExecutionReport) -> bool:
        """Take the next report, and return whether its order is one of them."""
        if is_triggered(report, was_triggered=report.order_id in self._order_ids):
            self._order_ids.add(report.order_id)
            return True
        self._order_ids.discard(report.order_id)
        return False
