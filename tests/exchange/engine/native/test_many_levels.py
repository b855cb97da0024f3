"""Both engines show the same book of thousands of levels, wherever levels come and go."""

from __future__ import annotations

import random

import msgspec
import pytest

from exchange.engine.build import BUILT_ENGINES
from exchange.engine.port import NATIVE
from exchange.model.command import Command, CreateInstrument, CreateMember, OpenSession
from exchange.model.wire.codec import encode_command
from tests.fuzz.steps import Entry
from tests.fuzz.twins import Twins
from tests.recorder import ABC, START_NS, buy, cancel

pytestmark = pytest.mark.skipif(
    NATIVE not in BUILT_ENGINES, reason="the native engine is not built: no C++20 compiler"
)
STEPS = 12
A_STEP = 250
TICK = ABC.tick_size


@pytest.mark.parametrize("drift", [-1, 0, 1])
def test_levels_come_and_go_at_both_ends_and_between(drift: int, seed: int) -> None:
    """Prices wander down, stay or wander up: the room of the levels is used up at either end."""
    chance = random.Random(seed)
    twins = Twins()
    number = 0
    live: list[str] = []

    def send(*commands: Command) -> None:
        twins.take(Entry(START_NS, tuple(map(encode_command, commands))))

    unbounded = msgspec.structs.replace(ABC, static_band_bp=0)
    send(CreateMember("m1", "1", "op"), CreateInstrument(unbounded, "2", "op"))
    send(OpenSession(0, "3", "op"))
    for step in range(STEPS):
        middle = 50_000 + drift * step * 400
        commands: list[Command] = []
        for _ in range(A_STEP):
            number += 1
            price = (middle + chance.randint(-500, 500)) * TICK
            commands.append(buy(1, f"o{number}", 10, price))
            live.append(f"o{number}")
            if drift and len(live) > A_STEP:  # the oldest go, at the end that is left behind
                commands.append(cancel(1, live.pop(0), f"x{number}"))
            elif not drift and chance.random() < 0.5:
                name = live.pop(chance.randrange(len(live)))
                commands.append(cancel(1, name, f"x{number}"))
        send(*commands)
        assert twins.native.depth(1, 0) == twins.reference.depth(1, 0)
    twins.compare()
