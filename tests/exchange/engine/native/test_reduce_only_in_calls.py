"""R6.2: both engines agree on what reduce-only orders add to a call, whatever changes meanwhile.

The native engine remembers it from entry to entry, as long as nothing of the account changes.
"""

from __future__ import annotations

import random
from collections.abc import Callable

import pytest

from exchange.engine.build import BUILT_ENGINES
from exchange.engine.port import NATIVE
from exchange.model.command import (
    Command,
    CreateInstrument,
    CreateMember,
    NewOrder,
    OpenSession,
    SetPhase,
)
from exchange.model.enums import OrderFlag, OrdType, Phase, Side, StpMode
from exchange.model.market.auction_event import Indicative
from exchange.model.money.risk_command import AdjustPosition, BustTrade
from exchange.model.wire.codec import encode_command
from tests.fuzz.steps import Entry
from tests.fuzz.twins import Twins
from tests.recorder import ABC, START_NS, cancel, order, replace, sell, with_terms

pytestmark = pytest.mark.skipif(
    NATIVE not in BUILT_ENGINES, reason="the native engine is not built: no C++20 compiler"
)
HOLDER = 3
STEPS = 600


class Call:
    """A call in which one account offers more than it has."""

    def __init__(self, seed: int) -> None:
        self.chance = random.Random(seed)
        self.twins = Twins()
        self.indicated = 0
        self.live: list[str] = []
        self._names = 0
        members = (CreateMember(f"m{n}", self.name(), "op") for n in (1, 2, HOLDER))
        self.send(*members, CreateInstrument(ABC, self.name(), "op"))
        self.send(OpenSession(0, self.name(), "op"))
        self.send(sell(1, "s", 300, 1_000), order(HOLDER, "b", Side.BUY, 300, 1_000))
        self.send(self.deliver(300))

    def name(self) -> str:
        self._names += 1
        return f"n{self._names}"

    def send(self, *commands: Command) -> None:
        batch = self.twins.take(Entry(START_NS, tuple(map(encode_command, commands))))
        assert batch is not None
        self.indicated += sum(isinstance(record.event, Indicative) for record in batch.events)

    def price(self) -> int:
        return self.chance.randrange(900, 1_100, ABC.tick_size)

    def qty(self) -> int:
        return self.chance.randrange(10, 200, ABC.lot_size)

    def others(self) -> Command:
        """What changes nothing of the holder."""
        side = self.chance.choice(list(Side))
        return order(self.chance.choice((1, 2)), self.name(), side, self.qty(), self.price())

    def offer(self) -> Command:
        name, flags = self.name(), self.chance.choice((0, OrderFlag.REDUCE_ONLY))
        more = {"flags": flags, "stp": StpMode.ALLOW}
        offer: NewOrder = sell(HOLDER, name, self.qty(), self.price(), **more)
        if self.live and self.chance.random() < 0.2:
            linked = with_terms(offer, oco_cl_ord_id=self.chance.choice(self.live))
            self.live.append(name)
            return linked
        self.live.append(name)
        if self.chance.random() < 0.1:
            return sell(HOLDER, name, self.qty(), 0, ord_type=OrdType.MARKET, **more)
        return offer

    def end(self) -> Command:
        if not self.live:
            return self.offer()
        return cancel(HOLDER, self.live.pop(self.chance.randrange(len(self.live))), self.name())

    def change(self) -> Command:
        if not self.live:
            return self.offer()
        name, former = self.name(), self.live.pop(self.chance.randrange(len(self.live)))
        self.live.append(name)
        return replace(HOLDER, former, name, qty=self.qty(), price=self.price())

    def deliver(self, qty: int = 0) -> Command:
        direction = 1 if qty else self.chance.choice((1, 2))
        tail = (self.name(), "op", "test")
        return AdjustPosition(HOLDER, 1, direction, qty or self.qty(), 0, *tail)


@pytest.mark.parametrize("run", range(2))
def test_engines_agree_on_what_reduce_only_orders_leave(run: int, seed: int) -> None:
    """The first run is the same every time: it shows that the indicative uncross moves often."""
    call = Call(seed if run else 0)
    draws: list[Callable[[], Command]] = [
        *[call.others] * 4,
        *[call.offer] * 3,
        *[call.end, call.change] * 2,
        call.deliver,
    ]
    for step in range(STEPS):
        if step % 100 == 0:
            for phase in (Phase.CONTINUOUS, Phase.VOLATILITY_AUCTION):
                call.send(SetPhase(1, phase, call.name(), "op"))
        if step == STEPS // 2:
            call.send(BustTrade(1, call.name(), "op", "test"))
        call.send(*(call.chance.choice(draws)() for _ in range(call.chance.randint(1, 2))))
    call.twins.compare()
    assert run or call.indicated > STEPS // 3
