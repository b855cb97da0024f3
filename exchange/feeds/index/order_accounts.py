"""The account of each order, as a column in the event index.

A key per account would dirty one page of the index per order. The column is appended to, and a
search of it reads four bytes per order. Releases up to 0.3.0 did not write it.
"""

from __future__ import annotations

import struct
from bisect import bisect_right
from collections.abc import Iterable, Iterator, Sequence

from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_columns import columns
from exchange.model.event import Accepted

RUN_ORDERS = 4000
_ACCOUNT = struct.Struct("<I")

Run = tuple[int, bytes]
"""The last of some consecutive order ids, and the account of each."""


def runs_of(batches: Sequence[EventBatch]) -> Iterator[Run]:
    """The orders that consecutive batches accept. Their ids rise, and jump at a fork."""
    ids, accounts = columns(batches, Accepted, "order.order_id", "order.account_id").values()
    start = 0
    while places := range(start, min(start + RUN_ORDERS, len(ids))):
        end = start + bisect_right(places, ids[start] - start, key=lambda at: ids[at] - at)
        yield ids[end - 1], bytes(accounts[start:end])
        start = end


def search(runs: Iterable[Run], account_id: int, after: int, limit: int) -> tuple[list[int], int]:
    """The ids of an account's next orders, and the id up to which there is no other.

    The search stops at the first id that the runs do not cover.
    """
    found: list[int] = []
    wanted, width = _ACCOUNT.pack(account_id), _ACCOUNT.size
    for last, accounts in runs:
        first = last + 1 - len(accounts) // width
        if first > after + 1:
            break
        at = (after + 1 - first) * width
        while (at := accounts.find(wanted, at)) >= 0:
            if at % width == 0:
                found.append(first + at // width)
                if len(found) == limit:
                    return found, found[-1]
            at += 1
        after = max(after, last)
    return found, after
