"""The time from sending an OUCH order to its answer, and to its update on ITCH and the WebSocket.

Each probe is an order in XYZ that trades with a resting one, while a steady load trades ABC on a
default `exchange up`. Probes are further apart than the 0.1 s in which `book` joins its updates.
"""

from __future__ import annotations

import argparse
import asyncio
import json
import random
import socket
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor

import aiohttp

from cli.local.demo.starter_market import MEMBERS
from cli.local.local_exchange import read_endpoint
from exchange.client import AsyncClient
from exchange.protocols.itch import decode
from exchange.protocols.moldudp64 import HEADER, split_messages
from tests.bench.figures import percentile
from tests.bench.whole.programs import Load
from tests.bench.whole.venue import RECOMMENDED, Setup, credentials, running
from tests.ouch_rig import OuchClient, enter, frame, ouch_endpoint
from tests.released_build import RELEASES, optimised_tree

SYMBOL, PRICE, PROBES_MAX = "XYZ", 25_0000, 10_000
PAUSE_S, WARM_UP_S, PATIENCE_S = (0.11, 0.14), 1, 30
PLACES = ("OUCH answer", "ITCH", "WebSocket trades", "WebSocket book")


async def watch_ouch(session, arrived):
    while True:
        if (await session.packet())[1].startswith(b"E"):
            arrived("OUCH answer")


async def watch_itch(endpoint, arrived):
    group, port = endpoint.split(":")
    with socket.socket(type=socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) as line:
        line.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8 << 20)
        line.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        membership = socket.inet_aton(group) + socket.inet_aton("127.0.0.1")
        line.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, membership)
        line.bind((group, int(port)))
        executed = None
        while True:
            packet = await asyncio.get_running_loop().sock_recv(line, 1 << 16)
            for message in split_messages(packet[HEADER.size :]):
                if message[:3] == executed:
                    arrived("ITCH")
                elif not executed and decode(message).get("symbol") == SYMBOL:
                    executed = b"E" + message[1:3]  # with the stock locate


async def watch_websocket(url, arrived):
    async with aiohttp.ClientSession() as http, http.ws_connect(f"{url}/api/v1/stream") as stream:
        for channel in ("trades", "book"):
            await stream.send_json({"op": "subscribe", "channel": channel, "symbol": SYMBOL})
        while True:
            if (message := await stream.receive_json())["type"] == "update":
                arrived(f"WebSocket {message['topic'].partition(':')[0]}")


async def probe(data, seconds):
    """Milliseconds for each probe, by place."""
    endpoints = json.loads((data / "services.json").read_text())
    async with AsyncClient(read_endpoint(data).endpoint, **credentials(data)) as admin:
        keys = [await admin.create_api_key(member=name) for name in MEMBERS[:2]]
        address = await ouch_endpoint(admin)
    maker, taker = [
        await OuchClient.connect(address, k.ouch_username, k.ouch_password) for k in keys
    ]
    arrivals, found = {place: asyncio.Queue() for place in PLACES}, defaultdict(list)

    def arrived(place):
        arrivals[place].put_nowait(time.perf_counter())

    async with asyncio.timeout(seconds + PATIENCE_S), asyncio.TaskGroup() as tasks:
        watchers = [
            tasks.create_task(watch_ouch(taker, arrived)),
            tasks.create_task(watch_itch(endpoints["itch"], arrived)),
            tasks.create_task(watch_websocket(endpoints["http"].rstrip("/"), arrived)),
        ]
        await asyncio.sleep(WARM_UP_S)
        maker.send(enter("resting", "S", PROBES_MAX, PRICE, stock=SYMBOL))
        await arrivals["WebSocket book"].get()
        end = time.perf_counter() + seconds
        for number in range(PROBES_MAX):
            maker.send(frame(b"", b"R"))  # a heartbeat
            await asyncio.sleep(random.uniform(*PAUSE_S))
            if (sent := time.perf_counter()) > end:
                break
            taker.send(enter(f"probe{number}", "B", 1, PRICE, stock=SYMBOL))
            for place, times in arrivals.items():
                found[place].append((await times.get() - sent) * 1000)
        for watcher in watchers:
            watcher.cancel()
    maker.close()
    taker.close()
    return found


def measure(tree, setup, rate, seconds, directory):
    with running(tree, setup, directory) as venue, ThreadPoolExecutor(1) as pool:
        load = rate and pool.submit(venue.run_unwatched, Load("ouch", seconds + WARM_UP_S, rate))
        found = asyncio.run(probe(venue.data, seconds))
        if load and load.result().refused:
            raise ConnectionError(f"the load was not served: {load.result()}")
        return found


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rates", type=int, nargs="*", default=[0, 400, 6000], help="of the load")
    parser.add_argument("--seconds", type=float, default=25)
    parser.add_argument("--against", choices=RELEASES, help="also measure this release")
    parser.add_argument("--directory", help="for the exchange's data")
    options = parser.parse_args()
    builds = {"this build": None}
    if options.against:
        builds[options.against] = optimised_tree(options.against)
    setup = RECOMMENDED if options.against in {None, "0.4.0", "0.5.0"} else Setup()
    for rate in options.rates:
        for name, tree in builds.items():
            found = measure(tree, setup, rate, options.seconds, options.directory)
            print(
                f"{name} beside {rate:,} orders/s, {len(found['ITCH'])} probes: p50, p90, p99 in ms"
            )
            for place, times in found.items():
                shown = (f"{percentile(sorted(times), share):7.1f}" for share in (0.5, 0.9, 0.99))
                print(f"  {place:18}", *shown)


if __name__ == "__main__":
    main()
