"""Any node of a cluster answers a stock gRPC client as the primary would."""

from __future__ import annotations

import asyncio
import hashlib
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from types import SimpleNamespace

import pytest
from grpc import StatusCode, aio

from chaos.rig.cluster import Cluster
from chaos.rig.site import loopback
from cli.local.demo.starter_market import set_up
from cli.security import pki
from exchange.api.v1.order_service_pb2 import ListOrdersRequest, OrderSessionRequest
from exchange.client import AsyncClient, Tls
from exchange.rpc.access.call_source import FORWARDED_KEY, FORWARDED_PEER_KEY
from exchange.services.runtime.definition import load_service
from exchange.services.runtime.hosting.host import ServiceHost
from exchange.services.runtime.settings import make_plan
from tests.stock_client import (
    ELSEWHERE,
    StockClient,
    bearer,
    bid,
    failure,
    fault,
    from_elsewhere,
    member,
)
from tests.waiting import TIMEOUT_S, eventually

ALICE = member("alice")
DIRECT = "lockstep-direct", "1"
PATIENT = {"suspect_ms": 5000, "lease_ms": 5000, "grace_ms": 6000, "shrink_ms": 10_000}
"""A busy machine must not cause a failover in the tests that have no fault."""


@asynccontextmanager
async def venue(path, *, auth="open", limits=None, edition="0.6", relayed=False):
    """Four processes with the starter market. With `auth` other than open, they have TLS."""
    site = loopback(path / "cluster", relayed=relayed)
    keys = site.identities
    tokens = path / "tokens.toml"
    digest = hashlib.sha256(b"root").hexdigest()
    tokens.write_text(f'[[token]]\nname = "root"\nrole = "operator"\nsha256 = "{digest}"\n')

    def tables_of(node):
        tables = {"limits": limits or {}, "cluster.timings": {} if relayed else PATIENT}
        own = {
            "certificate_file": f"{keys}/{node.name}.pem",
            "key_file": f"{keys}/{node.name}.key",
        }
        if auth == "token":
            tables |= {"tls": own, "auth": {"mode": "token", "token_file": str(tokens)}}
        if auth == "certificate":
            tables |= {"tls": own | {"client_ca_file": f"{keys}/ca.pem"}}
        return tables

    def tls_of(name=""):
        files = ["ca.pem", f"{name}.key", f"{name}.pem"] if name else ["ca.pem"]
        return None if auth == "open" else [(keys / file).read_bytes() for file in files]

    tls = tls_of("operator" if auth == "certificate" else "")
    access = site.access if auth == "open" else type(site.access)(Tls(*tls), {})
    if auth == "token":
        access.tokens["chaos"] = "root"
    with Cluster(path / "cluster", site=site._replace(tables_of=tables_of, access=access)) as nodes:
        async with AsyncExitStack() as cleanup:
            cleanup.push_async_callback(nodes.close)
            nodes.start()
            await nodes.wait_primary()
            admin = nodes.operator(TIMEOUT_S)
            cleanup.push_async_callback(admin.close)
            await set_up(admin)
            await admin.set_edition(edition)

            def client(name, *metadata, certificate="", **options):
                endpoint = nodes.processes[name].endpoint if name in nodes.processes else name
                return StockClient(cleanup, endpoint, *metadata, tls=tls_of(certificate), **options)

            view = await nodes.wait_whole()
            await eventually(nodes.is_level)
            others = [name for name in nodes.processes if name != view.primary]
            credentials = [bearer("root")] if auth == "token" else []
            for name in others if edition == "0.6" else ():
                own = "operator" if auth == "certificate" else ""
                await until_it_forwards(client(name, *credentials, certificate=own), view.primary)
            yield SimpleNamespace(
                nodes=nodes,
                admin=admin,
                client=client,
                cleanup=cleanup,
                keys=keys,
                primary=view.primary,
                others=others,
                standby=next(name for name in nodes.data_names if name != view.primary),
                arbiter=next(name for name in others if name not in nodes.log_names),
            )


