"""Both engines show the same book of thousands of levels, wherever levels come and go."""

from __future__ import annotations

import random

import msgspec
import pytest

from exchange.engine.build import BUILT_ENGINES
from exchange.engine.port import NATIVE
from exchange.model.command import (
    CloseSession,
    Command,
    CreateInstrument,
    CreateMember,
    OpenSession,
)
from exchange.model.enums import TimeInForce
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


def test_large_and_small_books_list_and_expire_the_same_orders(seed: int) -> None:
    """A large share of the orders is found by a scan, and a small one through its queues."""
    chance = random.Random(seed)
    twins = Twins()

    def send(*commands: Command) -> None:
        twins.take(Entry(START_NS, tuple(map(encode_command, commands))))

    send(*(CreateMember(name, name, "op") for name in ("m1", "m2")))
    for symbol in ("LARGE", "SMALL"):
        unbounded = msgspec.structs.replace(ABC, symbol=symbol, static_band_bp=0)
        send(CreateInstrument(unbounded, symbol, "op"))
    for day in range(2):
        send(OpenSession(0, f"open{day}", "op"))
        for number in range(400):
            member_id, instrument_id = chance.choices((1, 2), (15, 1), k=2)
            tif = chance.choice((TimeInForce.DAY, TimeInForce.GTC, TimeInForce.IOC))
            price = chance.randint(990, 1000) * TICK
            terms = {"instrument_id": instrument_id, "time_in_force": tif}
            send(buy(member_id, f"o{day}.{number}", 10, price, **terms))
        for page in ((1, 0, 0, 999), (1, 1, 50, 20), (1, 2, 0, 5), (2, 0, 50, 5), (1, 0, 0, 0)):
            assert twins.native.account_orders(*page) == twins.reference.account_orders(*page)
        send(CloseSession(2, f"small{day}", "op"), CloseSession(0, f"all{day}", "op"))
        assert twins.native.open_order_count > 100
    twins.compare()
