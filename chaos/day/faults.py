"""The faults of a day. Each round breaks a node and a service at the same time."""

from __future__ import annotations

import random
from collections.abc import Callable
from typing import NamedTuple

from chaos.day.venue import Shard, Venue
from chaos.faults.catalog import FAULTS
from chaos.faults.fault import Fault

SERVICE_FAULTS: dict[str, Callable[[Venue, Shard], None]] = {
    "kill_gateways": lambda venue, _: venue.gateways.kill(),
    "kill_feeds": lambda _, shard: shard.feeds.kill(),
    "kill_clearing": lambda venue, _: venue.clearing.kill(),
    "isolate_services": lambda _, shard: shard.isolate_services(),
}
ALWAYS = ("kill_primary", "isolate_primary")
OTHERS = (
    *("kill_standby", "kill_arbiter", "kill_dr", "kill_all", "pause_primary", "deafen_primary"),
    *("mute_primary", "isolate_standby", "part_data_nodes", "reconnect_storm"),
)


class Round(NamedTuple):
    """One round of the trading day's faults: a shard, a node fault and a service fault."""

    shard: int
    node_fault: Fault
    service_fault: str


def draw(seed: int, rounds: int, shards: int) -> list[Round]:
    """Every day kills and partitions a primary, and has every service fault.

    Clearing is killed during settlement in any case, so its turn here comes last.
    """
    chance = random.Random(seed)
    nodes = [*ALWAYS, *chance.choices([*ALWAYS, *ALWAYS, *OTHERS], k=rounds - len(ALWAYS))]
    order = sorted(SERVICE_FAULTS, key=lambda name: name == "kill_clearing")
    services = [order[number % len(order)] for number in range(rounds)]
    chance.shuffle(nodes)
    chance.shuffle(services)
    first = chance.randrange(shards)
    return [
        Round((first + number) % shards, FAULTS[node], service)
        for number, (node, service) in enumerate(zip(nodes, services, strict=True))
    ]
