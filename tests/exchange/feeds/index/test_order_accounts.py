"""The account column finds exactly an account's orders, and stops where it has a gap."""

from __future__ import annotations

import struct

from exchange.feeds.index import order_accounts
from exchange.feeds.index.order_accounts import runs_of, search
from exchange.model.batches.batch import EventBatch
from tests.recorder import Recorder, buy


def column(*accounts):
    return struct.pack(f"<{len(accounts)}I", *accounts)


def test_runs_end_at_their_limit_and_where_ids_jump(monkeypatch):
    monkeypatch.setattr(order_accounts, "RUN_ORDERS", 3)
    venue = Recorder()
    venue.open_market()
    for n in range(7):
        venue.send(buy(1 + n % 3, f"o{n}", 10, 900))
    del venue.batches[-3]
    runs = list(runs_of(list(map(EventBatch, venue.batches))))

    assert runs == [(3, column(1, 2, 3)), (4, column(1)), (7, column(3, 1))]
    assert search(runs, 1, 0, 9) == ([1, 4], 4)
    assert search(runs, 1, 0, 1) == ([1], 1)
    assert search(runs, 1, 4, 9) == ([], 4)
    assert search(runs, 1, 5, 9) == ([7], 7)


def test_bytes_of_two_neighbours_are_no_account():
    assert search([(3, column(256, 256, 1))], 1, 0, 9) == ([3], 3)
