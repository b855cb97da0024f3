"""Many callers on one stream, each with its own rights, limits and sessions."""

from __future__ import annotations

import asyncio
from contextlib import aclosing

import pytest

from exchange.api.v1 import order_service_pb2 as pb
from exchange.client import (
    AsyncClient,
    AuthenticationError,
    ClientError,
    OverloadedError,
    PermissionDeniedError,
    SeqNotAvailableError,
    cancel_order,
    instrument,
    kill_target,
    new_order,
)
from exchange.client.channel.order_channel import error_in
from exchange.client.errors import read_fault
from exchange.client.orders import shared_session, shared_stream
from exchange.client.transport import route
from exchange.config.node_config import LimitsConfig
from exchange.errors import OutcomeUnknown
from exchange.node.market import member_rates
from exchange.rpc.access.key_auth import Delegation
from exchange.rpc.access.principal import Principal
from replication.local_log import LocalLog
from tests.exchange.client.conftest import order_count
from tests.exchange.node_api import venue as gateway
from tests.waiting import eventually

ALICE, BOB = Principal(member="alice", address="10.0.0.1"), Principal(member="bob")


def acting(service, principal):
    return service.view(Delegation("web", None, principal).metadata())


def order(name=None, side="buy", price="1.00", **fields):
    return new_order("ABC", side, 1, price, cl_ord_id=name, **fields)


async def on_channel(client):
    """Open the channel, so that the client's next commands use it."""
    channel, _ = await client.open_channel(client.line)
    return channel


async def post(session, *commands):
    done = asyncio.get_running_loop().create_future()
    session.post(commands, done.set_result)
    return await done


async def log_on(client, **options):
    ended = asyncio.get_running_loop().create_future()
    return await client.shared_session(on_end=ended.set_result, **options), ended


async def has_no_live_orders(client):
    return not await order_count(client, live_only=True)


@pytest.fixture(params=["channel", "released node"])
def any_node(request, monkeypatch):
    """A released node answers UNIMPLEMENTED, as every node does for an unknown RPC."""
    if request.param != "channel":
        monkeypatch.setattr(route, "ORDER_CHANNEL", route.ORDER_CHANNEL + "OfTheFuture")


async def test_one_message_carries_all_callers_and_each_is_audited(venue, ops, monkeypatch):
    call, messages = (await on_channel(ops)).call, []
    write = call.write
    monkeypatch.setattr(call, "write", lambda raw: messages.append(raw) or write(raw))
    clients = [acting(ops, who) for who in (ALICE, BOB)]

    outcomes = await asyncio.gather(*(client.send(order()) for client in clients * 5))

    assert [one.reports[0].account for one in outcomes] == ["alice", "bob"] * 5
    assert {one.header.log_index for one in outcomes} == {x.reports[0].log_index for x in outcomes}
    assert len([message for message in messages if message]) == 1
    log = venue.node._host._server._credentials.access_log  # noqa: SLF001
    origins = [
        (event.member, event.address, event.gateway, event.command_count)
        for event in log.read(0, 1000)
        if event.kind == "command" and event.member
    ]
    assert origins == [("alice", "10.0.0.1", "web", 5), ("bob", "127.0.0.1", "web", 5)]


async def test_results_and_errors_are_those_of_the_unary_calls(venue, ops):
    await ops.create_instrument(
        instrument("CL", "equity", currency="USD", mic="XLOC", tick_size="0.01", price_decimals=12)
    )
    await ops.create_account("alice", "kid")
    investor = Principal(member="alice", user="ivy", role="investor", account="kid")
    callers = [ALICE, investor, Principal(member="nobody"), ALICE._replace(scopes=frozenset())]

    async def tried(service, prefix):
        found = []
        for number, who in enumerate(callers):
            name = f"{prefix}{number}"
            commands = [
                order(name, account="alice"),
                order(name, account="alice"),
                order(f"{name}k"),
                pb.NewOrder(cl_ord_id=f"{name}s", symbol="ABC"),
                order("x" * 37),
                order(f"{name}l", account="x" * 2000),
                new_order("CL", "buy", 1, 10**9, cl_ord_id=f"{name}c"),
                cancel_order(f"{prefix}0k" if number else "none", cl_ord_id=f"{name}x"),
                cancel_order(name, cl_ord_id=f"{name}y"),
            ]
            for command in commands:
                try:
                    reports = (await service(who).send(command)).reports
                    found.append([(r.exec_type, r.reject_reason, r.poss_dup) for r in reports])
                except ClientError as error:
                    text = error.message.replace(f"'{prefix}", "'")
                    found.append((type(error), error.reason, error.field, text))
        return found

    unary = await tried(lambda who: acting(ops, who).view(("x-request-id", "unary")), "u")
    assert not ops.line.order_channels
    await on_channel(ops)
    assert await tried(lambda who: acting(ops, who), "c") == unary
    assert {row[1] for row in unary if isinstance(row, tuple)} >= {
        *("INVALID_FIELD", "PRICE_SCALE_REQUIRED", "NOT_YOURS"),
        *("UNKNOWN_ORDER", "UNKNOWN_PRINCIPAL", "PERMISSION_DENIED"),
    }


