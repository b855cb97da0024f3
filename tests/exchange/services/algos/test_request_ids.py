"""Which requests start a parent and which repeat one, and what the gateways then report."""

from __future__ import annotations

import asyncio
import json
from functools import partial

import pytest

from exchange.api.v1.common_pb2 import Instrument
from exchange.client import AsyncClient, ClientError, OutcomeUnknownError, instrument
from exchange.client.errors import Fault
from exchange.model.store.namespaces import PARENTS
from exchange.services.algos import servicer
from tests.exchange.services.algos.rig import Algos, position
from tests.exchange.services.fix.rig import Trader
from tests.service_rig import venue
from tests.web_rig import web_venue

ORDER = "35=D|122=20200102-10:00:00|11=a|55=ABC|54=1|40=2|847=1001|38=5|44=99|111=5"
"""Its 122 fixes the date in the request id."""


async def session(v, name="ONE"):
    return await Trader(v.endpoints["fix"], await v.api_key("alice"), name).logon()


@pytest.mark.parametrize(
    ("scope", "answer", "count"), [("session", "150=0", 3), ("member", "150=8|103=6", 1)]
)
async def test_sessions_do_not_share_a_parent(tmp_path, scope, answer, count):
    async with venue(tmp_path, "algos", "fix", config={"fix": {"id_scope": scope}}) as v:
        await (await session(v)).ask(ORDER, "150=0")
        await (await session(v, "TWO")).ask(ORDER, answer)
        await (await session(v, "THREE")).ask(ORDER.replace("44=99", "44=98"), answer)
        assert len((await Algos(v.client("alice")).call("ListParents")).parents) == count


async def test_a_fix_retry_finds_the_parent_of_the_previous_release(tmp_path):
    async with venue(tmp_path, "algos", "fix") as v:
        terms = {"request_id": "fix/20200102/a", "limit": "99", "display_qty": "5"}
        key = await Algos(v.client("alice")).submit("iceberg", 5, **terms)
        await v.stop("algos")
        stored = json.loads((await v.admin.get_record(PARENTS, key)).value)
        old = {x: stored[x] for x in stored.keys() - {"source", "trading_day", "request_key"}}
        await v.admin.put_record(PARENTS, key, json.dumps(old).encode())
        await v.restart("algos")
        await (await session(v)).ask(ORDER.replace("35=D", "35=D|97=Y"), f"150=0|37={key}")


async def test_a_retry_finds_its_parent_although_no_new_one_could_start(tmp_path):
    async with venue(tmp_path, "algos", "marketdata") as v:
        submit = partial(Algos(v.client("alice")).submit, "vwap", 5, duration="2h", limit="99")
        key = await submit(request_id="first")
        await v.stop("marketdata")
        assert await submit(request_id="first") == key
        await v.admin.close_session()
        retired = Instrument(symbol="ABC", status="INSTRUMENT_STATUS_RETIRED")
        await v.admin.update_instrument(retired, ["status"])
        assert await submit(request_id="first") == key
        with pytest.raises(ClientError, match="no active instrument"):
            await submit(request_id="second")


async def test_fill_prices_are_exact(tmp_path):
    async with venue(tmp_path, "algos", "fix") as v:
        terms = {"currency": "USD", "mic": "XLOC", "tick_size": "0.000001"}
        await v.admin.create_instrument(instrument("FINE", "equity", **terms))
        await v.admin.open_session("FINE")
        fix, sell = await session(v), partial(v.client("bob").submit_order, "FINE", "sell")
        await sell(299, "123456.123456")
        await fix.ask("35=D|11=a|55=FINE|54=1|40=2|38=300|44=123456.123457|100=SMART", "150=0")
        await fix.expect("150=F|32=299|31=123456.123456")
        await sell(1, "123456.123457")
        await fix.expect("150=F|32=1|31=123456.123457")


async def end_day(admin):
    async def day():
        return (await admin.status()).nodes[0].trading_day

    before = await day()
    await admin.close_session()
    await admin.open_session()
    assert await day() == before + 1


async def test_a_routed_id_is_free_on_the_next_trading_day(tmp_path, monkeypatch):
    async with web_venue(tmp_path, "algos", orders=False) as v:
        http, alice = await v.http("alice"), Algos(v.client("alice"))
        order = partial(http.order, "BUY", "1", "100", route=True, clientOrderId="r", status=202)
        for day in (1, 2, 3):
            monkeypatch.setattr(servicer, "RETRY_HORIZON_NS", -(2**62))
            await v.client("bob").submit_order("ABC", "sell", 5, "100")
            answers = await asyncio.gather(order(), order())
            key = answers[0]["parent"]["parentId"]
            await alice.until(key, state="filled")
            assert await position(alice.client) == day
            answers.append(await order())
            await end_day(v.admin)
            monkeypatch.setattr(servicer, "RETRY_HORIZON_NS", 2**62)
            answers.append(await order())
            assert {each["parent"]["parentId"] for each in answers} == {key}
        assert sorted(each["possDup"] for each in answers) == [False, True, True, True]


async def test_an_unknown_outcome_names_the_generated_id(tmp_path, monkeypatch):
    send = AsyncClient._unary  # noqa: SLF001 - a real loss takes the whole timeout

    async def lose_answer(client, method, request):
        answer = await send(client, method, request)
        if request.DESCRIPTOR.name == "SubmitParentRequest":
            raise OutcomeUnknownError(Fault("UNAVAILABLE", "", "lost"), request.request_id, 1)
        return answer

    order = {"symbol": "ABC", "side": "buy"}
    routed = order | {"quantity": "1", "price": "99", "route": True}
    parent = order | {"qty": "1", "limit": "99", "strategy": "route"}
    async with web_venue(tmp_path, "algos", orders=False) as v:
        http = await v.http("alice")
        for path, body, field, status in (
            ("/orders", routed, "clientOrderId", 202),
            ("/algos/parents", parent, "requestId", 200),
        ):
            with monkeypatch.context() as patch:
                patch.setattr(AsyncClient, "_unary", lose_answer)
                problem = await http.post(path, body, status=503)
            assert problem["code"] == "OUTCOME_UNKNOWN"
            assert (await http.post(path, body | {field: problem[field]}, status=status))["possDup"]
        assert len((await http.get("/algos/parents"))["parents"]) == 2
