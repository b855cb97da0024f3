"""An investor sees and trades one account of a member."""

from __future__ import annotations

import pytest

from exchange.client import Terms
from tests.service_rig import refusal, venue


@pytest.mark.promise("venue/security.md", "An investor is confined to its account")
async def test_an_investor_is_confined_to_one_account(tmp_path):
    async with venue(tmp_path, secure=True) as v:
        await v.admin.create_account("alice", "ivy")
        await v.admin.adjust_cash("alice", "ivy", "USD", "1000", reason="deposit")
        ivy = v.client(token=await v.user_token("ivy", "investor", member="alice", account="ivy"))
        alice = v.client("alice")
        async with ivy.executions() as reports:
            await alice.submit_order("ABC", "buy", 7, "99", cl_ord_id="house")
            await ivy.submit_order("ABC", "buy", 2, "99", cl_ord_id="mine")
            assert (await anext(reports)).cl_ord_id == "mine"
        assert [(o.cl_ord_id, o.account) for o in await ivy.list_orders()] == [("mine", "ivy")]
        assert [one.account for one in await ivy.portfolios()] == ["ivy"]
        house = await alice.get_order(cl_ord_id="house")
        for call in (
            ivy.get_order(order_id=house.order_id),
            ivy.cancel_order(order_id=house.order_id),
            ivy.cancel_order("house"),
            ivy.submit_order("ABC", "buy", 1, "98", terms=Terms(oco="house")),
        ):
            assert await refusal(call) == "UNKNOWN_ORDER"
        assert (
            await refusal(ivy.submit_order("ABC", "buy", 1, "99", account="alice")) == "NOT_YOURS"
        )
        await ivy.mass_cancel()
        assert [order.leaves_qty for order in await alice.list_orders()] == [7, 0]