async def until_it_forwards(operator, primary):
    """A node learns of the edition a moment after the primary."""

    async def forwards():
        with suppress(aio.AioRpcError):
            return (await operator.ListMembers()).header.node == primary

    await eventually(forwards)


async def token_of(admin, name, **options):
    made = await admin.create_api_key(member=name, scopes=["read", "trade"], **options)
    return f"{made.key}:{made.secret}"


async def access_event(client, is_wanted):
    stream = client.SubscribeAccessEvents()
    while True:
        for event in (await stream.read()).events:
            if is_wanted(event):
                stream.cancel()
                return event


@pytest.mark.promise("trading/api.md", "A forwarded call is refused exactly as a direct one")
async def test_a_forwarded_call_has_the_identity_and_the_refusals_of_a_direct_one(tmp_path):
    limits = {"message_bytes": 4096, "connection_calls": 8, "stranger_rate": 2}
    async with venue(tmp_path, auth="token", limits=limits) as it:
        token = await token_of(it.admin, "alice")
        distant = await token_of(it.admin, "bob", allowed_networks=[ELSEWHERE])
        for name in it.others:
            alice = it.client(name, bearer(token))
            answer = await alice.bid(name)
            assert answer.header.node == it.primary
            assert (await alice.GetOrder(cl_ord_id=name)).order.account == "alice"

        # A follower leaves a key that it does not know to the primary, also in a read.
        await failure(it.client("dr").GetInstrument(bearer(f"{token}x"), symbol="ABC"))
        root = it.client(it.primary, bearer("root"))
        event = await access_event(root, lambda event: event.action.endswith("GetInstrument"))
        assert event.detail.startswith("INVALID_TOKEN")

        def refused_calls(client):
            own = bearer(token), ("x-request-id", "r7")
            claim = (FORWARDED_KEY, "0" * 32), (FORWARDED_PEER_KEY, f"ipv4:{ELSEWHERE}:1")
            yield client.SubmitOrder(bearer("guess"), order=bid("x"))
            yield client.SubmitOrder(*own, member("bob"), order=bid("x"))
            yield client.SubmitOrder(*own, ("lockstep-service", "{}"), order=bid("x"))
            yield client.SubmitOrder(bearer(distant), order=bid("x"))
            yield client.SubmitOrder(bearer(distant), claim[1], order=bid("x"))
            yield client.SubmitOrder(bearer(distant), *claim, order=bid("x"))
            yield client.SubmitOrder(*own)
            yield client.SubmitOrder(*own, order=bid("x" * 5000))
            yield client.GetOrder(*own, cl_ord_id="none")
            yield client.CreateMember(*own, name="eve", request_id="eve")
            yield client.SubscribeExecutions(*own, start_seq=10**9)

        async def refusals(name):
            errors = [await failure(call) for call in refused_calls(it.client(name))]
            return [(one.code(), one.details(), dict(one.trailing_metadata())) for one in errors]

        direct, *forwarded = await asyncio.gather(*map(refusals, [it.primary, *it.others]))
        assert StatusCode.UNAVAILABLE not in {code for code, _, _ in direct}
        for found in forwarded:
            assert found[:-1] == direct[:-1]
            assert found[-1][0] is direct[-1][0] is StatusCode.OUT_OF_RANGE

        # The client's address counts for its key, and is what the audit trail gets.
        async with from_elsewhere(it.nodes.processes[it.standby].endpoint) as endpoint:
            bob = it.client(endpoint, bearer(distant))
            log_index = (await bob.bid("far")).header.log_index
            await bob.channel.close()
        event = await access_event(root, lambda event: event.log_index == log_index)
        assert (event.kind, event.member, event.address) == ("command", "bob", ELSEWHERE)

        # More streams than one connection to the primary takes hold up no order. The arbiter has
        # no keys, but does not keep this many calls in the queue of unauthenticated ones either.
        readers = [it.client(it.arbiter, bearer(token)) for _ in range(12)]
        streams = [reader.SubscribeExecutions() for reader in readers for _ in range(6)]
        await asyncio.gather(*(stream.read() for stream in streams))
        await it.client(it.arbiter, bearer(token)).bid("behind")

        await it.admin.revoke_api_key(token.partition(":")[0])
        assert (await fault(streams[0])).reason == "INVALID_TOKEN"