async def test_a_member_cannot_act_for_another(alice):
    await on_channel(alice)
    with pytest.raises(PermissionDeniedError):
        await acting(alice, BOB).send(order())
    with pytest.raises(PermissionDeniedError):
        await log_on(acting(alice, BOB))
    assert not (await alice.send(order())).is_rejected


async def test_key_revocation_ends_only_that_keys_lanes(ops, alice):
    key = (await ops.create_api_key(member="alice", scopes=["read", "trade"])).key
    keyed = acting(ops, ALICE._replace(credential=key, scopes=frozenset({"read", "trade"})))
    session, ended = await log_on(keyed, cancel_on_disconnect=True)
    other, _ = await log_on(acting(ops, BOB))
    await post(session, order())
    await keyed.send(order(tif="IOC"))

    await ops.revoke_api_key(key)

    with pytest.raises(AuthenticationError):
        await keyed.send(order())
    assert (await ended).reason == "INVALID_TOKEN"
    await eventually(lambda: has_no_live_orders(alice))
    assert (await post(other, order()))[0].reports[0].order_id


@pytest.mark.usefixtures("any_node")
async def test_shared_sessions_preserve_order_and_end_independently(ops, alice, bob):
    first, _ = await log_on(acting(ops, ALICE), cancel_on_disconnect=True)
    second, killed = await log_on(acting(ops, BOB), cancel_on_disconnect=True)
    results = []
    for number in range(20):
        first.post([order(f"a{number}"), order(f"b{number}")], results.extend)
    last = await post(first, pb.NewOrder(), cancel_order("a19"))
    await post(second, order())

    assert [one.reports[0].cl_ord_id for one in results[::2]] == [f"a{n}" for n in range(20)]
    assert {one.reports[0].session_id for one in results} == {first.logon.session_id}
    assert (last[0].fault.reason, last[1].reports[0].canceled_qty) == ("INVALID_FIELD", 1)
    first.post([order()], results.extend)
    first.close()
    await eventually(lambda: has_no_live_orders(alice))
    assert (await order_count(alice), await order_count(bob, live_only=True)) == (41, 1)
    await ops.close()
    assert (await killed).reason == "CLIENT_CLOSED"
    await eventually(lambda: has_no_live_orders(bob))


async def test_a_kill_switch_stops_one_session(ops):
    (one, _), (other, _) = [await log_on(acting(ops, ALICE)) for _ in range(2)]
    await ops.engage_kill_switch(kill_target("session", session_id=one.logon.session_id), "test")
    assert (await post(one, order()))[0].reports[0].reject_reason
    assert not (await post(other, order()))[0].reports[0].reject_reason


@pytest.mark.usefixtures("any_node")
async def test_restart_ends_shared_sessions_but_calls_are_retried(venue, alice):
    session, ended = await log_on(alice)
    await alice.send(order())
    await venue.stop()
    assert (await ended).reason == "STOPPING"
    with pytest.raises(ClientError):
        session.post([order()], print)
    waiting = asyncio.create_task(alice.send(order()))
    await venue.start()
    assert not (await waiting).is_rejected
    assert await order_count(alice) == 2


async def test_a_command_whose_answer_is_lost_takes_effect_once(proxy, alice):
    async with AsyncClient(proxy.address, member="alice") as client:
        await on_channel(client)
        proxy.answers.is_dropping = True
        waiting = asyncio.create_task(client.send(order()))
        await eventually(lambda: order_count(alice))
        proxy.cut()
        proxy.answers.is_dropping = False
        outcome = await waiting
    assert (outcome.poss_dup, await order_count(alice)) == (True, 1)


@pytest.mark.usefixtures("any_node")
async def test_unread_stream_does_not_block_other_lanes(ops, monkeypatch):
    monkeypatch.setattr(shared_stream, "WINDOW_BYTES", 1000)
    alice = acting(ops, ALICE)
    async with aclosing(alice.execution_pages(shared=True)) as pages:
        await anext(pages)
        for number in range(40):
            await alice.send(order(f"o{number}"))
        for channel in ops.line.order_channels.values():
            held = [len(getattr(lane, "_messages", ())) for lane in channel.lanes.values()]
            assert max(held, default=0) < 20
        names = []
        while len(names) < 40:
            names += [report.cl_ord_id for report in (await anext(pages)).reports]
    assert names == [f"o{number}" for number in range(40)]
    with pytest.raises(SeqNotAvailableError):
        await anext(alice.execution_pages(10**6, shared=True))


