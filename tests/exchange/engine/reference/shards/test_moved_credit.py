"""R15.6: an import that would take an account above its credit share is refused."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from exchange.model.command import CreateAccount
from exchange.model.event import AdminRejected
from exchange.model.money.risk import AccountLimits, AccountType
from exchange.model.money.risk_command import AdjustCash, SetAccountLimits
from exchange.model.store.namespaces import MAP, PARCELS, POLICIES, SUB_ACCOUNTS
from exchange.model.store.record_store import PutRecord
from exchange.model.store.shard_transfer import CHECKS_CREDIT, ImportSymbol, SetShardNumber
from tests.exchange.engine.reference.shards.shard_engines import Shard
from tests.exchange.engine.reference.shards.test_symbol_move import OTHER, STEP, UNIT, export
from tests.recorder import ABC, buy, sell

SUB, SHARE = 4, 100_000
PAIR = replace(ABC, asset_class=5, base_asset="BTC")


def two_shards(moving=ABC, account_type=0):
    """Account 1 has a sub-account, and may use SHARE on each shard."""
    source, target = Shard(), Shard()
    target.send(SetShardNumber(1, "n", "op"))
    for shard, listed in ((source, moving), (target, OTHER)):
        shard.open_market(listed)
        limits = AccountLimits(1, account_type, credit_limit=2 * SHARE * UNIT)
        shard.send(
            PutRecord(-1, POLICIES, "edition", b'"0.6"', "e", "op"),
            *(PutRecord(-1, MAP, name, b"{}", name, "op") for name in ("s1", "s2")),
            PutRecord(-1, SUB_ACCOUNTS, "m1/m1", b'["m1.a"]', "f", "op"),
            CreateAccount(1, "m1.a", "a", "op"),
            SetAccountLimits(limits, "l", "op"),
        )
        if account_type:
            shard.send(AdjustCash(1, 1, 10 * SHARE * UNIT, "c", "op", "USD", "why"))
    return source, target


def arrive(source, target, bits=CHECKS_CREDIT):
    """The reason why the import is refused, or ""."""
    for row in source.engine.records(PARCELS):
        target.send(PutRecord(-1, PARCELS, row.key, row.value, target.request_id(), "op"))
    answer = target.send(ImportSymbol(STEP, "p", target.request_id(), "op", "why", cancels=bits))[0]
    target.restart()
    return answer.detail if isinstance(answer, AdminRejected) else ""


@pytest.mark.parametrize("account_type", [0, *map(int, AccountType)])
@pytest.mark.parametrize(("account_id", "qty"), [(1, 40), (1, 45), (SUB, 40), (SUB, 45)])
def test_what_the_target_took_during_the_pause_counts(account_type, account_id, qty):
    source, target = two_shards(account_type=account_type)
    source.send(buy(1, "a", 60, 1_000), sell(2, "s", 20, 1_000))
    assert "admin_accepted 1" in export(source)
    assert target.told(buy(1, "x", qty, 1_000, account_id=account_id))[0].startswith("accepted")
    if qty == 40:
        assert arrive(source, target) == ""
    else:
        assert arrive(source, target).startswith("m1/m1 would use 0.000105 of credit")
        assert target.engine.positions(0) == []
        assert arrive(source, target, bits=0) == "", "a return or repair is not checked"
    assert target.book(2) == ([(1_000, 40, 1)], [])


@pytest.mark.parametrize("order", [buy, sell])
def test_unfunded_orders_in_a_pair_count(order):
    source, target = two_shards(PAIR)
    source.send(buy(2, "b", 10, 1_000), sell(3, "s", 10, 1_000), order(1, "a", 60, 1_000))
    assert "admin_accepted 1" in export(source)
    target.send(buy(1, "x", 45, 1_000))
    assert arrive(source, target).startswith("m1/m1 would use 0.000105 of credit")
