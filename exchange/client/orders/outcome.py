"""The outcome of a command, wrapping the API's response."""

from __future__ import annotations

from dataclasses import dataclass

from exchange.api.v1.common_pb2 import ResponseHeader
from exchange.api.v1.order_service_pb2 import ExecutionReport, MassCancelReport
from exchange.model.enums import ExecType, OrdStatus
from exchange.model.reject import RejectReason

_REFUSALS = frozenset({ExecType.REJECTED.value, ExecType.CANCEL_REJECTED.value})


@dataclass(frozen=True, slots=True)
class OrderOutcome:
    """The outcome of a new order, cancel or replace: its execution reports and log position.

    cl_ord_id: id of the command.
    reports: of the member's own orders, in order; acknowledgement or reject first, never empty.
    header: the answering node and its log position.
    attempts: how often the command was sent; 1 = no retry.
    omitted_count: reports beyond 4,096, which only `executions` has; the last one here is then
        the newest of the command's own order.
    """

    cl_ord_id: str
    reports: tuple[ExecutionReport, ...]
    header: ResponseHeader
    attempts: int
    omitted_count: int = 0

    @property
    def poss_dup(self) -> bool:
        """Whether the command was a duplicate, in which case this is its original outcome."""
        return any(report.poss_dup for report in self.reports)

    @property
    def is_rejected(self) -> bool:
        """Whether the market refused the command."""
        return int(self.reports[0].exec_type) in _REFUSALS

    @property
    def reject_reason(self) -> RejectReason | None:
        """Why it was refused; None if it was not."""
        return RejectReason(self.reports[0].reject_reason) if self.is_rejected else None

    @property
    def order_id(self) -> int:
        """The exchange's id of the order; 0 = refused."""
        return self.reports[0].order_id

    @property
    def ord_status(self) -> OrdStatus | None:
        """State of the command's own order after the last report of it; None = not known."""
        own = [report for report in self.reports if report.order_id == self.order_id]
        number = own[-1].ord_status
        return OrdStatus(number) if number else None

    @property
    def cum_qty(self) -> int | None:
        """Executed quantity of the command's own order, smallest units.

        None for a rejected cancel or replace, whose report omits it; use `get_order` then.
        """
        if int(self.reports[0].exec_type) == ExecType.CANCEL_REJECTED.value:
            return None
        return [r for r in self.reports if r.order_id == self.order_id][-1].cum_qty


@dataclass(frozen=True, slots=True)
class MassCancelOutcome:
    """The outcome of a mass cancel.

    cl_ord_id: id of the command.
    report: its acknowledgement.
    reports: one per canceled order, of the first 4,096.
    header: the answering node and its log position.
    attempts: how often the command was sent.
    omitted_count: reports beyond that, which only `executions` has; `report` counts all orders.
    """

    cl_ord_id: str
    report: MassCancelReport
    reports: tuple[ExecutionReport, ...]
    header: ResponseHeader
    attempts: int
    omitted_count: int = 0

    @property
    def poss_dup(self) -> bool:
        """Whether the exchange recognized the command as a duplicate."""
        return self.report.poss_dup

    @property
    def is_rejected(self) -> bool:
        """Whether the market refused the command."""
        return bool(self.report.reject_reason)
