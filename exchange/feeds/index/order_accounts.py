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
    while start < len(ids):
        places = range(start, min(start + RUN_ORDERS, len(ids)))
        # Consecutive ids all have the same distance from their place, and it grows at a jump.
        run_length = bisect_right(places, ids[start] - start, key=lambda place: ids[place] - place)
        end = start + run_length
        yield ids[end - 1], bytes(accounts[start:end])
        start = end


def search(runs: Iterable[Run], account_id: int, after: int, limit: int) -> tuple[list[int], int]:
    """The ids of an account's orders above `after`, and the id up to which there is no other.

    The search stops at the first id that the runs do not cover.
    """
    order_ids: list[int] = []
    account_bytes = _ACCOUNT.pack(account_id)
    width = _ACCOUNT.size
    for last_id, accounts in runs:
        first_id = last_id + 1 - len(accounts) // width
        if first_id > after + 1:
            break
        offset = accounts.find(account_bytes, (after + 1 - first_id) * width)
        while offset >= 0:
            if offset % width == 0:  # Any other match straddles two accounts.
                order_ids.append(first_id + offset // width)
                if len(order_ids) == limit:
                    return order_ids, order_ids[-1]
            offset = accounts.find(account_bytes, offset + 1)
        after = max(after, last_id)
    return order_ids, after
