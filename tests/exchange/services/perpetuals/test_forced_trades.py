"""A trader sees which trades the venue forced."""

from __future__ import annotations

import pytest

from exchange.api.v1.order_service_pb2 import NewOrder, SubmitOrderRequest
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.perpetuals.rig import fund, list_perpetual
from tests.perpetual_rig import PERP, set_index
from tests.web_rig import web_venue

pytestmark = pytest.mark.slow


async def test_only_the_venues_orders_are_marked(tmp_path):
    async with web_venue(tmp_path, secure=True) as v:
        await list_perpetual(v.admin)
        alice, bob = await v.http("alice"), await v.http("bob")
        for member, http, side in (("alice", alice, "BUY"), ("bob", bob, "SELL")):
            await fund(v.admin, member, "100")
            await http.order(side, "10", "100", symbol=PERP, clientOrderId="LIQ-9")
        posing = NewOrder(
            symbol=PERP, side=1, ord_type=1, order_qty=1, cl_ord_id="x", source="liquidation"
        )
        answer = await v.client("alice").call(SubmitOrderRequest(order=posing))
        assert answer.reports[0].reject_reason
        socket = await alice.socket()
        await socket.subscribe("executions")

        await set_index(v.admin, "70")

        while not (fills := [x["fill"] for x in (await socket.next())["data"] if "fill" in x]):
            pass
        assert fills[0]["forced"] == "LIQUIDATION"
        await v.caught_up()
        for http, mark in ((alice, "LIQUIDATION"), (bob, "ADL")):
            orders = (await http.get("/order-history"))["orders"]
            marks = {row["clientOrderId"]: row.get("forced") for row in orders}
            assert (marks.pop("LIQ-9"), marks.pop("x", None)) == (None, None)
            assert set(marks.values()) == {mark}
        for verb in ("fills", "history"):
            head, forced, own = (await exctl(v, "order", verb, "--member", "bob")).splitlines()
            assert (head.split()[-1], forced.split()[-1], "adl" in own) == ("forced", "adl", False)
