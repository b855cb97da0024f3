"""Encode a fill at an external venue in the `reason` of the transfer that books it.

The engine sees only the transfer. In its reason the trade reaches clearing, the reports and the
audit trail in the same command:
`routed to east: buy 30 ABC for 3000 USD, fee 0.3, at 1798350000123`.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from decimal import Decimal
from itertools import groupby
from operator import attrgetter
from typing import NamedTuple

from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.event import AdminAccepted, Event
from exchange.model.money.risk_event import CashAdjusted, PositionAdjusted
from exchange.model.notation.decimals import trimmed_text

KINDS = kinds_of(AdminAccepted, CashAdjusted, PositionAdjusted)
_AMOUNT = r"[0-9]{1,20}(?:\.[0-9]{1,18})?"
_STATED = re.compile(
    rf"routed to ([\w-]+): (buy|sell|sell_short) ({_AMOUNT}) (.+) for (-?{_AMOUNT}) (\S+), "
    rf"fee (-?{_AMOUNT}), at ([0-9]{{1,13}})"
)


class AwayFill(NamedTuple):
    """The fill of a routed order at an external venue, in displayed decimals.

    `gross` excludes the fee; `time_ms` is the send time.
    """

    venue: str
    side: str
    qty: str
    symbol: str
    gross: str
    currency: str
    fee: str
    time_ms: str

    @classmethod
    def of(cls, reason: str) -> AwayFill | None:
        """Parse a transfer's reason, or return None. Reasons can be forged: see `booking`."""
        found = _STATED.fullmatch(reason)
        return cls(*found.groups()) if found and Decimal(found[3]) else None

    def reason(self) -> str:
        """Format the fill as a transfer's reason."""
        return "routed to {}: {} {} {} for {} {}, fee {}, at {}".format(*self)

    @property
    def time_ns(self) -> int:
        """`time_ms` in nanoseconds, the unit of log timestamps."""
        return int(self.time_ms) * 1_000_000

    def price(self, multiplier: int) -> str:
        """The average price, to 15 digits."""
        return trimmed_text(Decimal(f"{Decimal(self.gross) / Decimal(self.qty) / multiplier:.15g}"))


class AwayFillBooking(NamedTuple):
    """A fill at an external venue, with the account and the child order that it is booked to."""

    fill: AwayFill
    account_id: int
    child_id: str


def booking(events: Sequence[Event]) -> AwayFillBooking | None:
    """Return the external fill booked by one command's events, or None.

    The transfer must touch exactly one account. Members cannot make such a transfer, so they cannot
    forge a booking.
    """
    request_id = next((x.request_id for x in events if isinstance(x, AdminAccepted)), "")
    legs = [x for x in events if isinstance(x, CashAdjusted | PositionAdjusted)]
    if not request_id.startswith("algo:") or len({leg.account_id for leg in legs}) != 1:
        return None
    has_asset = len(legs) > 1 or isinstance(legs[0], PositionAdjusted)
    fill = AwayFill.of(legs[0].reason) if has_asset else None
    return AwayFillBooking(fill, legs[0].account_id, request_id) if fill else None


def bookings(batch: EventBatch) -> Iterator[tuple[range, AwayFillBooking]]:
    """Yield (event sequence range, booking) for each external fill in a batch."""
    for _, group in groupby(batch.of_kinds(KINDS), attrgetter("command_no")):
        records = list(group)
        if found := booking([record.event for record in records]):
            yield range(records[0].seq, records[-1].seq + 1), found
