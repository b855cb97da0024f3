"""Faults of any route, and the transcript that shows them."""

from __future__ import annotations

import aiohttp
import pytest

from exchange.testing.transcript import FAULTS_MAX, LINE_CHARS, MESSAGES_MAX
from tests.binance_bot import Bot, fix_session, signed
from tests.waiting import TIMEOUT_S

slow = pytest.mark.slow
pytestmark = pytest.mark.lockstep(edition="0.6")


@pytest.fixture
def venue(lockstep_venue):
    return lockstep_venue


def rest(bot):
    return {"symbol": "ETHUSDT", "orderId": bot.order("BUY", "LIMIT", price=2900)["orderId"]}


@pytest.mark.parametrize(("accepted", "status"), [(True, "canceled"), (False, "new")])
def test_a_cancel_times_out(venue, accepted, status):
    order = rest(bot := Bot(venue))
    venue.time_out_next(accepted=accepted)

    assert bot.call("GET", "order", **order)["status"] == "NEW"
    assert (bot.call("DELETE", "order", **order)["code"], bot.status) == (-1007, 503)
    assert [one.status for one in venue.orders()] == [status]


@slow
@pytest.mark.lockstep(edition="0.4")
def test_under_an_earlier_edition_a_cancel_times_out_only_if_named(venue):
    order = rest(bot := Bot(venue))
    venue.time_out_next()
    venue.time_out_next(method="delete", accepted=False)

    assert bot.call("DELETE", "order", **order)["code"] == -1007
    assert bot.call("DELETE", "order", **order)["status"] == "CANCELED"
    assert bot.order("BUY", "LIMIT", price=2901)["code"] == -1007


def test_a_route_fails_as_the_test_says(venue):
    bot = Bot(venue)
    venue.fail_next(2, path="account", status=418, code=-1003, message="banned")
    venue.fail_next(method="POST", path="/api/*", status=502, accepted=True)
    venue.fail_next(method="GET", path="/api/v1/orders/7")

    assert bot.server_ms()
    answers = [(bot.call("GET", "account").get("msg"), bot.status) for _ in range(3)]
    assert answers == [("banned", 418), ("banned", 418), (None, 200)]
    assert (bot.order("BUY", "LIMIT", price=2900)["code"], bot.status) == (-1000, 502)
    assert len(venue.orders()) == 1
    calls = {
        "did you mean.*myTrades": {"path": "mytrades"},
        "did you mean.*order.cancel": {"method": "order.cancell"},
        "no route has": {"method": "PATCH", "path": "klines"},
        "status": {"status": 200},
        "not an HTTP status": {"status": 599},
    }
    for message, arguments in calls.items():
        with pytest.raises(ValueError, match=message):
            venue.fail_next(**arguments)


@slow
async def test_a_websocket_call_fails_by_its_own_name_or_its_rest_twins(venue):
    async def send(number, method, **params):
        params = signed(bot.key, apiKey=bot.key.key, **params)
        await socket.send_json({"id": number, "method": method, "params": params})

    async def answer():
        found = await socket.receive_json(timeout=TIMEOUT_S)
        return found["id"], found["status"], found.get("error", {}).get("code")

    order = rest(bot := Bot(venue))
    venue.fail_next(method="order.status", status=500, code=-1001)
    venue.time_out_next(method="DELETE", path="order", accepted=False)
    venue.time_out_next(silent=True)
    async with (
        aiohttp.ClientSession() as http,
        http.ws_connect(f"{venue.ws_url}/ws-api/v3") as socket,
    ):
        for number, method in enumerate(["order.status", *["order.cancel"] * 2, "order.status"]):
            await send(number, method, **order)

        answers = [await answer() for _ in range(3)]

    assert answers == [(0, 500, -1001), (1, 503, -1007), (3, 200, None)]
    assert venue.orders()[0].status == "canceled"
    assert 'WS > {"id": 2, "method": "order.cancel"' in (text := venue.transcript())
    assert "FAULT order.cancel: carried out, no answer" in text
    assert 'WS < {"id":1,"status":503' in text
    assert bot.key.key not in text


@slow
def test_the_report_of_a_fix_cancel_is_lost(venue):
    with fix_session(venue) as (send, receive):
        send("D", "11=a|55=ETH-USDT|54=1|38=1|40=2|44=2900|60=NOW")
        assert receive(11, 39) == "a 0"
        venue.time_out_next()
        send("F", "11=b|41=a|55=ETH-USDT|54=1|60=NOW")
        send("D", "11=c|55=ETH-USDT|54=1|38=1|40=2|44=2900|60=NOW")

        assert receive(11, 39) == "c 0"
    assert [one.status for one in venue.orders()] == ["canceled", "new"]
    assert "FIX > 35=F|34=3|11=b|41=a|" in (text := venue.transcript())
    assert "FIX < 35=8|" in text
    assert venue.keys["alice"].secret not in text


def test_a_fix_order_meets_its_fault_after_others_of_its_shape(venue):
    with fix_session(venue) as (send, receive):

        def answer_to(name):
            send("D", f"11={name}|55=ETH-USDT|54=1|38=1|40=2|44=2900|60=NOW")
            return receive(11, 39)

        assert [answer_to(name) for name in "abc"] == ["a 0", "b 0", "c 0"]
        venue.rate_limit_next()

        assert answer_to("d") == "d 8"


def test_the_transcript_is_bounded_and_printable_and_keeps_the_faults(venue):
    bot = Bot(venue)
    assert venue.transcript() == "no request has reached the venue since its reset"
    venue.fail_next(path="time", message="\x1b[2J\u202e\n" * 100)
    for _ in range(MESSAGES_MAX):
        bot.get("time")
    bot.order("BUY", "LIMIT", price=2900, newClientOrderId="mine")
    venue.drop_next(containing="\x1b[31m")

    lines = venue.transcript().split("\n")

    assert all(line.isprintable() and len(line) < LINE_CHARS + 30 for line in lines)
    assert len(lines) <= MESSAGES_MAX + FAULTS_MAX
    assert any("FAULT GET /api/v3/time: not carried out, status 503" in line for line in lines)
    assert "REST > POST /api/v3/order?newClientOrderId=mine&" in lines[-3]
    assert "&signature=...&" in lines[-3]
    assert 'REST < 200 OK {"symbol":"ETHUSDT"' in lines[-2]