async def test_a_flood_is_refused_at_once_and_cancels_and_others_get_through(monkeypatch):
    monkeypatch.setattr(member_rates, "BURST_S", 100.0)
    async with (
        gateway.Venue(limits=LimitsConfig(member_rate=1)) as venue,
        AsyncClient(f"127.0.0.1:{venue.server.port}", operator="ops") as service,
    ):
        m1, m2 = (acting(service, Principal(member=name)) for name in ("m1", "m2"))
        session, _ = await log_on(m1)
        await post(session, *(order(f"o{number}") for number in range(170)))
        hasty = m1.for_gateway(10)

        mixed, cancel, other, *flood = await asyncio.gather(
            post(session, order(), cancel_order("o0"), order()),
            hasty.send(cancel_order("o1")),
            m2.send(order()),
            *(hasty.send(order()) for _ in range(200)),
            return_exceptions=True,
        )

        assert [one.fault.reason for one in mixed] == ["RATE_EXCEEDED", "", "RATE_EXCEEDED"]
        assert mixed[1].reports[0].orig_cl_ord_id == "o0"
        assert cancel.reports[0].orig_cl_ord_id == "o1"
        assert not other.is_rejected
        assert {(type(one), one.reason) for one in flood} == {(OverloadedError, "RATE_EXCEEDED")}
        await service.engage_kill_switch(kill_target("member", member="m1"), "flood")
        assert await has_no_live_orders(m1)


async def test_in_flight_limit_rejects_orders_but_admits_cancels(alice, monkeypatch):
    monkeypatch.setattr(shared_session, "UNANSWERED_MAX", 4)
    session, _ = await log_on(alice)
    session.post([order(f"o{number}") for number in range(4)], len)
    with pytest.raises(OverloadedError, match="4 commands"):
        session.post([order()], len)
    assert (await post(session, cancel_order("o3")))[0].reports[0].canceled_qty == 1


@pytest.mark.usefixtures("loop_clock", "long_attempts")
async def test_a_post_beyond_the_limits_of_a_message_is_split():
    async with (
        gateway.Venue(limits=LimitsConfig(session_commands=3)) as venue,
        AsyncClient(f"127.0.0.1:{venue.server.port}", member="m1") as client,
    ):
        session, _ = await log_on(client)
        results = await post(session, *(order(f"o{number}") for number in range(10)))
        outcomes = await asyncio.gather(*(client.send(order()) for _ in range(10)))
    assert [one.reports[0].cl_ord_id for one in results] == [f"o{n}" for n in range(10)]
    assert {(one.attempts, one.is_rejected) for one in outcomes} == {(1, False)}


@pytest.mark.parametrize(
    ("lanes", "expected"),
    [
        (b"\xff", "MALFORMED_MESSAGE"),
        ([{"open": {}}, {"open": {}}], "INVALID_FIELD"),
        ([{"open": {}, "commands": b"\xff"}], "MALFORMED_MESSAGE"),
        ([{"open": {}, "commands": b"\x12\x00" * 5000}], "TOO_MANY_COMMANDS"),
        ([{"open": {"session": {}}, "commands": b"\x12\x00"}], "LOGON_EXPECTED"),
        ([{"open": {"stream_rpc": "NoSuch"}}], "INVALID_FIELD"),
        ([{"open": {"stream_rpc": "GetOrder"}}], "INVALID_FIELD"),
        ([{"open": {"delegation": "{"}}], "OPERATOR_REQUIRED"),
    ],
)
async def test_protocol_violation_returns_a_specific_reason(lanes, expected):
    raw = lanes if lanes == b"\xff" else pb.OrderChannelRequest(lanes=lanes).SerializeToString()
    async with gateway.Venue() as venue:
        method = venue.channel.stream_stream(
            route.ORDER_CHANNEL, None, pb.OrderChannelResponse.FromString
        )
        call = method(metadata=gateway.M1)
        await call.write(raw)
        await call.read()
        response = await call.read()
        call.cancel()
    status = response.end if response.HasField("end") else response.lanes[0].status
    assert read_fault(error_in(status)).reason == expected


async def test_channel_ends_cleanly_when_its_key_is_revoked(venue, ops):
    key = await ops.create_api_key(member="alice", scopes=["read", "trade"])
    async with AsyncClient(venue.endpoint, token=f"{key.key}:{key.secret}") as client:
        channel = await on_channel(client)
        await ops.revoke_api_key(key.key)
        await eventually(lambda: channel.ending)
    assert channel.ending.is_settled
    assert read_fault(channel.ending.error).reason == "INVALID_TOKEN"


async def test_an_isolated_primary_ends_the_sessions_that_wait_for_it(venue, ops, monkeypatch):
    (waiting, ended), (idle, _) = [await log_on(acting(ops, who)) for who in (ALICE, BOB)]
    uncommitted = []
    with monkeypatch.context() as patch:
        patch.setattr(venue.node.core, "submit_to", lambda *args, **_: uncommitted.append(args))
        waiting.post([order()], len)
        await eventually(lambda: uncommitted)
        patch.setattr(LocalLog, "may_serve", False)
        patch.setattr(LocalLog, "is_cut_off", True)
        assert (await ended).reason == "NO_LEASE"
    uncommitted[0][3](OutcomeUnknown("the leadership has ended"))
    assert (await post(idle, order()))[0].reports[0].order_id