async def test_a_client_certificate_reaches_the_primary_and_a_service(tmp_path):
    async with venue(tmp_path, auth="certificate") as it:
        pki.issue(it.keys, pki.MEMBER, "alice")
        pki.issue(it.keys, pki.MEMBER, "bob")
        pki.issue(it.keys, pki.SERVICE, "gateway", addresses=["127.0.0.1"])

        def files(name):
            return {
                "certificate_file": f"{it.keys}/{name}.pem",
                "key_file": f"{it.keys}/{name}.key",
            }

        table = {
            "endpoints": it.nodes.endpoints,
            "data_dir": "services",
            "cluster": {"ca_file": f"{it.keys}/ca.pem", **files("operator")},
            "tls": {"client_ca_file": f"{it.keys}/ca.pem", **files("gateway")},
        }
        host = ServiceHost(make_plan({"orders": load_service("orders")}, table, tmp_path))
        it.cleanup.push_async_callback(host.stop)
        await host.start()
        await host.settle(TIMEOUT_S)
        await host.shared.link.report()
        for name in it.nodes.processes:
            alice = it.client(name, certificate="alice")
            assert (await alice.bid(name)).reports[0].account == "alice"
            assert (await fault(alice.SubmitOrder(member("bob"), order=bid("x")))).reason == (
                "NOT_YOURS"
            )

            async def is_stored(alice=alice, name=name):
                return name in {
                    one.order.cl_ord_id for one in (await alice.ListOrderHistory()).records
                }

            await eventually(is_stored)
            assert not (await it.client(name, certificate="bob").ListOrderHistory()).records


async def test_sessions_streams_and_editions(tmp_path):
    async with venue(tmp_path, edition="0.5") as it:
        standby, arbiter = it.client(it.standby, ALICE), it.client(it.arbiter, ALICE)
        address = it.nodes.processes[it.primary].endpoint
        refused = await fault(standby.SubmitOrder(order=bid("old")))
        assert (refused.reason, refused.metadata["leader_endpoint"]) == ("NOT_LEADER", address)
        assert address in (await fault(arbiter.SubmitOrder(order=bid("old")))).message
        assert (await standby.ListOrders()).header.node == it.standby

        await it.admin.set_edition("0.6")
        await arbiter.bid("first")
        await standby.bid("second")
        assert (await fault(standby.SubmitOrder(DIRECT, order=bid("x")))).reason == "NOT_LEADER"
        assert (await standby.ListOrders(DIRECT)).header.node == it.standby
        assert (await standby.ListOrders()).header.node == it.primary
        assert (await standby.GetOrderBook(symbol="ABC")).header.node == it.standby
        assert (await arbiter.GetOrderBook(symbol="ABC")).header.node == it.primary
        assert (await arbiter.GetStatus()).header.node == it.arbiter
        assert address in (await fault(arbiter.GetDrStatus())).message
        async with AsyncClient(it.nodes.processes["dr"].endpoint, member="alice") as own:
            assert (await own.call(ListOrdersRequest())).header.node == "dr"

        async def status_of(cl_ord_id):
            return (await standby.GetOrder(cl_ord_id=cl_ord_id)).order.leaves_qty

        for cl_ord_id, end in ("closed", "done_writing"), ("lost", "cancel"):
            session = standby.OrderSession()
            await session.write(OrderSessionRequest(logon={"cancel_on_disconnect": True}))
            assert (await session.read()).logon.session_id
            await session.write(OrderSessionRequest(commands=[{"submit": bid(cl_ord_id)}]))
            assert (await session.read()).results[0].reports[0].leaves_qty == 1
            if end == "cancel":
                session.cancel()
            else:
                await session.done_writing()
                assert await session.read() is aio.EOF
                assert await session.code() is StatusCode.OK

            async def is_canceled(cl_ord_id=cl_ord_id):
                return not await status_of(cl_ord_id)

            await eventually(is_canceled)
        session = arbiter.OrderSession()
        await session.write(OrderSessionRequest(commands=[{"submit": bid("early")}]))
        assert (await fault(session)).reason == "LOGON_EXPECTED"

        operator = it.client("dr")
        assert it.standby in (await operator.FenceNode(node=it.standby, reason="x")).register.fenced

        async def is_book_forwarded():
            with suppress(aio.AioRpcError):  # NODE_FENCED, at the moment of the change
                return (await standby.GetOrderBook(symbol="ABC")).header.node == it.primary

        await eventually(is_book_forwarded)
        await operator.UnfenceNode(node=it.standby, reason="x")
        await it.nodes.wait_whole()

        # The old primary lives on as a follower, and would go on with this stream.
        stream = arbiter.SubscribeExecutions()
        await stream.read()
        moved = await operator.TransferPrimary(node=it.standby, reason="test")
        assert moved.register.primary == it.standby
        assert (await failure(stream)).code() is StatusCode.UNAVAILABLE
        assert (await it.client(it.primary, ALICE).bid("after")).header.node == it.standby


