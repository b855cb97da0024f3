"""Accounts that each hold few of many instruments."""

from __future__ import annotations

import random

import pytest
from msgspec.structs import replace

from exchange.engine.build import BUILT_ENGINES, build_engine
from exchange.engine.port import NATIVE
from exchange.model.command import CreateAccount, CreateInstrument
from exchange.model.market.corporate_action import SplitInstrument
from exchange.model.money.risk_command import AdjustCash, AdjustPosition
from exchange.node.cluster.status import resident_bytes
from tests.recorder import ABC, Recorder

pytestmark = pytest.mark.skipif(NATIVE not in BUILT_ENGINES, reason="needs the native engine")


def listings(numbers):
    return [CreateInstrument(replace(ABC, symbol=f"I{n}"), f"i{n}", "op") for n in numbers]


def deposit(venue, account, instrument):
    return AdjustPosition(account, instrument, 1, 10, 1000, venue.request_id(), "op", "test")


def test_an_accounts_memory_does_not_grow_with_the_instruments():
    venue, accounts = Recorder(build_engine(NATIVE)), range(2, 2502)
    venue.open_market(members=1)
    opened = (CreateAccount(1, f"c{n}", f"a{n}", "op") for n in accounts)
    venue.engine.apply(venue.entry((*listings(range(2500)), *opened)))
    entry, before = venue.entry([deposit(venue, n, n) for n in accounts]), resident_bytes()
    venue.engine.apply(entry)

    assert resident_bytes() - before < 10e6  # a pointer per account and instrument takes 50 MB
    assert len(venue.engine.positions(0)) == len(accounts)


def test_both_engines_agree_while_holdings_and_listings_grow():
    venue, native, chance = Recorder(), build_engine(NATIVE), random.Random(1)
    venue.open_market(members=5)
    venue.send(*(AdjustCash(2, 1, 5, name, "op", name, "test") for name in ("USD", "EUR")))
    for listed in (100, 200, 300):
        venue.send(*listings(range(listed - 100, listed)))
        held = chance.sample(range(2, listed), 5)
        for _ in range(20):
            venue.send(deposit(venue, chance.randint(1, 5), chance.choice(held)))
        for key in held:
            venue.send(SplitInstrument(key, 2, 1, venue.request_id(), "op", "test"))

    assert list(map(native.apply, venue.entries)) == venue.batches
    assert native.snapshot() == venue.engine.snapshot()
    assert min(one.qty for one in native.positions(0)) == 20
    assert list(native.cash()) == list(venue.engine.cash()) == [(2, "EUR", 5), (2, "USD", 5)]
