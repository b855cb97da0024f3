"""The gateway link against a real node. The gRPC calls and streams give the expected values."""

# ruff: noqa: SLF001
from __future__ import annotations

import asyncio
import random
from contextlib import aclosing, closing

import pytest

from cli.local.demo.starter_market import set_up
from cli.security import pki
from exchange.api.v1 import common_pb2
from exchange.api.v1 import order_service_pb2 as pb
from exchange.client import AsyncClient, AuthenticationError, ClientError, Terms, Tls, instrument
from exchange.client.channel.command_tracker import CommandTracker
from exchange.client.errors import read_fault
from exchange.client.messages import FeeSchedule
from exchange.client.orders import report_tail
from exchange.client.orders.carriers import SessionContext
from exchange.client.transport import route, streams
from exchange.client.transport.caller import submit_plain
from exchange.config.node_config import LimitsConfig, NodeConfig, TlsConfig
from exchange.native.loop import why_unavailable
from exchange.node_api.gateway_link import connection
from exchange.node_api.session.call_lane import CallLane
from exchange.node_api.session.session_lane import SessionLane
from exchange.protocols.gateway_link import frames
from exchange.protocols.gateway_link.commands import PlainCancel, PlainOrder, PlainReplace
from exchange.protocols.gateway_link.reports import PlainReport, PlainResult
from exchange.rpc.access.principal import Principal
from replication.local_log import LocalLog
from tests.exchange.client.channel.test_order_channel import (
    ALICE,
    BOB,
    acting,
    has_no_live_orders,
    on_channel,
)
from tests.exchange.client.conftest import order_count
from tests.node_rig import running
from tests.waiting import TIMEOUT_S, eventually

pytestmark = pytest.mark.skipif(bool(why_unavailable()), reason="the native path is not built")
LIMIT, DAY, PX = pb.NewOrder(ord_type="ORD_TYPE_LIMIT").ord_type, 1, 10**9


@pytest.fixture(autouse=True)
def _patient(monkeypatch):
    monkeypatch.setattr("exchange.client.channel.gateway_link.CONNECT_S", TIMEOUT_S)
    monkeypatch.setattr("exchange.client.channel.gateway_link.GREETING_S", TIMEOUT_S)
    monkeypatch.setattr(connection, "PERMIT_NS", 10**15)
    monkeypatch.setattr(connection, "HELD_UP_NS", 2**63)


@pytest.fixture
async def service(venue, ops, long_attempts):
    return await linked(venue.node, ops)


async def linked(node, client):
    client.uses_link = True
    assert (await on_channel(client)).link
    await eventually(lambda: node.core.native.is_serving)
    return client


def order(name, side=1, qty=1, price=100, **fields):
    return PlainOrder(
        name, fields.pop("symbol", "ABC"), side, LIMIT, DAY, qty, price * PX, **fields
    )


def messages(reports):
    return [one.message() if isinstance(one, PlainReport) else one for one in reports]


class Trader:
    async def log_on(self, client, **options):
        self.machine, self.ended = CommandTracker(), asyncio.get_running_loop().create_future()
        session = SessionContext(
            client, self.machine, self._answer, self.ended.set_result, **options
        )
        self.carrier = await session.log_on()
        return self

    def _answer(self, post):
        post.tag.set_result(post.results[0])

    def send(self, command):
        result = asyncio.get_running_loop().create_future()
        self.machine.add(self.machine.encode(command), result)
        self.carrier.flush()
        return result


async def read(pages, up_to):
    found = []
    async with aclosing(pages):
        async for page in pages:
            found += page.reports
            if any(one.cl_ord_id == up_to for one in page.reports):
                break
    return found


async def tail_of(client, prefix=""):
    pages = report_tail.report_pages(client, 0, member="", source_prefix=prefix)
    await anext(pages)
    return pages


