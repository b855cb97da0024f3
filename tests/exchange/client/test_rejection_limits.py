"""A rejection names the tick, lot or limit that was in force, once, by every route."""

from __future__ import annotations

import pytest
from grpc import aio

from exchange.api.v1 import order_service_pb2 as pb
from exchange.api.v1.common_pb2 import OrderTerms
from exchange.api.v1.order_service_pb2_grpc import OrderServiceStub
from exchange.client import AsyncClient, Quote, instrument, new_order
from exchange.client.messages import AccountLimits
from exchange.client.rejections import explain_rejection
from exchange.model.reject import TEXT
from exchange.node_api.session.codec_choice import BUILT_CODECS, build_codec

ALICE = (("lockstep-member", "alice"),)
DOLLAR = 10**9
COIN = 10**8
CENT = "0.01 USD (on the wire 10000000, in units of 1e-9)"
NICKEL = "0.05 USD (on the wire 50000000, in units of 1e-9)"
TABLE = "0.01 USD, 0.05 from 100 (on the wire in units of 1e-9)"
LOT = "0.00001 ETH-USD (on the wire 1000, in units of 1e-8)"
MAX_QTY = "; the instrument's maximum is 50 ETH-USD (on the wire 5000000000, in units of 1e-8)"
ETH = instrument(
    "ETH-USD",
    "crypto",
    currency="USD",
    mic="XLOC",
    tick_size="0.01",
    tick_table="100:0.05",
    qty_decimals=8,
    lot_size=1000,
    min_order_qty="0.001",
    max_order_qty="50",
    max_order_value="2000",
    min_order_notional="5",
)
STOP = {"ord_type": "stop_limit", "terms": OrderTerms(stop_price=1)}
ORDERS = [
    (COIN, 99, {}, f": {CENT} at this price"),
    (COIN, 100 * DOLLAR + DOLLAR // 100, {}, f": {NICKEL} at this price"),
    (COIN, DOLLAR * 9, STOP, f": the tick is {TABLE}"),
    (1, DOLLAR, {}, f": {LOT}"),
    (COIN, DOLLAR * 9, {"terms": OrderTerms(display_qty=COIN // 2 + 1)}, f": the lot is {LOT}"),
    (1000, 10**6 * DOLLAR, {}, ": 0.001 ETH-USD (on the wire 100000, in units of 1e-8)"),
    (51 * COIN, DOLLAR, {}, MAX_QTY),
    (1 << 50, DOLLAR, {}, MAX_QTY),
    (COIN, DOLLAR, {}, ": 5 USD"),
    (40 * COIN, 60 * DOLLAR, {}, "; the instrument's maximum is 2000 USD"),
]


@pytest.fixture(params=BUILT_CODECS)
def codec(request, monkeypatch):
    monkeypatch.setattr(
        "exchange.node_api.server.build_codec", lambda _name: build_codec(request.param)
    )


@pytest.fixture
async def ops(codec, venue):
    async with AsyncClient(venue.endpoint, operator="ops") as client:
        await client.create_instrument(ETH)
        await client.open_session("ETH-USD")
        yield client


def figures(report):
    assert report.text.startswith(TEXT[report.reject_reason])
    return report.text.removeprefix(TEXT[report.reject_reason])


def commands(prefix):
    return [
        new_order("ETH-USD", "buy", qty, price, cl_ord_id=f"{prefix}{number}", **more)
        for number, (qty, price, more, _) in enumerate(ORDERS)
    ]


async def streamed(client, first, count):
    async with client.executions(first.exec_id) as stream:
        return [await anext(stream) for _ in range(count)]


async def test_calls_sessions_and_streams_give_the_limit(ops, venue, alice):
    expected = [row[-1] for row in ORDERS]
    async with aio.insecure_channel(venue.endpoint) as channel:
        submit = OrderServiceStub(channel).SubmitOrder
        requests = [pb.SubmitOrderRequest(order=one) for one in commands("u")]
        unary = [(await submit(one, metadata=ALICE)).reports[0] for one in requests]
    sent = [(await alice.send(one)).reports[0] for one in commands("c")]
    async with alice.order_session() as session:
        in_session = [one.reports[0] for one in await session.send(commands("s"))]

    for reports in (unary, sent, in_session, await streamed(alice, unary[0], len(ORDERS))):
        assert [figures(one) for one in reports] == expected


async def test_a_replace_and_a_quote_give_the_limit(ops, alice):
    await alice.submit_order("ETH-USD", "buy", COIN, 9 * DOLLAR, cl_ord_id="a")

    assert figures((await alice.replace_order("a", price=99)).reports[0]) == f": {TABLE}"
    assert figures((await alice.replace_order("a", qty=1)).reports[0]) == f": {LOT}"
    quoted = await alice.mass_quote([Quote("ABC", (1, 99))])
    assert figures(quoted.results[0].reports[0]) == f": {CENT}"


async def test_an_old_report_never_gets_a_newer_limit(ops, venue, alice):
    async def rejected():
        return (await alice.submit_order("ABC", "buy", 1, 99)).reports[0]

    before = await rejected()
    changed = instrument("ABC", "equity", currency="USD", mic="XLOC", tick_size="0.05")
    changed.static_band_bp = 5000
    await ops.update_instrument(changed, ["static_band_bp"])
    assert await streamed(alice, before, 1) == [before]

    await ops.update_instrument(changed, ["tick_size"])
    after = await rejected()
    assert (figures(before), figures(after)) == (f": {CENT}", f": {NICKEL}")
    assert [figures(one) for one in await streamed(alice, before, 2)] == ["", f": {NICKEL}"]

    await ops.snapshot()
    await venue.stop()
    await venue.start()
    assert figures((await streamed(alice, before, 1))[0]) == ""
    assert figures(await rejected()) == f": {NICKEL}"


async def test_the_client_explains_alike_with_and_without_the_servers_figures(venue, alice):
    async with AsyncClient(venue.endpoint, operator="ops") as ops:
        await ops.create_instrument(ETH)
        await ops.open_session("ETH-USD")
    explained = []
    for command in commands("e"):
        report = (await alice.send(command)).reports[0]
        explained.append(await explain_rejection(alice, report))
        report.text = TEXT[report.reject_reason]  # as from a server of release 0.5
        assert await explain_rejection(alice, report) == explained[-1]

    assert explained[0] == "price must be a multiple of the tick size: 0.01 USD at this price"
    assert explained[3] == "order_qty must be a multiple of the lot size: 0.00001 ETH-USD"
    assert explained[6] == "quantity 51 is above the instrument's maximum of 50 ETH-USD"


async def test_an_accounts_limit_is_explained_once_under_new_and_older_rules(ops, alice):
    limits = AccountLimits(max_order_qty_display="2.5")
    await ops.set_account_limits("alice", "alice", limits)
    report = (await alice.submit_order("ETH-USD", "buy", 3 * COIN, 9 * DOLLAR)).reports[0]

    assert figures(report) == ": the account's maximum is 2.5 ETH-USD, the order is for 3"
    assert await explain_rejection(alice, report) == report.text
    report.text = TEXT[report.reject_reason] + MAX_QTY  # as under rules version 12
    explained = await explain_rejection(alice, report)
    assert explained == "quantity 3 is above the account's maximum of 2.5 ETH-USD"
