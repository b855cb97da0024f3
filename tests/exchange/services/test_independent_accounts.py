"""Two investors of one broker are strangers to each other (R10.3)."""

from __future__ import annotations

import io

import msgspec
import pytest

from exchange.api.v1 import algo_service_pb2 as algo
from exchange.api.v1 import audit_service_pb2 as audit
from exchange.api.v1.common_pb2 import (
    EXEC_TYPE_CANCEL_REJECTED,
    EXEC_TYPE_NEW,
    EXEC_TYPE_TRADE,
    RejectReason,
)
from exchange.client import new_order
from exchange.model.orders.identity import session_scope
from exchange.services.audit.heads import KeyList, NotAuthentic
from exchange.services.audit.proofs import verify
from tests.service_rig import refusal, venue
from tests.waiting import eventually


def reason(outcome):
    return RejectReason.Name(outcome.reports[0].reject_reason).removeprefix("REJECT_REASON_")


async def investors(v):
    """Clients of ann and ben, each with an account at the broker alice."""
    found = []
    for name in ("ann", "ben"):
        await v.admin.create_account("alice", name)
        await v.admin.adjust_cash("alice", name, "USD", "20000", reason="deposit")
        token = await v.user_token(name, "investor", member="alice", account=name)
        found.append(v.client(token=token))
    return found


async def test_they_use_the_same_ids_trade_together_and_see_only_their_own(tmp_path):
    async with venue(tmp_path, secure=True) as v:
        (ann, ben), broker = await investors(v), v.client("alice")
        await v.admin.adjust_position("alice", "ben", "ABC", 10, price="100", reason="delivery")
        independent = [row.independent for row in await v.admin.list_accounts("alice")]
        assert independent == [False, True, True]
        async with ann.executions() as live:
            start = v.node.core.last_seq + 1
            await ben.submit_order("ABC", "sell", 10, "100", cl_ord_id="1")
            await broker.submit_order("ABC", "buy", 1, "90", cl_ord_id="1")
            await ann.submit_order("ABC", "buy", 4, "100", cl_ord_id="1", stp_mode="cancel_resting")
            await ben.submit_order("ABC", "buy", 1, "90", cl_ord_id="2")
            assert await refusal(ann.cancel_order("2")) == "UNKNOWN_ORDER"
            assert reason(await ann.cancel_order("1")) == "TOO_LATE"
            async with ann.executions(start) as replayed:
                for stream in (live, replayed):
                    reports = [await anext(stream) for _ in range(3)]
                    kinds = [EXEC_TYPE_NEW, EXEC_TYPE_TRADE, EXEC_TYPE_CANCEL_REJECTED]
                    assert [(x.exec_type, x.account) for x in reports] == [
                        (k, "ann") for k in kinds
                    ]

        sizes = [(await one.get_order("1")).order_qty for one in (ann, ben, broker)]
        assert sizes == [4, 10, 1]
        assert (await broker.get_order("1", account="ben")).leaves_qty == 6
        assert (await broker.get_order("2")).account == "ben"
        assert await refusal(ann.get_order("2")) == "UNKNOWN_ORDER"
        assert [row.cl_ord_id for row in await ben.list_orders(live_only=True)] == ["1", "2"]
        command = new_order("ABC", "buy", 1, 1, cl_ord_id="3")
        command.id_scope = session_scope("DESK")
        assert await refusal(ann.send(command)) == "INVALID_FIELD"


async def test_a_broker_can_still_withdraw_a_customers_order_in_flight(tmp_path):
    async with venue(tmp_path, secure=True) as v:
        await investors(v)
        broker = v.client("alice")
        assert reason(await broker.cancel_order("late", cl_ord_id="late")) == "UNKNOWN_ORDER"
        late = await broker.submit_order("ABC", "buy", 1, "90", cl_ord_id="late", account="ann")
        assert reason(late) == "DUPLICATE_CL_ORD_ID"
        await broker.submit_order("ABC", "buy", 1, "90", cl_ord_id="early", account="ann")
        probe = await broker.cancel_order("early", cl_ord_id="early")
        assert reason(probe) == "DUPLICATE_CL_ORD_ID"


async def test_new_accounts_are_cash_accounts_where_the_venue_requires_it(tmp_path):
    async with venue(tmp_path, edition=None) as v:
        await v.admin.require_cash_accounts()
        await v.admin.create_member("fresh")
        await v.admin.create_account("alice", "second")
        sales = [
            await v.client(member).submit_order("ABC", "sell", 5, "100", account=account)
            for member, account in (("fresh", ""), ("alice", "second"), ("alice", "alice"))
        ]
        assert [reason(sale) for sale in sales] == ["INSUFFICIENT_POSITION"] * 2 + ["UNSPECIFIED"]


async def test_an_investor_sees_and_stops_its_own_parent_orders(tmp_path):
    async with venue(tmp_path, "algos", secure=True) as v:
        ann, ben = await investors(v)
        terms = {"symbol": "ABC", "side": "buy", "qty": "100", "strategy": "twap", "duration": "1h"}
        first, second = [
            (await ann.call(algo.SubmitParentRequest(request_id=name, **terms))).parent.parent_id
            for name in "ab"
        ]

        async def live(client):
            found = await client.call(algo.ListParentsRequest(live_only=True))
            return [parent.parent_id for parent in found.parents]

        assert await live(ben) == []
        assert await refusal(ben.call(algo.CancelParentRequest(parent_id=first))) == "NOT_FOUND"
        await ann.call(algo.CancelParentRequest(parent_id=first))
        await ben.mass_cancel()

        async def only_left(wanted):
            return await live(ann) == wanted

        await eventually(lambda: only_left([second]))
        await ann.mass_cancel()
        await eventually(lambda: only_left([]))


async def test_a_party_gets_a_receipt_that_does_not_name_the_other(tmp_path):
    async with venue(tmp_path, "audit", secure=True) as v:
        ann, ben = await investors(v)
        await v.client("bob").submit_order("ABC", "sell", 3, "100")
        await ann.submit_order("ABC", "buy", 3, "100")
        listed = (await ann.call(audit.GetAuditKeysRequest())).document
        keys = msgspec.json.decode(listed, type=KeyList).keys

        text = (await ann.call(audit.GetOwnReceiptRequest(trade_id=1))).document

        (record,) = verify(io.BytesIO(text.encode()), keys).records
        assert (record.trade["buyer"], record.trade["qty"]) == ("alice/ann", "3")
        assert "seller" not in record.trade
        assert await refusal(ben.call(audit.GetOwnReceiptRequest(trade_id=1))) == "NOT_FOUND"
        with pytest.raises(NotAuthentic, match="signature"):
            verify(io.BytesIO(text.replace('"qty": "3"', '"qty": "30"').encode()), keys)
