"""One durable order at a time on each path, beside a bare TCP echo and fdatasync."""

from __future__ import annotations

import asyncio
import socket
import subprocess
import sys
import time
from statistics import median

from chaos.rig.process import NodeProcess
from cli.local.ports import free_ports
from exchange.client import AsyncClient, Client
from exchange.model.enums import TimeInForce
from tests.bench.disk_bench import bare_flush
from tests.bench.served_node import SYMBOL, TICK, OrderFlow, set_up
from tests.ouch_rig import enter, login

TITLE = "One durable order on one node: median nanoseconds"
ORDERS = 200
IDLE_S = 0.005
ECHO = """
import socket
peer = socket.socket(fileno=0).accept()[0]
while data := peer.recv(4096):
    peer.send(data)
"""


def timed(call, pause_s=0):
    samples = []
    for _ in range(ORDERS):
        if pause_s:
            time.sleep(pause_s)
        began = time.perf_counter_ns()
        call()
        samples.append(time.perf_counter_ns() - began)
    return median(samples)


def connect(address):
    peer = socket.create_connection(address)
    peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return peer


def floor(folder, stack):
    server = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
    stack.enter_context(subprocess.Popen([sys.executable, "-c", ECHO], stdin=server))
    peer, flush, packet = (
        stack.enter_context(connect(server.getsockname())),
        bare_flush(folder / "f", 1),
        enter(""),
    )

    def run(pause_s=0):
        echo = timed(lambda: (peer.send(packet), peer.recv(4096)), pause_s)
        return echo + timed(flush, pause_s), f"of which echo {echo:,.0f}"

    return run


def ouch(port):
    flow = OrderFlow("o", 1)

    def order(peer, replies, packet):
        peer.send(packet)
        while (kind := replies.read(int.from_bytes(replies.read(2)))[:2]) != b"SA":
            assert kind not in {b"", b"SJ"}

    def run():
        packets = [
            enter(
                x.cl_ord_id,
                " BS"[x.side],
                x.order_qty,
                x.price // 10**5,
                stock=SYMBOL,
                tif=0 if x.time_in_force == TimeInForce.IOC else 99_999,
            )
            for x in reversed(flow.take(ORDERS))
        ]
        with connect(("127.0.0.1", port)) as peer, peer.makefile("rb") as replies:
            peer.send(login("m3", sequence=0))
            return timed(lambda: order(peer, replies, packets.pop())), "closed loop"

    return run


def stream(endpoint, stack):
    runner, flow = stack.enter_context(asyncio.Runner()), OrderFlow("s", 1)

    async def run(pause_s):
        samples = []
        async with AsyncClient(endpoint, member="m1") as client, client.order_session() as session:
            for order in flow.take(ORDERS):
                await asyncio.sleep(pause_s)
                began = time.perf_counter_ns()
                await session.send([order])
                samples.append(time.perf_counter_ns() - began)
        return median(samples), "from send to answer"

    return lambda pause_s=0: runner.run(run(pause_s))


def contenders(_options, folder, stack):
    api, port = free_ports(2)
    node = NodeProcess(folder / "node", {"ouch": {"listen": f"127.0.0.1:{port}"}}, api)
    stack.callback(node.kill)
    node.start()
    node.wait_serving()
    asyncio.run(set_up(node.endpoint))
    client = stack.enter_context(Client(node.endpoint, member="m2"))
    bare, session = floor(folder, stack), stream(node.endpoint, stack)

    def blocking():
        return timed(lambda: client.submit_order(SYMBOL, "buy", 1, TICK)), "closed loop"

    return {
        "TCP echo + fdatasync": bare,
        "Lockstep OUCH": ouch(port),
        "Lockstep gRPC stream": session,
        "Lockstep Client.submit_order": blocking,
        "TCP echo + fdatasync, 5 ms idle": lambda: bare(IDLE_S),
        "Lockstep gRPC stream, 5 ms idle": lambda: session(IDLE_S),
    }