def random_command(chance, number):
    name, earlier = f"o{number}", f"o{max(number - chance.randrange(1, 9), 0)}"
    terms = chance.choice((1, 2)), chance.randrange(1, 9), chance.randrange(99, 102)
    plain = order(name, *terms, source=chance.choice(("fix:a", "")), tags=chance.choice(("", "t")))
    usual = plain, plain, PlainCancel(name, earlier), PlainReplace(name, earlier, order_qty=9)
    rare = plain.message(), order(name, symbol="NONE"), order(name, side=9), order(name, tags="\0")
    return chance.choice(usual if chance.random() < 0.9 else rare)


@pytest.mark.parametrize("prefix", ["", "fix:"])
async def test_results_and_tail_equal_the_stream_whoever_answers(venue, service, alice, prefix):
    await service.set_fee_schedule(FeeSchedule(maker_ppm=-100, taker_ppm=300))
    chance, native = random.Random(prefix), venue.node.core.native
    own, other = [await Trader().log_on(acting(service, who)) for who in (ALICE, BOB)]
    tail = asyncio.create_task(read(await tail_of(acting(service, ALICE), prefix), "last"))
    sent = {}
    for number in range(400):
        other.send(random_command(chance, number))
        sent[f"o{number}"] = own.send(random_command(chance, number))
        await (sent[f"o{number}"] if chance.random() < 0.7 else asyncio.sleep(0))
        if number == 100:
            await service.bust_trade(1, "error")
        elif number % 150 == 149 and native._granted:
            native._granted.loop.end("test")
        elif number % 150 == 20:
            await eventually(lambda: native.is_serving)
        elif number % 40 == 0:
            await service.create_account("alice", f"a{number}")
    await own.send(order("last", source="fix:a", account="a360"))

    assert messages(await tail) == await read(
        alice.execution_pages(1, source_prefix=prefix), "last"
    )
    stream = {(x.exec_id, x.side): x for x in await read(alice.execution_pages(1), "last")}
    results = {name: one.result() for name, one in sent.items() if one.result().reports}
    for name, result in results.items():
        assert result.reports[0].cl_ord_id == name
        assert messages(result.reports) == [stream[x.exec_id, x.side] for x in result.reports]
    firsts = [result.reports[0].exec_id for result in results.values()]
    assert firsts == sorted(firsts)
    fixed = [one for one in tail.result() if isinstance(one, PlainReport)]
    assert len({one.exec_type for one in fixed}) == 4
    assert any(one.commission for one in fixed)
    assert {type(one) for one in results.values()} == {PlainResult, pb.CommandResult}


async def test_a_report_travels_once_and_its_command_is_audited(venue, service):
    trader = await Trader().log_on(acting(service, ALICE), omit_reports=True)
    pages = await tail_of(acting(service, ALICE))
    assert await trader.send(order("a")) == PlainResult([])
    assert await trader.send(PlainCancel("b", "none")) == PlainResult([])
    trader.carrier.leave()

    reports = await read(pages, "b")
    assert [one.cl_ord_id for one in reports] == ["a", "b"]
    venue.node.core.catch_up()
    log = venue.node._host._server._credentials.access_log
    origins = {x.log_index: (x.member, x.address, x.gateway) for x in log.read(0, 1000)}
    assert [origins[x.log_index] for x in reports] == [("alice", "10.0.0.1", "web")] * 2


async def test_a_retry_of_a_retired_order_gets_its_state_before_later_results(service):
    await service.set_id_window(recent=1)
    trader = await Trader().log_on(acting(service, ALICE))
    for name in "abcd":
        await trader.send(order(name, qty=7))
        await trader.send(PlainCancel(f"x{name}", name))
    retry, later = await asyncio.gather(trader.send(order("a", qty=7)), trader.send(order("e")))
    assert [(x.cl_ord_id, x.poss_dup, x.order_qty) for x in retry.reports] == [("a", True, 7)]
    assert later.reports[0].cl_ord_id == "e"


