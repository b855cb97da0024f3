"""R8.14: sub-accounts do not lower the maintenance margin of a position in a perpetual."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from exchange.model.command import CreateAccount
from exchange.model.enums import AssetClass
from exchange.model.money.margin import SetMarks, SuppliedMark
from exchange.model.money.perpetual import MarginTier, MoveMargin, PerpetualTerms, SetPerpetual
from exchange.model.money.risk_command import AdjustCash
from exchange.model.store.namespaces import POLICIES, SUB_ACCOUNTS
from exchange.model.store.record_store import PutRecord
from tests.exchange.engine.reference.shards.shard_engines import Shard
from tests.recorder import ABC, buy, cancel, sell
from tests.risk_desk import UNIT

MAIN, SUB, PERCENT = 1, 4, 10**6
CAP = 100 * 1_000 * UNIT


def market(edition="0.6", second_rate=5):
    """The first tier ends at a quantity of 100, and the leverage allows the second."""
    shard = Shard()
    shard.open_market(replace(ABC, asset_class=AssetClass.FUTURE))
    tiers = MarginTier(CAP, 50, PERCENT), MarginTier(10 * CAP, 10, second_rate * PERCENT)
    shard.send(
        PutRecord(-1, POLICIES, "edition", f'"{edition}"'.encode(), "e", "op"),
        PutRecord(-1, SUB_ACCOUNTS, "m1/m1", b'["m1.a"]', "f", "op"),
        CreateAccount(1, "m1.a", "a", "op"),
        SetPerpetual(PerpetualTerms(1, 3, tiers, default_leverage=10), "p", "op"),
        SetMarks(10**12, (SuppliedMark(1, index_price=1_000),), "i", "op"),
    )
    for account_id in (MAIN, 2, SUB):
        shard.send(
            AdjustCash(account_id, 1, CAP, shard.request_id(), "op", "USD", "why"),
            MoveMargin(account_id, 1, 0, CAP, shard.request_id(), "op"),
        )
    return shard


def refusal(shard, order):
    return getattr(shard.send(order)[0], "detail", "")


def test_only_one_account_can_go_beyond_the_first_tier():
    shard = market()
    shard.send(sell(2, "s", 60, 1_000), buy(1, "held", 60, 1_000))
    assert refusal(shard, buy(1, "fits", 40, 1_000, account_id=SUB)) == ""
    for account_id in (MAIN, SUB):
        assert refusal(shard, buy(1, f"more{account_id}", 10, 1_000, account_id=account_id)) == (
            "the owner's accounts would keep 0.0000011 USD of maintenance margin, not 0.0000015; "
            "use one account"
        )
    shard.send(cancel(1, "fits", "c"))
    assert refusal(shard, buy(1, "alone", 200, 1_000)) == ""


def test_a_small_position_in_a_sub_account_stops_no_large_one():
    shard = market()
    shard.send(sell(2, "s", 10, 1_000), buy(1, "small", 10, 1_000, account_id=SUB))
    assert shard.told(buy(1, "large", 200, 1_000)) == ["accepted large 200 @ 1000"]  # 6.1 of 6.5
    assert "use one" in refusal(shard, buy(1, "over", 10, 1_000, account_id=SUB))  # 6.2 of 7


@pytest.mark.parametrize("options", [{"edition": "0.4"}, {"second_rate": 1}])
def test_an_older_edition_or_a_single_rate_allows_the_split(options):
    shard = market(**options)
    for account_id in (MAIN, SUB):
        assert refusal(shard, buy(1, f"b{account_id}", 100, 1_000, account_id=account_id)) == ""
    assert shard.book() == ([(1_000, 200, 2)], [])


def test_a_family_that_is_already_split_can_close():
    shard = market("0.4")
    shard.send(sell(2, "s", 200, 1_000), buy(1, "a", 100, 1_000))
    shard.send(buy(1, "b", 100, 1_000, account_id=SUB))
    shard.send(PutRecord(-1, POLICIES, "edition", b'"0.6"', "e2", "op"))
    assert "use one account" in refusal(shard, buy(1, "more", 10, 1_000))
    assert shard.told(sell(1, "close", 100, 1_000)) == ["accepted close 100 @ 1000"]
