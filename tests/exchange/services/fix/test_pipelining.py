"""Pipelined requests get the answers that they get one at a time, without queries."""

from __future__ import annotations

import asyncio

import pytest

from exchange.services.fix.application.orders.order_entry import FixOrderEntry
from exchange.services.fix.application.translation.order_ids import OrderIdScheme
from tests.exchange.services.fix.test_gateway import trader, v  # noqa: F401 - a fixture
from tests.exchange.services.fix.test_many_sessions import calls  # noqa: F401 - a fixture
from tests.waiting import TIMEOUT_S, eventually

# ruff: noqa: F811 - the fixtures

BUY = "55=ABC|54=1|40=2|44=99"
NEW, REPLACE = f"35=D|11=#a|38=10|{BUY}", f"35=G|11=#b|41=#a|38=9|{BUY}"
AGAIN, CANCEL = f"35=G|11=#c|41=#b|38=8|{BUY}", "35=F|11=#d|41=#c|55=ABC|54=1"
CHAIN = [NEW, REPLACE, AGAIN, CANCEL]
SCENARIOS = {
    "ordinary": CHAIN,
    "rejected by the gateway": [f"{NEW}|18=Z", *CHAIN[1:]],
    "rejected by the node": [f"{NEW}|1=nobody", *CHAIN[1:]],
    "rejected by the engine": [f"{NEW}.001", *CHAIN[1:]],
    "replace rejected by the gateway": [NEW, f"{REPLACE}|18=Z", AGAIN, CANCEL],
    "replace rejected by the engine": [NEW, f"{REPLACE}.001", AGAIN, CANCEL],
    "id of an open order": [f"{NEW}|18=6", *CHAIN],
    "former id of an open order": [f"{NEW}|18=6", f"35=G|11=#x|41=#a|38=5|18=6|{BUY}", *CHAIN],
    "replace with a used id": [f"35=D|11=#b|38=3|59=1|{BUY}", *CHAIN],
    "filled": [text.replace("44=99", "44=100") for text in CHAIN],
    "immediate or cancel": [f"{NEW}|59=3", *CHAIN[1:]],
    "canceled": [NEW, "35=F|11=#x|41=#a", *CHAIN[1:]],
    "canceled, other side": [NEW, "35=F|11=#x|41=#a", REPLACE.replace("54=1", "54=2")],
    "other side": [NEW, REPLACE.replace("54=1", "54=2"), AGAIN, CANCEL],
    "other type": [NEW, REPLACE.replace("40=2|44=99", "40=1"), AGAIN, CANCEL],
    "other time in force": [NEW, f"{REPLACE}|59=1", AGAIN, CANCEL],
    "converted by its former id": [NEW, REPLACE, f"35=G|11=#x|41=#a|38=7|59=1|{BUY}", AGAIN],
    "iceberg": [f"{NEW}|111=2", *CHAIN[1:]],
    "wrong order id": [NEW, REPLACE, AGAIN, f"{CANCEL}|37=999999"],
}
COMPARED = (35, 11, 41, 150, 39, 38, 40, 44, 54, 59, 18, 14, 151, 102, 103, 434, 58)


async def answers(fix, prefix, requests):
    """All answers, up to that of a status request, which waits for them."""
    for text in (*requests, "35=H|11=end|55=ABC|54=1"):
        fix.send(text.replace("#", prefix))
    found = []
    while (message := await asyncio.wait_for(fix.inbox.get(), TIMEOUT_S))[11] != "end":
        found.append({tag: message.get(tag, "").replace(prefix, "#") for tag in COMPARED})
    return found


def send_chains(fix, count):
    for number in range(count):
        for text in CHAIN:
            fix.send(text.replace("#", str(number)))


async def expect_chains(fix, count):
    for number in range(count):
        for name, kind in zip("abcd", "0554", strict=True):
            await fix.expect(f"11={number}{name}|150={kind}")


async def test_answers_equal_those_of_one_request_at_a_time(v):
    fix = await trader(v)
    await v.client("bob").submit_order("ABC", "sell", 1000, "100")
    for number, (name, requests) in enumerate(SCENARIOS.items()):
        single = [one for text in requests for one in await answers(fix, f"S{number}-", [text])]
        assert await answers(fix, f"P{number}-", requests) == single, name


async def test_ordinary_chains_need_no_query_and_wait_only_for_the_named_request(v, calls):
    fix, queries, settled = (
        await trader(v),
        calls(OrderIdScheme, "lookup"),
        calls(FixOrderEntry, "settle"),
    )
    send_chains(fix, 50)
    await expect_chains(fix, 50)
    order_id = (await fix.ask(NEW, "150=0"))[37]
    for text in CHAIN[1:]:
        fix.send(f"{text}|37={order_id}")
    for kind in "554":
        await fix.expect(f"150={kind}")
    assert (len(queries), len(settled)) == (0, 0)


async def test_a_cancel_does_not_wait_for_its_order(v, calls):
    fix, waits = await trader(v), calls(FixOrderEntry, "_next_answer")
    fix.send(NEW)
    await fix.ask("35=F|11=x|41=#a|55=ABC|54=1", "150=0")
    await fix.expect("150=4")
    assert not waits


@pytest.mark.parametrize("restarted", ["node", "gateway"])
@pytest.mark.slow
async def test_chains_are_carried_out_once_across_a_restart(v, restarted):
    fix = await trader(v)
    send_chains(fix, 200)
    await eventually(fix.inbox.qsize)
    assert fix.inbox.qsize() < 200 * len(CHAIN)
    if restarted == "node":
        await v.restart_node()
    else:
        await v.restart("fix")
        await fix.ended()
        await fix.logon()
    await expect_chains(fix, 200)
    await fix.expect_nothing_more()