async def test_a_revoked_key_enters_no_further_order(service, alice):
    key = (await service.create_api_key(member="alice", scopes=["read", "trade"])).key
    keyed = acting(service, ALICE._replace(credential=key, scopes=frozenset({"read", "trade"})))
    trader = await Trader().log_on(keyed)
    await submit_plain(keyed, order("a"))
    assert isinstance((await submit_plain(keyed, order("b")))[0], PlainReport)
    await service.put_record("fix.scope", "1/1", b"{}")  # which ends no permit
    assert isinstance(await trader.send(order("c")), PlainResult)

    await service.revoke_api_key(key)

    trader.send(order("d"))
    with pytest.raises(AuthenticationError):
        await submit_plain(keyed, order("e"))
    assert (await trader.ended).reason == "INVALID_TOKEN"
    assert await order_count(alice) == 3


async def test_an_investor_is_confined_to_its_account(service, alice):
    scaled = {"currency": "USD", "mic": "XLOC", "tick_size": "0.01", "price_decimals": 12}
    await service.create_instrument(instrument("CL", "equity", **scaled))
    await service.create_account("alice", "kid", independent=True)
    ivy = acting(service, Principal(member="alice", user="ivy", role="investor", account="kid"))
    await alice.submit_order("ABC", "sell", 1, "100")
    await submit_plain(ivy, order("first", price=1))

    reports = await submit_plain(ivy, order("a"))
    assert [(type(x), x.account, x.cum_qty) for x in reports] == [
        (PlainReport, "kid", filled) for filled in (0, 1)
    ]
    await alice.submit_order("ABC", "sell", 5, "100", terms=Terms(display=1))
    assert {x.account for x in await submit_plain(ivy, order("b"))} == {"kid"}
    for fields, reason in [
        ({"account": "alice"}, "NOT_YOURS"),
        ({"source": "fix:a"}, "INVALID_FIELD"),
        ({"id_scope": 2**31}, "INVALID_FIELD"),
        ({"symbol": "CL"}, "PRICE_SCALE_REQUIRED"),
    ]:
        with pytest.raises(ClientError) as refusal:
            await submit_plain(ivy, order("c", **fields))
        assert refusal.value.reason == reason
    with pytest.raises(ClientError, match="whole member"):
        await tail_of(ivy)


async def test_an_investor_changes_only_its_own_orders_natively(service, alice, monkeypatch):
    await service.create_account("alice", "kid", independent=True)
    ivy = acting(service, Principal(member="alice", user="ivy", role="investor", account="kid"))
    foreign = (await alice.submit_order("ABC", "buy", 1, "99", cl_ord_id="theirs")).reports[0]
    own = [(await submit_plain(ivy, order(name, price=99)))[0] for name in "abc"]
    in_python, take = [], CallLane.take
    monkeypatch.setattr(CallLane, "take", lambda *args: (in_python.append(1), take(*args)))

    replaced = await ivy.replace_order(order_id=own[1].order_id, qty=5)
    canceled = [await ivy.cancel_order("c"), await ivy.cancel_order(order_id=own[1].order_id)]
    too_late = await ivy.cancel_order("c")
    assert not in_python
    assert (replaced.reports[0].order_qty, replaced.reports[0].account) == (5, "kid")
    assert [one.reports[0].leaves_qty for one in canceled] == [0, 0]
    assert too_late.reports[0].reject_reason == common_pb2.REJECT_REASON_TOO_LATE

    for target in ({"order_id": foreign.order_id}, {"orig_cl_ord_id": "theirs"}, {"order_id": 99}):
        with pytest.raises(ClientError) as refusal:
            await ivy.cancel_order(**target)
        assert refusal.value.reason == "UNKNOWN_ORDER"
    assert (await alice.get_order(order_id=foreign.order_id)).leaves_qty == 1


async def test_a_lane_that_never_pauses_returns_to_the_loop(service, monkeypatch):
    monkeypatch.setattr("exchange.node_api.session.order_channel.OFFER_PERIOD_S", 0.01)
    monkeypatch.setattr("exchange.node_api.session.order_channel.OFFER_WAIT_S", TIMEOUT_S)
    trader = await Trader().log_on(acting(service, ALICE))
    taken, take, sent = [], SessionLane.take, []

    def take_and_send_more(lane, commands):
        """So a frame always waits when Python has answered the one before."""
        taken.append(commands)
        take(lane, commands)
        sent.append(trader.send(order(f"o{len(sent)}", price=1)))

    monkeypatch.setattr(SessionLane, "take", take_and_send_more)
    sent.append(trader.send(order("unusual", symbol="NONE")))
    await eventually(lambda: sent[-1].done() or len(sent) > 2000)

    assert len(taken) == len(sent) - 1 < 2000
    order_ids = [one.result().reports[0].order_id for one in sent[1:]]
    assert order_ids == sorted(set(order_ids))


