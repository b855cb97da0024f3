"""R15.1, R15.2: id ranges, and funds that move together with a record."""

from __future__ import annotations

import pytest

from exchange.model.money.risk_command import AdjustCash, BustTrade
from exchange.model.orders.retirement import IdWindow, RetiredRetry, SetIdWindow
from exchange.model.store.record_store import PutRecord
from exchange.model.store.shard_transfer import MoveFunds, SetShardNumber
from tests.exchange.engine.reference.shards.shard_engines import Shard
from tests.recorder import buy, cancel, sell

BASE = 31 << 48


@pytest.fixture
def shard():
    found = Shard()
    found.open_market()
    return found


def test_order_and_trade_ids_count_from_the_base(shard):
    assert shard.told(SetShardNumber(31, "n", "op")) == ["admin_accepted 31"]
    shard.restart()
    trade = shard.send(buy(1, "b", 10, 1_000), sell(2, "s", 10, 1_000))[2]
    assert (trade.trade_id, trade.buy.order_id) == (BASE + 1, BASE + 1)
    assert trade.sell.order_id == BASE + 2 < 2**53
    assert shard.told(BustTrade(BASE + 1, "x", "op", "why"))[0].startswith("admin_accepted")
    shard.restart()


def test_retired_orders_keep_their_whole_id(shard):
    shard.send(SetShardNumber(31, "n", "op"), SetIdWindow(IdWindow(0, 0, 1), "w", "op"))
    shard.send(buy(1, "b", 10, 1_000), cancel(1, "b", "c"), buy(1, "r", 1, 1), buy(1, "q", 1, 1))
    for _ in range(2):
        (retry,) = shard.send(buy(1, "b", 10, 1_000))
        assert (type(retry), retry.order.order_id) == (RetiredRetry, BASE + 1)
        assert shard.send(cancel(1, "b", shard.request_id()))[0].order_id == BASE + 1
        shard.restart()


@pytest.mark.parametrize(("first", "second"), [(0, 1), (1, 2), (1, 0), (0, 32)])
def test_the_number_cannot_change(shard, first, second):
    shard.send(SetShardNumber(first, "n", "op"), buy(1, "b", 10, 1_000))
    assert shard.told(SetShardNumber(first, "again", "op")) == [f"admin_accepted {first}"]
    assert shard.told(SetShardNumber(second, "other", "op"))[0].startswith(
        "admin_rejected INVALID_FIELD number"
    )


def move(shard, amount, version):
    write = PutRecord(version, "box", "k/", b"v", "", "op")
    return shard.told(MoveFunds(1, amount, write, "USD", shard.request_id(), "op", "why"))[0]


def test_a_debit_is_covered_and_leaves_a_numbered_record(shard):
    shard.send(AdjustCash(1, 1, 100, "d", "op", "USD", "why"))
    assert move(shard, -101, 0) == "admin_rejected INSUFFICIENT_BALANCE USD"
    assert [move(shard, -60, 0), move(shard, -40, 0)] == ["admin_accepted 0"] * 2
    rows = shard.engine.records("box")
    assert [row.key for row in rows] == [f"k/{row.version:020}" for row in rows]
    assert (len(rows), shard.cash(1)) == (2, 0)


def test_a_credit_needs_the_version_of_its_record(shard):
    assert move(shard, 5, 0) == "admin_accepted 0"
    assert move(shard, 5, 0).startswith("admin_rejected VERSION_MISMATCH")
    assert shard.cash(1) == 5
