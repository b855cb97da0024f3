"""R6.6: the late trades of the day, and their average price.

What the closing price needs where there is no closing auction. The last trade alone would let one
lot, just before the end, move everybody's variation margin and the band of the next day. So it is
the average, weighted by quantity, of the last trade and those of the nine minutes of log time
before its own, as on the London Stock Exchange. In a thin market the last trade may be alone there:
at least the last `TRADED_MINUTES` minutes in which there were trades count, however old (futures
exchanges in China average the whole day), and as many trades as the trading rules ask of a closing
auction (`min_closing_qty`): five lots in five minutes would be enough else. They are summed up
minute by minute, what is kept for its quantity in one sum: at most `LATE_MINUTES` rows an
instrument. A bust or correction finds the minute of its trade by the ids.
"""

from __future__ import annotations

from collections import deque
from typing import Final

import msgspec

LATE_MINUTES: Final = 10
TRADED_MINUTES: Final = 5
MINUTE_NS: Final = 60_000_000_000


class LateMinute(msgspec.Struct, gc=False):
    """The trades of one minute: whole minutes since the epoch, base units, price times quantity."""

    minute: int
    first_trade_id: int
    qty: int
    value: int


def note_late_trade(
    late: deque[LateMinute], now_ns: int, trade_id: int, trade: tuple[int, int], least_qty: int
) -> None:
    """Add a trade, `(price, qty)`; minutes that are too old go, or stay in sum for `least_qty`."""
    price, qty = trade
    minute = now_ns // MINUTE_NS
    if not late or late[-1].minute != minute:
        late.append(LateMinute(minute, trade_id, 0, 0))
        while len(late) > TRADED_MINUTES and late[0].minute + LATE_MINUTES <= minute:
            oldest = late.popleft()
            if sum(row.qty for row in late) < least_qty:
                late[0].first_trade_id = oldest.first_trade_id
                late[0].qty += oldest.qty
                late[0].value += oldest.value
                break
    late[-1].qty += qty
    late[-1].value += price * qty


def revise_late_trade(
    late: deque[LateMinute], trade_id: int, former: tuple[int, int], now: tuple[int, int]
) -> None:
    """Let a trade count with another price and quantity, `(0, 0)` = not at all."""
    for row in reversed(late):
        if row.first_trade_id <= trade_id:
            row.qty += now[1] - former[1]
            row.value += now[0] * now[1] - former[0] * former[1]
            return


def average_price(late: deque[LateMinute], tick_size: int) -> int:
    """The average, on the tick at or below; 0 = there is no late trade."""
    qty = sum(row.qty for row in late)
    return sum(row.value for row in late) // qty // tick_size * tick_size if qty else 0