async def test_a_member_over_its_rate_is_refused_and_another_is_not(tmp_path):
    config = NodeConfig(str(tmp_path), listen="127.0.0.1:0", limits=LimitsConfig(member_rate=5))
    async with running(config) as node, AsyncClient(node.endpoint, operator="ops") as service:
        await set_up(await linked(node, service))
        flooder, other = [await Trader().log_on(acting(service, who)) for who in (ALICE, BOB)]
        results = await asyncio.gather(*(flooder.send(order(f"o{n}")) for n in range(400)))
        assert isinstance(results[0], PlainResult)
        assert results[-1].fault.reason == "RATE_EXCEEDED"
        assert isinstance(await other.send(order("a")), PlainResult)


async def test_a_lost_link_cancels_the_orders_of_its_sessions(service, alice):
    trader = await Trader().log_on(acting(service, ALICE), cancel_on_disconnect=True)
    pages = await tail_of(acting(service, ALICE))
    await trader.send(order("a"))
    trader.carrier.channel.link.transport.abort()
    await trader.ended
    await eventually(lambda: has_no_live_orders(alice))
    await submit_plain(acting(service, ALICE), order("b"))
    reports = await read(pages, "b")
    assert [(x.cl_ord_id, x.leaves_qty) for x in reports] == [("a", 1), ("a", 0), ("b", 1)]


async def test_a_node_that_stops_answers_all_that_it_took(venue, service, alice):
    trader = await Trader().log_on(acting(service, ALICE))
    results = [trader.send(order(f"o{number}")) for number in range(2000)]
    await results[0]
    await venue.stop()
    assert (await trader.ended).reason == "STOPPING"
    await venue.start()
    assert await order_count(alice) == sum(one.done() for one in results)


async def test_an_isolated_primary_ends_a_session_that_waits_for_the_loop(
    venue, service, monkeypatch
):
    trader = await Trader().log_on(acting(service, ALICE))
    with venue.node.core.native.market, monkeypatch.context() as patch:
        trader.send(order("a"))
        patch.setattr(connection, "HELD_UP_NS", 0)
        patch.setattr(LocalLog, "may_serve", False)
        patch.setattr(LocalLog, "is_cut_off", True)
        assert (await trader.ended).reason == "NO_LEASE"


async def test_a_reader_that_falls_behind_misses_nothing(service, monkeypatch):
    monkeypatch.setattr(report_tail, "UNREAD_BYTES_MAX", 500)
    pages = await tail_of(client := acting(service, ALICE))
    for name in "abcdefghij":
        await submit_plain(client, order(name))
    reports = await read(pages, "j")
    assert "".join(one.cl_ord_id for one in reports) == "abcdefghij"
    assert [type(one) for one in (reports[0], reports[-1])] == [PlainReport, pb.ExecutionReport]


@pytest.mark.parametrize("start_seq", [0, 1])
async def test_a_tail_stays_open_while_no_page_comes_from_it(
    venue, service, monkeypatch, start_seq
):
    """The native path takes a busy session's frames, so its reader may never get a page."""
    client, taken = acting(service, ALICE), []

    def take(epoch, seq, records):
        taken.append(records)
        return True

    pages = report_tail.report_pages(
        client, start_seq, member="", source_prefix="", take_records=take
    )
    while (await anext(pages)).seq < venue.node.core.last_seq:
        pass
    lanes = (await on_channel(service)).lanes
    (tail,) = (one for one in lanes.values() if isinstance(one, report_tail._TailLane))
    monkeypatch.setattr(streams, "SILENCE_S", 0.01)
    reading = asyncio.create_task(read(pages, "never"))
    await asyncio.sleep(0.1)

    assert tail in lanes.values()
    await submit_plain(client, order("a"))
    await eventually(lambda: taken)
    reading.cancel()
    await asyncio.wait([reading])