@pytest.mark.promise("trading/api.md", "A forwarded stream ends when its primary is deposed")
async def test_forwarded_calls_leave_a_primary_that_is_frozen_or_cut_off(tmp_path):
    async with venue(tmp_path, relayed=True) as it:
        nodes = it.nodes
        clients = [it.client(name, ALICE) for name in ("dr", it.arbiter)]
        for number, is_frozen in enumerate((True, False)):
            old = (await nodes.wait_whole()).primary
            await asyncio.gather(*(client.bid(f"before{number}") for client in clients))
            streams = [client.SubscribeExecutions() for client in clients]
            seq = min([(await stream.read()).seq for stream in streams])
            if is_frozen:
                nodes.processes[old].pause()
            else:
                nodes.network.isolate(old)
            answers = await asyncio.gather(*(client.bid(f"after{number}") for client in clients))
            assert old not in {answer.header.node for answer in answers}
            assert len({answer.reports[0].order_id for answer in answers}) == 1
            for stream in streams:
                assert (await failure(stream)).code() is StatusCode.UNAVAILABLE
            resumed = clients[0].SubscribeExecutions(start_seq=seq + 1)
            reports = []
            while not reports:
                reports = [one for one in (await resumed.read()).reports if not one.poss_dup]
            assert [one.cl_ord_id for one in reports] == [f"after{number}"]
            nodes.processes[old].resume()
            nodes.network.heal()

        # A follower that hears nobody ends its own streams too: their heartbeats would mislead.
        await nodes.wait_whole()
        await clients[0].bid("whole")
        book = clients[0].SubscribeOrderBook(symbol="ABC")
        own = clients[0].SubscribeOrderBook(DIRECT, symbol="ABC")
        assert (await book.read()).header.node == (await own.read()).header.node == "dr"
        nodes.network.isolate("dr")
        assert (await fault(book)).reason == "NOT_LEADER"
        refused = await fault(clients[0].SubmitOrder(order=bid("alone")))
        assert (refused.code, refused.reason) == ("UNAVAILABLE", "NOT_LEADER")
        assert "no leader" in refused.message
        assert (await fault(clients[0].ListFills())).reason == "NOT_LEADER"
        while (await own.read()).header.age_ms < 3000:  # the stream that asked for this node stays
            pass
