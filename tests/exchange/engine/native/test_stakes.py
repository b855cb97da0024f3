"""What the native engine keeps of the worth of accounts is what valuing them anew gives (R8.11).

The reference engine keeps nothing. Events alone would not tell: a sum that is out of date changes
them only where an order is at the edge of a limit.
"""

from __future__ import annotations

import random

import pytest

from exchange.engine.build import BUILT_ENGINES, build_engine
from exchange.engine.port import NATIVE, REFERENCE
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.enums import Phase
from exchange.model.event import AdminRejected, Rejected
from exchange.model.market.auction_command import SetSchedule
from exchange.model.market.trading_rules import ScheduleStep
from tests.bench.risk_workload import RiskWorkload
from tests.effort import often
from tests.exchange.engine.native.operator_desk import MEMBERS, SECOND
from tests.exchange.engine.native.test_same_bytes import opened
from tests.fuzz.steps import Entry
from tests.recorder import Recorder, buy, sell

pytestmark = pytest.mark.skipif(
    NATIVE not in BUILT_ENGINES, reason="the native engine is not built: no C++20 compiler"
)
ENTRIES = 300


@pytest.mark.parametrize("run", range(often(8, thorough=24)))
@pytest.mark.slow
def test_portfolios_are_the_same_after_every_command(run: int, seed: int) -> None:
    """The first account is asked for each time, the others now and then: changes pile up there.

    Half of the runs are the same every time.
    """
    seed = run + seed * (run % 2)
    chance = random.Random(seed)
    twins, course = opened(seed)
    for _ in range(ENTRIES):
        entry = course.entry()
        for records in [(), *((record,) for record in entry.records)]:
            batch = twins.take(Entry(entry.ts_ns, records))
            assert batch is not None
            course.learn(batch)
            for account_id in (1, chance.randint(2, MEMBERS)):
                assert twins.native.portfolio(account_id) == twins.reference.portfolio(account_id)


def test_accounts_that_only_their_orders_have_valued_are_the_same(seed: int) -> None:
    """On the tape of the benchmark, in which every setting is taken and no order refused."""
    tape = RiskWorkload(seed, 12, 10).tape(often(500, thorough=2_000))
    native, reference = build_engine(NATIVE), build_engine(REFERENCE)
    for entry in [*tape.setup, *tape.entries]:
        batch = EventBatch(native.apply(entry))
        assert batch.raw == reference.apply(entry)
        assert not batch.of_kinds(kinds_of(Rejected, AdminRejected))
    for account in reference.accounts():
        assert native.portfolio(account.account_id) == reference.portfolio(account.account_id)


def test_a_call_that_begins_by_itself_moves_the_mark() -> None:
    """Quotes hold the mark in continuous trading only; nothing else changes at such a step."""
    venue = Recorder(build_engine(NATIVE))
    venue.open_market()
    step = ScheduleStep(venue.ts_ns + SECOND, Phase.CLOSING_AUCTION, 60 * SECOND)
    venue.send(SetSchedule(1, 0, (step,), "plan", "op"))
    venue.send(buy(1, "a", 10, 900), sell(2, "b", 10, 900))
    venue.send(buy(3, "bid", 10, 990), sell(3, "ask", 10, 1010))
    equities = []
    for _ in range(2):
        portfolio = venue.engine.portfolio(1)
        assert portfolio is not None
        equities.append(portfolio.balances[0].equity)
        venue.wait(SECOND)
    assert equities == [10 * (990 - 900) * 10**9, 0]