async def test_a_silent_tail_is_opened_again(service):
    pages = await tail_of(client := acting(service, ALICE))
    lanes = (await on_channel(service)).lanes
    (tail,) = lanes.values()
    for _ in range(41):
        tail.tick()
    assert not lanes
    await submit_plain(client, order("a"))
    assert [one.cl_ord_id for one in await read(pages, "a")] == ["a"]


async def test_a_bad_frame_ends_its_link_with_a_reason(service, alice):
    record = order("a").record()
    for kind, size, content, reason in [
        (frames.RECORDS, 0, record[:-1], "INVALID_FIELD"),
        (frames.RECORDS, 0, b"\0\0" + record[2:], "INVALID_FIELD"),
        (frames.RECORDS, 0, record[:2] + b"\x09" + record[3:], "INVALID_FIELD"),
        (frames.RECORDS, 0, record[:-1] + b"\xff", "INVALID_FIELD"),
        (frames.CHANNEL, 0, b"\xff", "MALFORMED_MESSAGE"),
        (frames.MESSAGE, 2**31, b"", "MESSAGE_TOO_LARGE"),
        (9, 0, record, "INVALID_FIELD"),
    ]:
        trader = await Trader().log_on(acting(service, ALICE))
        channel, lane = trader.carrier.channel, trader.carrier.number
        channel.link.transport.write(
            frames.HEAD.pack(size or len(content), kind, lane, 1) + content
        )
        await trader.ended
        assert read_fault(channel.ending.error).reason == reason
    assert not await order_count(alice)


async def test_only_a_service_gets_a_ticket_and_it_works_once(ops, alice):
    async def offer_to(client):
        method = client.line.channel.stream_stream(route.ORDER_CHANNEL)
        call = method(metadata=client.metadata)
        return call, pb.OrderChannelResponse.FromString(await call.read()).link

    async def greet(greeting):
        reader, writer = await asyncio.open_connection("127.0.0.1", offer.port)
        writer.write(greeting)
        with closing(writer):
            return await reader.read(100)

    assert not (await offer_to(alice))[1].ticket
    _call, offer = await offer_to(ops)
    assert await greet(bytes(16)) == b""
    assert await greet(offer.ticket[:16]) == offer.ticket[16:]
    assert await greet(offer.ticket[:16]) == b""


async def test_orders_take_grpc_if_the_port_is_closed(venue, ops, caplog):
    venue.node._host._server._links._server.close()
    ops.uses_link = True
    trader = await Trader().log_on(acting(ops, ALICE), omit_reports=True)
    pages = await tail_of(acting(ops, ALICE))
    assert list((await trader.send(order("a"))).reports) == await read(pages, "a")
    assert "link_listen" in caplog.text


async def test_a_link_has_tls_if_the_api_has(tmp_path, monkeypatch):
    monkeypatch.setattr("exchange.node_api.gateway_link.listener.UNGREETED_MAX", 1)
    monkeypatch.setattr("exchange.node_api.ouch.wire_transport.HANDSHAKE_S", 3600)
    pki.init(keys := tmp_path / "pki", ["n1"], operators=["ops"])
    files = TlsConfig(*(f"{keys}/{name}" for name in ("n1.pem", "n1.key", "ca.pem")))
    config = NodeConfig(f"{tmp_path}/d", "n1", "127.0.0.1:0", tls=files)
    pems = Tls(*((keys / name).read_bytes() for name in ("ca.pem", "ops.key", "ops.pem")))
    async with running(config) as node, AsyncClient(node.endpoint, tls=pems, timeout=60) as service:
        silent, writer = await asyncio.open_connection("127.0.0.1", node._host._server._links._port)
        await set_up(await linked(node, service))
        with closing(writer):
            assert await silent.read() == b""
        trader = await Trader().log_on(acting(service, ALICE))
        assert isinstance(await trader.send(order("a")), PlainResult)
        assert trader.carrier.channel.link.transport.get_extra_info("ssl_object")
