"""Ratios of unexecuted orders to transactions (RTS 9), by session, member and instrument."""

from __future__ import annotations

from collections import Counter, defaultdict
from decimal import Decimal
from typing import TYPE_CHECKING

from exchange.model import event as e
from exchange.model.enums import CancelReason, Phase
from exchange.model.orders.forced import FORCED_SOURCES
from exchange.model.units import NS_PER_S
from exchange.schedule.moments import show_moment
from exchange.services.reporting.activity import COUNTED_CANCELS
from exchange.services.reporting.job import Listing, ReportJob
from exchange.services.runtime.lookups import member_name

if TYPE_CHECKING:
    from exchange.services.runtime.history.archive import HistoryArchive

SESSION_MAX_NS = 86_400 * NS_PER_S
_EVENTS = (e.Accepted, e.Replaced, e.Restated, e.Canceled, e.Expired, e.Trade)
_COUNTED = {*COUNTED_CANCELS, CancelReason.MIN_QTY_NOT_FILLABLE, CancelReason.REPLACED_TO_CUM_QTY}
_HEADINGS = (
    "session_start member symbol orders transactions ratio order_volume transaction_volume "
    "volume_ratio"
)


def write(job: ReportJob, archive: HistoryArchive) -> None:
    """A session starts with the period, an opening or a trading day, and lasts at most 24 hours."""
    totals: dict[tuple[int, int, Listing], Counter[str]] = defaultdict(Counter)
    day_ns, opened_ns = job.period.start, dict[int, int]()
    leaves: dict[int, int] = {}
    executed_in: dict[int, int] = {}
    for seq, ts_ns, event in job.events(archive, *_EVENTS, e.PhaseChanged, e.TradingDayChanged):
        if isinstance(event, e.TradingDayChanged):
            day_ns = ts_ns
        elif isinstance(event, e.PhaseChanged):
            if event.previous == Phase.CLOSED:
                opened_ns[event.instrument_id] = ts_ns
        else:
            for order in (x for x in job.orders_in(event) if x.source not in FORCED_SOURCES):
                key, start_ns = order.order_id, max(day_ns, opened_ns.get(order.instrument_id, 0))
                session = ts_ns - (ts_ns - start_ns) % SESSION_MAX_NS
                sums = totals[session, order.member_id, job.listing(order.instrument_id, seq)]
                if isinstance(event, e.Accepted):
                    sums.update(orders=1, volume=order.leaves_qty)
                elif isinstance(event, e.Replaced):  # a cancellation and a new order
                    before = leaves.get(key, order.leaves_qty)
                    sums.update(orders=2, volume=before + order.leaves_qty)
                elif isinstance(event, e.Trade):
                    sums.update(transactions=int(executed_in.get(key) != session), traded=event.qty)
                    executed_in[key] = session
                elif isinstance(event, e.Canceled) and event.reason in _COUNTED:
                    sums.update(orders=1, volume=event.canceled_qty)
                leaves[key] = order.leaves_qty
                if not order.leaves_qty:
                    del leaves[key]
                    executed_in.pop(key, None)
    job.write_csv(
        _HEADINGS,
        (
            (
                *(show_moment(session), member_name(job.directory, member), listing.symbol),
                *(
                    sums["orders"],
                    sums["transactions"],
                    _ratio(sums["orders"], sums["transactions"]),
                ),
                *(listing.qty(sums["volume"]), listing.qty(sums["traded"])),
                _ratio(sums["volume"], sums["traded"]),
            )
            for (session, member, listing), sums in sorted(totals.items())
            if sums and _reaches(job.threshold, sums)
        ),
    )


def _ratio(ordered: int, executed: int) -> Decimal | None:
    return round(Decimal(ordered) / executed - 1, 2) if executed else None


def _reaches(threshold: Decimal | None, sums: Counter[str]) -> bool:
    """A member without transactions is judged as if it had one."""
    return threshold is None or sums["orders"] >= (threshold + 1) * max(sums["transactions"], 1)
