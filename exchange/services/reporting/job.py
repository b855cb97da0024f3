"""One report in the making: its scope, its events, its output and what it lacks."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from decimal import Decimal
from itertools import chain, pairwise
from typing import IO, TYPE_CHECKING, Any, NamedTuple

from msgspec.structs import replace

from exchange.errors import invalid
from exchange.feeds.refdata.directory import Directory
from exchange.files.safe_text import csv_line
from exchange.model import event as e
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.enums import CancelReason
from exchange.model.market.instrument import Instrument
from exchange.model.money.risk_event import TradeBusted, TradeCorrected
from exchange.model.notation.decimals import decimal_text
from exchange.model.orders.terms import NO_TERMS, OrderTerms
from exchange.schedule.moments import show_moment
from exchange.services.reporting.config import Config
from exchange.services.runtime.history.files import overlapping, seq_of, time_of
from exchange.services.runtime.peers.parties import Parties

if TYPE_CHECKING:
    from exchange.services.runtime.history.archive import HistoryArchive

ORDER_EVENTS = (
    e.Accepted,
    e.Rejected,
    e.Replaced,
    e.Restated,
    e.Triggered,
    e.Canceled,
    e.Expired,
    e.Trade,
)
AMENDMENTS = (TradeBusted, TradeCorrected)
_RESTATED = kinds_of(e.Restated)


class Listing(NamedTuple):
    """The instrument of a row in a regulatory summary. A new symbol or unit starts another."""

    instrument_id: int
    symbol: str
    qty_decimals: int

    def qty(self, units: int) -> str:
        """A quantity as displayed."""
        return decimal_text(units, self.qty_decimals)


@dataclass
class ReportJob:
    """One regulatory report being built: its period, scope, output and problems.

    `problems` fail the report. `defaults` counts the records that get a warning.

    `accrued` gives the accrued interest of a bond trade's id and quantity; None if it is unknown.
    """

    config: Config
    directory: Directory
    out: IO[bytes]
    period: range
    member_id: int
    instrument_id: int
    threshold: Decimal | None
    is_regulatory: bool = False
    parties: Parties = field(default_factory=Parties)
    accrued: Callable[[int, str], Decimal | None] = lambda *_: None
    records: int = 0
    problems: set[str] = field(default_factory=set)
    defaults: Counter[str] = field(default_factory=Counter)
    past: Directory = field(default_factory=Directory)

    def read_terms(self, archive: HistoryArchive) -> None:
        """Fill `past` from the history, which also has the changes that no record tells of."""
        last_ns = self.period.stop - 1
        if files := overlapping(archive.segments, self.period.start, last_ns):
            self.past = archive.directory(seq_of(files[0]), last_ns)

    def instrument(self, instrument_id: int, seq: int) -> Instrument | None:
        """An instrument as it was at an event. If it had no ISIN, it gets the first later one."""
        then = self.past.instrument_at(instrument_id, seq)
        if then is None or then.isin:
            return then
        logs = self.past, self.directory
        later = [one for log in logs for _, one in log.versions.since(instrument_id, seq)]
        isins = (one.isin for one in (*later, self.directory.instrument(instrument_id)) if one)
        return replace(then, isin=next(filter(None, isins), ""))

    def listing(self, instrument_id: int, seq: int) -> Listing:
        """The summary row that an event counts in."""
        then = self.past.instrument_at(instrument_id, seq)
        return Listing(instrument_id, *((then.symbol, then.qty_decimals) if then else ("", 0)))

    def covers(self, member_id: int, instrument_id: int) -> bool:
        """Whether the filters admit this member and instrument."""
        return self.member_id in {0, member_id} and self.instrument_id in {0, instrument_id}

    def orders_in(self, event: Any) -> list[e.OrderState]:
        """The orders of an event that the filters admit."""
        orders = [event.order] if hasattr(event, "order") else [event.buy, event.sell]
        return [one for one in orders if self.covers(one.member_id, one.instrument_id)]

    def events(
        self, archive: HistoryArchive, *classes: type, with_arrivals: bool = False
    ) -> Iterator[tuple[int, int, Any]]:
        """Sequence number, time and event, for the period.

        A shard move repeats each order's `Accepted` and `Triggered`. Those need `with_arrivals`.
        """
        kinds = kinds_of(*classes)
        for batch in self.batches(archive):
            arrivals = {} if with_arrivals else _arrivals(batch)
            for seq, _, event in batch.of_kinds(kinds):
                is_repeated = (
                    arrivals
                    and isinstance(event, e.Accepted | e.Triggered)
                    and seq <= arrivals.get(event.order.order_id, 0)
                )
                if not is_repeated:
                    yield seq, batch.head.ts_ns, event

    def batches(self, archive: HistoryArchive) -> Iterator[EventBatch]:
        """The event batches of the report's period."""
        first, last_ns = archive.segments[0], self.period.stop - 1
        if seq_of(first) > 1 and self.period.start < time_of(first):
            raise invalid("start_time", f"precedes the history: {show_moment(time_of(first))}")
        if files := overlapping(archive.segments, self.period.start, last_ns):
            for batch in chain.from_iterable(archive.after(seq_of(files[0]) - 1, last_ns)):
                if batch.head.ts_ns in self.period:
                    yield batch

    def order_events(
        self, archive: HistoryArchive, *classes: type, with_arrivals: bool = False
    ) -> Iterator[tuple[int, int, Any, e.OrderState, OrderTerms]]:
        """As `events`, once for each admitted order, with its terms if the period shows them."""
        known: dict[int, OrderTerms] = {}
        events = self.events(archive, *classes, e.TermsChanged, with_arrivals=with_arrivals)
        for (seq, ts_ns, event), (*_, following) in pairwise(chain(events, [(0, 0, None)])):
            is_entry = isinstance(event, e.Accepted | e.Replaced)
            change = following if is_entry else event
            if isinstance(change, e.TermsChanged):
                known[change.order.order_id] = change.terms
            if not isinstance(event, e.TermsChanged):
                for order in self.orders_in(event):
                    find = known.get if order.leaves_qty else known.pop
                    yield seq, ts_ns, event, order, find(order.order_id, NO_TERMS)

    def write_csv(self, headings: str, rows: Iterable[Iterable[object]]) -> None:
        """Write a table; the headings are separated by spaces."""
        self.out.write(f"{csv_line(headings.split())}\n".encode())
        for row in rows:
            self.out.write(f"{csv_line(row)}\n".encode())
            self.records += 1


def _arrivals(batch: EventBatch) -> dict[int, int]:
    """For each order that a move brought, the seq at which its `Triggered` would be repeated."""
    return {
        event.order.order_id: seq + 1
        for seq, _, event in batch.of_kinds(_RESTATED)
        if isinstance(event, e.Restated) and event.reason == CancelReason.MOVED
    }
