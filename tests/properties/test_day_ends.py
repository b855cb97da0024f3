"""R10.1 where trading goes on over the end of a day: what is repeated has no effect."""

from __future__ import annotations

import random
from typing import NamedTuple

import pytest

from exchange.engine.build import BUILT_ENGINES, build_engine
from exchange.engine.reference.orders.idempotency import LATE_NAMES_NS
from exchange.model import command as c
from exchange.model import event as e
from exchange.model.market.auction_command import SetDayEnds
from exchange.model.market.trading_rules import DayEnd
from exchange.model.units import NS_PER_S
from tests.properties.special_trader import SpecialTrader
from tests.recorder import HORIZON_NS, Recorder
from tests.strategies import SMALL_WORLD


class Sent(NamedTuple):
    """A member's command and its answer."""

    ts_ns: int
    command: c.Command
    answer: e.Event


class Days:
    """A market under random special orders that never closes."""

    def __init__(self, engine: str, chance: random.Random) -> None:
        self.chance = chance
        self.venue = Recorder(build_engine(engine))
        self.venue.open_market(*SMALL_WORLD)
        self.trader = SpecialTrader(chance)

    def trade(self, count: int) -> list[Sent]:
        """Commands some seconds apart."""
        sent: list[Sent] = []
        for _ in range(count):
            self.venue.ts_ns += self.chance.randint(0, 2 * NS_PER_S)
            views = self.venue.engine.orders(0, 0, 0, 9_999, live=True)
            self.trader.live = [
                (view.order.member_id, view.order.order_id, view.order.cl_ord_id) for view in views
            ]
            command = self.trader.command(self.venue.ts_ns)
            records = self.venue.records(command)
            if not isinstance(command, c.Halt | c.Resume):
                answer = next(record.event for record in records if record.command_no == 0)
                sent.append(Sent(self.venue.ts_ns, command, answer))
        return sent

    def end_day(self) -> int:
        """End the day soon, notice it at once or minutes later; when it ended."""
        end_ns = self.venue.ts_ns + self.chance.randint(1, LATE_NAMES_NS // 2)
        self.venue.send(SetDayEnds((DayEnd(end_ns),), self.venue.request_id(), "op"))
        day = self.venue.engine.trading_day
        self.venue.ts_ns = end_ns + self.chance.choice([0, 300 * NS_PER_S])
        self.venue.send()
        assert self.venue.engine.trading_day == day + 1
        return end_ns

    def shown(self) -> list[object]:
        """What members have and see."""
        engine = self.venue.engine
        books = [engine.depth(number, 0) for number in (1, 2)]
        return [*books, engine.positions(0), engine.orders(0, 0, 0, 9_999, live=False)]


@pytest.mark.parametrize("engine", BUILT_ENGINES)
def test_what_is_repeated_after_the_end_has_no_effect(engine: str, seed: int) -> None:
    days = Days(engine, random.Random(seed))
    for _ in range(3):
        sent = days.trade(150)
        end_ns = days.end_day()
        late = [one for one in sent if one.ts_ns + LATE_NAMES_NS >= end_ns]
        assert 0 < len(late) < len(sent)
        before = days.shown()
        for _, command, answer in late:
            (again,) = days.venue.send(command)
            assert isinstance(again, e.Repeated)
            assert (again.outcome, again.reason) == _outcome(answer)
        assert days.shown() == before


@pytest.mark.parametrize("engine", BUILT_ENGINES)
def test_the_memory_does_not_grow_from_day_to_day(engine: str, seed: int) -> None:
    """What stays is live, or ended within the retry horizon."""
    days = Days(engine, random.Random(seed))
    for _ in range(4):
        days.trade(150)
        end_ns = days.end_day()
        for view in days.venue.engine.orders(0, 0, 0, 9_999, live=False):
            assert view.order.leaves_qty or view.last_ts_ns + HORIZON_NS >= end_ns


def _outcome(answer: e.Event) -> tuple[int, int]:
    match answer:
        case e.Accepted():
            return e.EventKind.ACCEPTED, 0
        case e.Replaced():
            return e.EventKind.REPLACED, 0
        case e.MassCanceled():
            return e.EventKind.MASS_CANCELED, 0
        case e.Canceled(reason=reason):
            return e.EventKind.CANCELED, reason
        case e.Rejected(reason=reason):
            return e.EventKind.REJECTED, reason
        case e.CancelRejected(reason=reason):
            return e.EventKind.CANCEL_REJECTED, reason
        case _:
            raise AssertionError(f"no answer to a member's command: {answer}")
