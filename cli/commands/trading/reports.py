"""Execution reports as lines and tables, for `exctl order` and `exctl watch executions`."""

from __future__ import annotations

from collections.abc import Container
from typing import TYPE_CHECKING, Any

from cli.framework.output import canceled_by, enum_name
from cli.framework.scales import Scales
from exchange.files.safe_text import key_values, quoted
from exchange.model.orders.forced import forced_cause

if TYPE_CHECKING:
    from exchange.client.messages import ExecutionReport, MassCancelReport


def report_columns(scales: Scales, explained: Container[int] = ()) -> Any:
    """Columns of reports. `explained` has the exec ids of rejections whose figures go to stderr."""
    from exchange.model.market.order_limits import without_limit, without_wire_units

    def text(row: ExecutionReport) -> str:
        shown = without_limit(row.text, row.reject_reason) if row.exec_id in explained else row.text
        return without_wire_units(shown)

    def qty(row: ExecutionReport, units: int) -> object:
        return scales[row.symbol].at(row).qty(units)

    return {
        "exec": lambda row: row.exec_id,
        "what": lambda row: enum_name(row, "exec_type"),
        "status": lambda row: enum_name(row, "ord_status"),
        "order": lambda row: row.order_id,
        "cl_ord_id": lambda row: row.cl_ord_id,
        "symbol": lambda row: row.former_terms.symbol or row.symbol,
        "side": lambda row: enum_name(row, "side"),
        "qty": lambda row: qty(row, row.order_qty),
        "price": lambda row: scales[row.symbol].price(row.price) if row.price else "",
        "last": lambda row: qty(row, row.last_qty) if row.last_qty else "",
        "last_px": lambda row: scales[row.symbol].price(row.last_px) if row.last_px else "",
        "leaves": lambda row: qty(row, row.leaves_qty),
        "fee": lambda row: row.commission,
        "poss_dup": lambda row: "yes" if row.poss_dup else "",
        "text": lambda row: (
            text(row)
            or enum_name(row, "reject_reason")
            or enum_name(row, "cancel_reason")
            or forced_cause(row)
        ),
    }


def report_line(row: ExecutionReport | MassCancelReport, scales: Scales) -> str:
    """One report as a line."""
    from exchange.client.messages import MassCancelReport

    if isinstance(row, MassCancelReport):
        return f"{row.exec_id} mass_cancel {quoted(row.cl_ord_id)} canceled {canceled_by(row)}"
    cells = {name: cell(row) for name, cell in report_columns(scales).items()}
    head = f"{cells.pop('exec')} {cells.pop('what')}"
    rest = key_values({name: value for name, value in cells.items() if value not in {"", None}})
    return f"{head} {rest}"
