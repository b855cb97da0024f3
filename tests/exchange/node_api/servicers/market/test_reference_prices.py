"""A far reference price needs a confirmation, and a second person where terms do."""

from __future__ import annotations

import pytest

from exchange.client import ClientError
from exchange.client.messages import Instrument
from exchange.rpc.catalogue import request_for
from tests.service_rig import refusal, venue
from tests.web_rig import web_venue


async def reprice(client, price, **options):
    changed = Instrument(symbol="ABC", reference_price=price * 10**9)
    await client.update_instrument(changed, ["reference_price"], **options)


async def reference(client):
    return (await client.get_instrument("ABC")).reference_price // 10**9


async def test_only_edition_05_asks(tmp_path):
    async with venue(tmp_path) as v:
        await reprice(v.admin, 105)
        with pytest.raises(ClientError, match=r"1050 of ABC .* 105\..*`confirm_far_price`"):
            await reprice(v.admin, 1050)
        assert await reference(v.admin) == 105
        await reprice(v.admin, 1050, confirm_far_price=True)
        await v.admin.set_edition("0.4")
        await v.admin.call(request_for("SetApprovalPolicy", kinds=["terms"]))
        await reprice(v.admin, 10)
        await reprice(v.admin, 500, confirm_far_price=True)


async def test_staff_need_a_second_person_and_services_do_not(tmp_path):
    async with venue(tmp_path, "clearing", secure=True) as v:
        ada, bea = [v.client(token=await v.user_token(x, "admin")) for x in ("ada", "bea")]
        await ada.call(request_for("SetApprovalPolicy", kinds=["terms"]))
        await reprice(ada, 101, confirm_far_price=True)
        assert await refusal(reprice(ada, 50)) == "FAR_PRICE"
        assert await refusal(reprice(ada, 50, confirm_far_price=True)) == "APPROVAL_REQUIRED"
        (held,) = (await bea.list_approvals()).approvals
        assert "50 of ABC is more than 5 % below the valuation price 101" in held.summary
        await bea.call(request_for("DecideApproval", id=held.id, approve=True))
        assert await reference(ada) == 50
        await reprice(v.context("clearing").client, 25)
        assert await reference(ada) == 25


async def test_rest_confirms_with_the_id_of_its_preview(tmp_path):
    async with web_venue(tmp_path, secure=True) as v:
        http = await v.http(token=await v.user_token("ada", "admin"))
        body = {"venue": {"instruments": [{"symbol": "ABC", "reference_price": "50"}]}}
        assert "previewId" in (await http.post("/admin/venue", body, status=422))["detail"]
        found = await http.post("/admin/venue", body | {"validateOnly": True})
        await http.post("/admin/venue", body | {"previewId": found["previewId"]})
        assert await reference(v.admin) == 50
