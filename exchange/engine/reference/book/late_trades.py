"""R6.6: the average price of the day's last trades, which closes a day without a closing auction.

The last trade alone would let one lot, just before the end, move everybody's variation margin and
the next day's band. So the closing price is a volume-weighted average. As on the London Stock
Exchange, it covers the minute of the last trade and the nine minutes of log time before it.

In a thin market the last trade may be alone in that window, so two minimums widen it:

- The last `TRADED_MINUTES` minutes that had trades always count, however old they are. Futures
  exchanges in China go further, and average the whole day.
- At least the volume that a closing auction needs (`min_closing_qty`) counts. Otherwise five lots
  in five minutes would set the price.

Trades are summed by minute. Older minutes that stay only for their volume are merged into one row,
so an instrument has at most `LATE_MINUTES` rows. A bust or correction finds its minute by trade id.
"""

from __future__ import annotations

from collections import deque
from typing import Final

import msgspec

LATE_MINUTES: Final = 10
TRADED_MINUTES: Final = 5
MINUTE_NS: Final = 60_000_000_000


class LateMinute(msgspec.Struct, gc=False):
    """The sums of one minute's trades, for the average that gives a closing price.

    Attributes:
        minute: whole minutes since the Unix epoch.
        first_trade_id: the oldest trade in the sums.
        qty: in base units.
        value: the sum of price times quantity.
    """

    minute: int
    first_trade_id: int
    qty: int
    value: int


def note_late_trade(
    late: deque[LateMinute], now_ns: int, trade_id: int, trade: tuple[int, int], least_qty: int
) -> None:
    """Add a trade, given as `(price, qty)`. Old minutes are dropped while `least_qty` remains."""
    price, qty = trade
    minute = now_ns // MINUTE_NS
    if not late or late[-1].minute != minute:
        late.append(LateMinute(minute, trade_id, 0, 0))
        while len(late) > TRADED_MINUTES and late[0].minute + LATE_MINUTES <= minute:
            oldest = late.popleft()
            if sum(row.qty for row in late) < least_qty:
                # The average still needs this volume, so merge it into the next minute.
                late[0].first_trade_id = oldest.first_trade_id
                late[0].qty += oldest.qty
                late[0].value += oldest.value
                break
    late[-1].qty += qty
    late[-1].value += price * qty


def revise_late_trade(
    late: deque[LateMinute], trade_id: int, former: tuple[int, int], now: tuple[int, int]
) -> None:
    """Replace a trade's `former` price and quantity by those of `now`; `(0, 0)` removes it."""
    former_price, former_qty = former
    price, qty = now
    for row in reversed(late):
        if row.first_trade_id <= trade_id:
            row.qty += qty - former_qty
            row.value += price * qty - former_price * former_qty
            return


def average_price(late: deque[LateMinute], tick_size: int) -> int:
    """The volume-weighted average, rounded down to a tick; 0 if there is no trade."""
    qty = sum(row.qty for row in late)
    if not qty:
        return 0
    average = sum(row.value for row in late) // qty
    return average // tick_size * tick_size
