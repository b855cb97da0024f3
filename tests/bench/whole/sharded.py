"""A venue of four shards under OUCH load, and the CPU time of its venue-wide services."""

from __future__ import annotations

import time
from collections import defaultdict
from contextlib import ExitStack

import psutil

from cli.local.demo.starter_market import equity
from cli.local.local_exchange import home_endpoint, read_endpoint
from exchange.client import Client
from exchange.services.runtime.definition import load_service
from tests.bench.whole.programs import result_of, started
from tests.bench.whole.venue import FUNDED, Setup, credentials, ouch_endpoint

SHARDS = ("s1", "s2", "s3", "s4")
SHARDED = Setup(
    single=True, funded=True, shards=len(SHARDS), service_settings=("consumer_processes = 8",)
)
"""Each consumer has a process of its own. Sixteen nodes would not fit on a small machine."""

SETTLE_S = 2.0


def venue_wide_cpu_us(venue, load):
    """For two loads, the CPU time per order of each process with a venue-wide service.

    The home shard's copy of a service that also runs per shard does that shard's work. The second
    load leaves the home shard idle, and so shows what grows with the number of shards.
    """
    for name in FUNDED:
        venue.client.create_member(name)
    targets = [_prepare_shard(venue, shard, load) for shard in SHARDS]
    _run([(one._replace(seconds=SETTLE_S), *rest) for one, *rest in targets])
    for loaded, chosen in (("all shards", targets), ("all but the home shard", targets[1:])):
        before = _cpu_s(venue)
        orders = _run(chosen)
        yield loaded, {name: (s - before[name]) * 1e6 / orders for name, s in _cpu_s(venue).items()}


def _prepare_shard(venue, shard, load):
    symbol = shard.upper()
    venue.client.create_instrument(equity(symbol, "100"), shard=shard)
    venue.client.open_session(symbol)
    endpoint = read_endpoint(venue.data / "shards" / shard).endpoint
    own = venue.client.shard(shard)
    for name in FUNDED:
        own.adjust_cash(name, name, "USD", "1000000000000", reason="bench")
        own.adjust_position(name, name, symbol, 10**9, price="100", reason="bench")
    keys = [venue.client.create_api_key(member=name) for name in FUNDED]
    port = int(ouch_endpoint(endpoint, venue.data).rpartition(":")[2])
    logins = [f"{key.ouch_username}:{key.ouch_password}" for key in keys]
    return load._replace(symbol=symbol), port, logins


def _run(targets):
    with ExitStack() as stack:
        clients = [stack.enter_context(started(*target)) for target in targets]
        results = list(map(result_of, clients))
    if any(result.refused for result in results):
        raise ConnectionError(f"orders were refused: {results}")
    time.sleep(SETTLE_S)  # the services finish their last page
    return sum(result.orders for result in results)


def _cpu_s(venue):
    services = defaultdict(list)
    with Client(home_endpoint(venue.data), routed=False, **credentials(venue.data)) as home:
        for row in home.services():
            services[row.pid].append(row.name)
    return {
        "+".join(names): sum(psutil.Process(pid).cpu_times()[:2])
        for pid, names in services.items()
        if any(load_service(name).spans for name in names)
    }
