"""What a trader with a stop sees when the index falls without a trade."""

from __future__ import annotations

import pytest

from tests.exchange.services.perpetuals.rig import closed, fund, list_perpetual
from tests.perpetual_rig import PERP, set_index, trade
from tests.web_rig import pick

OCO = {"symbol": PERP, "side": "SELL", "quantity": 10, "price": 104, "stopPrice": 97}
BRACKET = {"symbol": PERP, "side": "BUY", "quantity": 10, "price": 100, "stopLossPrice": 97}


@pytest.fixture(autouse=True)
async def alice_is_long(rig):
    await list_perpetual(rig.admin)
    await fund(rig.admin, "alice", "500")
    await fund(rig.admin, "bob", "5000")
    await trade(rig.client("alice"), rig.client("bob"), 10, "100")


async def place_stops(alice, bob, **fields):
    """The paths of the stops of an OCO and of a filled bracket."""
    await bob.order("SELL", 10, 100, symbol=PERP)
    oco = await alice.post("/order-lists/oco", OCO | fields, status=201)
    bracket = await alice.post("/order-lists/bracket", BRACKET | fields, status=201)
    return [f"/orders/{row['orderId']}" for row in (oco["orders"][0], bracket["orders"][1])]


@pytest.mark.parametrize(
    ("edition", "trigger", "status"),
    [
        ("0.4", None, "FILLED"),
        ("0.4", "TRADE", "NEW"),
        ("0.3", None, "NEW"),
        ("0.3", "mark", "FILLED"),
        ("0.3", "INDEX", "FILLED"),
    ],
)
async def test_a_list_s_stop_watches_the_chosen_price(rig, alice, bob, *, edition, trigger, status):
    await rig.admin.set_edition(edition)
    paths = await place_stops(alice, bob, stopTrigger=trigger)
    await bob.order("BUY", 20, 96, symbol=PERP)
    await set_index(rig.admin, "96")
    assert [(await alice.get(path))["status"] for path in paths] == [status, status]


async def test_a_stop_is_checked_against_the_price_that_it_watches(rig, alice):
    await set_index(rig.admin, "96")
    for kind, body, status, words in (
        ("oco", OCO, 422, "below the mark at 96"),
        ("bracket", BRACKET | {"stopTrigger": "INDEX"}, 422, "below the index at 96"),
        ("bracket", BRACKET | {"triggerOnMark": True}, 422, "use stopTrigger"),
        ("oco", OCO | {"stopTrigger": "BID"}, 400, "MARK"),
    ):
        assert words in (await alice.post(f"/order-lists/{kind}", body, status=status))["detail"]
    await set_index(rig.admin, "103")
    await alice.post("/order-lists/oco", OCO | {"stopPrice": 101}, status=201)


@pytest.mark.parametrize(("kind", "limit"), [("STOP", None), ("STOP_LIMIT", 95)])
async def test_a_resting_stop_shows_that_it_has_triggered(rig, alice, bob, kind, limit):
    terms = {"symbol": PERP, "orderType": kind, "stopPrice": 97, "triggerOnMark": True}
    placed = await alice.order("SELL", 10, limit, **terms)
    path, socket = f"/orders/{placed['orderId']}", await alice.socket()
    await socket.subscribe("executions")
    assert "triggered" not in placed | await alice.get(path)
    await set_index(rig.admin, "96")
    (resting,) = (await alice.get("/orders?open=true"))["orders"]
    assert pick(resting, "orderType status triggered") == [kind, "NEW", True]
    await set_index(rig.admin, "85")
    assert pick(await alice.get(path), "price triggered") == [resting["price"], True]
    assert (await alice.patch(path, {"quantity": 9}))["triggered"]
    rows = []
    while not any(row["execType"] == "REPLACED" for row in rows):
        rows += (await socket.next())["data"]
    assert all(row["order"]["triggered"] for row in rows)
    await bob.order("BUY", 9, 85, symbol=PERP)
    assert (await alice.patch(path, {"orderType": "MARKET"}))["status"] == "FILLED"


async def test_the_resting_stops_of_lists_can_be_executed(rig, alice, bob):
    oco, exit_ = await place_stops(alice, bob)
    await set_index(rig.admin, "96")
    await set_index(rig.admin, "85")
    await bob.order("BUY", 20, 85, symbol=PERP)
    refused = await alice.patch(exit_, {"orderType": "MARKET"}, status=422)
    assert "cannot be or become a market order" in refused["detail"]
    assert (await alice.patch(exit_, {"price": 85}))["status"] == "FILLED"
    await alice.patch(oco, {"orderType": "MARKET"}, status=422)
    assert (await alice.patch(oco, {"price": 85}))["status"] == "FILLED"


async def test_a_deleveraged_trader_gets_a_notice(rig, alice, bob):
    await set_index(rig.admin, "40")
    await closed(rig.admin, "bob")
    (notice,) = (await bob.get("/risk-notices"))["notices"]
    assert pick(notice, "kind account symbol") == ["deleveraging", "bob", PERP]
    assert notice["text"].startswith(f"the venue bought 10 {PERP} at 50")
    assert (await bob.get(f"/orders/{notice['orderId']}"))["forced"] == "ADL"
    assert {row["kind"] for row in (await alice.get("/risk-notices"))["notices"]} == {"liquidation"}
