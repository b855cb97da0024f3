"""Busts and corrections of the trades that decide an option. ABC's reference price is 100."""

from __future__ import annotations

from datetime import timedelta

import pytest

from exchange.services.clearing.books.tables import STATE
from tests.exchange.services.clearing.rig import january

EXPIRY = january(9, 21)


async def play(desk, step):
    admin = desk.admin
    match step.split():
        case ["expiry"]:
            await desk.go(EXPIRY + timedelta(minutes=1))
        case ["bust", number]:
            await admin.bust_trade(int(number) + 1, "error")
        case ["correct", number, price]:
            await admin.correct_trade(int(number) + 1, "error", price=price)
        case ["closing_auction" | "closed" | "continuous" as phase]:
            await admin.set_phase("ABC", phase)
        case ["split"]:
            await desk.announce("ABC", "split", 9, ratio="2:1")
        case ["dividend"]:
            await desk.announce("ABC", "special_dividend", 9, amount="2")
        case ["restart"]:
            await desk.idle()
            await desk.venue.restart("clearing")
        case ["upgrade"]:  # release 0.2.0 stored no such rows
            await desk.idle()
            store = desk.venue.context("clearing").stores[0]
            assert await store.execute(STATE.delete().filter_by(kind="stated_price"))
            await desk.venue.restart("clearing")
        case _:
            await desk.trade(f"mm1 mm2 1 ABC {step}")


def slow(*values):
    return pytest.param(*values, marks=pytest.mark.slow)


@pytest.mark.parametrize(
    ("steps", "paid"),
    [
        ("101, 102, 103, 104, expiry, 98, bust 3, bust 4, restart, bust 2", 200),
        ("102, 104, bust 2, expiry", 300),
        ("102, 103, expiry, closing_auction, 104, closed, bust 2, bust 3", 300),
        slow("98, 104, expiry, bust 2", 0),
        slow("104, expiry, closed, continuous, bust 1", 100),
        slow("104, 104, expiry, 104, correct 1 101, bust 3", 500),
        slow("102, 104, expiry, correct 2 103", 400),
        slow("102, 104, expiry, correct 1 101, correct 2 103, bust 2", 200),
        slow("104, expiry, closing_auction, 104, 104, closed, bust 1, bust 3", 500),
        slow("102, expiry, closing_auction, 104, closed, continuous, bust 2", 300),
        slow("101, 103, 104, closed, expiry, bust 3", 300),
        slow("102, split, 52, expiry, bust 2", 300),
        slow("102, 104, expiry, dividend, bust 2", 300),
        slow("102, 104, upgrade, expiry, bust 2", 300),
        slow("100, split, 52, upgrade, expiry, bust 2", 100),
    ],
)
async def test_a_call_is_paid_by_the_trades_that_stand(desk, steps, paid):
    await desk.option("C", "99", expiry_time=EXPIRY)
    await desk.configure(instruments={"C": {"cash_settled": True}})
    await desk.trade("alice bob 1 C 0.01")
    for step in steps.split(", "):
        await play(desk, step)
    await desk.go(EXPIRY + timedelta(minutes=31))
    assert await desk.balances("alice") == {"USD": str(paid - 1)}
