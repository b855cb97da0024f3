"""R13: trading around a triangle of pairs neither creates nor destroys any asset."""

from __future__ import annotations

import random
from collections import Counter

import pytest
from msgspec.structs import replace

from exchange.engine.build import BUILT_ENGINES, build_engine
from exchange.ledger.ledger import Ledger
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.event import Trade
from exchange.model.money import risk_command as rc
from exchange.model.money.risk import FeeSchedule
from exchange.model.wire.codec import encode_command, encode_entry
from tests.effort import often
from tests.fuzz.asset_market import MEMBERS, AssetMarket

CASH_ACCOUNT = 1


class Triangle(AssetMarket):
    """BTC/USD, ETH/BTC, ETH/USD and BTC/EUR, with no money coming or going after the opening."""

    def __init__(self, seed, engine, *, busts):
        super().__init__(random.Random(seed), lambda: engine)
        self.listed[3] = replace(self.listed[3], base_asset="ETH")
        self.favoured, self.busts = [1, 2, 3, 4], busts

    def opening(self):
        return [
            *super().opening(),
            rc.SetFeeSchedule(FeeSchedule(0, 0, -101, 757, 303), *self.by()),
        ]

    def money(self):
        if not self.busts:
            return self.order()
        return self.pick(
            rc.BustTrade(self.trades, *self.by(), "why"),
            rc.CorrectTrade(self.trades, self.price(), 0, *self.by(), "why"),
        )

    def control(self):
        return self.order()


def held(engine, ledger):
    """The total of each asset; every account agrees with the ledger and has no position."""
    totals = Counter(dict(engine.venue_cash()))
    for account in range(1, MEMBERS + 1):
        view = engine.portfolio(account)
        cash = {row.currency: row.cash for row in view.balances if row.cash}
        assert cash == {row.account.unit.currency: row.amount for row in ledger.balances(account)}
        assert not any(row.qty for row in view.holdings)
        totals.update(cash)
    return totals


@pytest.mark.parametrize("name", BUILT_ENGINES)
@pytest.mark.parametrize(
    "seed", [0, 1, *(pytest.param(n, marks=pytest.mark.slow) for n in range(2, 6))]
)
def test_every_asset_is_conserved(name, seed):
    engine, ledger = build_engine(name), Ledger()
    market = Triangle(seed, engine, busts=seed % 2)
    commands, deposited, traded = market.opening(), Counter(), Counter()
    for command in commands:
        if isinstance(command, rc.AdjustCash):
            deposited[command.currency] += command.amount
    for index in range(1, often(100, thorough=250)):
        body = b"".join(map(encode_command, commands))
        batch = EventBatch(engine.apply(encode_entry(index, 1, market.now_ns, len(commands), body)))
        ledger.on_batch(batch)
        traded.update(row.event.instrument_id for row in batch.of_kinds(kinds_of(Trade)))
        assert held(engine, ledger) == deposited
        assert market.busts or all(row.cash >= 0 for row in engine.portfolio(CASH_ACCOUNT).balances)
        market.trades = traded.total()
        commands = market.commands()
    assert all(traded[pair] for pair in (1, 2, 4))
