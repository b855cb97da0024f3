"""Fills of orders that were routed to outside venues."""

from __future__ import annotations

from collections.abc import Iterator
from decimal import Decimal
from typing import TYPE_CHECKING

from exchange.client.away_fill import AwayFillBooking, bookings
from exchange.model.market.instrument import Instrument
from exchange.schedule.moments import show_moment
from exchange.services.reporting.job import ReportJob
from exchange.services.runtime.lookups import account_names

if TYPE_CHECKING:
    from exchange.services.runtime.history.archive import HistoryArchive


def booked(
    job: ReportJob, archive: HistoryArchive
) -> Iterator[tuple[int, Instrument, AwayFillBooking]]:
    """The member, instrument and booking of each one that the filters admit."""
    for batch in job.batches(archive):
        for (seq, *_), booking in bookings(batch):
            account = job.directory.account(booking.account_id)
            named = job.past.named_at(booking.fill.symbol, seq)
            instrument = job.instrument(named.instrument_id, seq) if named else None
            if account is None or instrument is None:
                job.problems.add(f"the away fill {booking.child_id} is not known yet; try again")
            elif job.covers(account.member_id, instrument.instrument_id):
                yield account.member_id, instrument, booking


def write(job: ReportJob, archive: HistoryArchive) -> None:
    """One row for each child order that traded."""
    rows = (
        (
            show_moment(fill.time_ns),
            *account_names(job.directory, account_id),
            *(child_id, fill.venue, fill.symbol, fill.side),
            *map(
                Decimal,
                (fill.qty, fill.price(instrument.contract_multiplier), fill.gross, fill.fee),
            ),
            fill.currency,
        )
        for _, instrument, (fill, account_id, child_id) in booked(job, archive)
    )
    job.write_csv("time member account order venue symbol side qty price gross fee currency", rows)
