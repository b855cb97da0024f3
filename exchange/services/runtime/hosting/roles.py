"""Which services share a process, and at what priority, when they are split by role."""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

GATEWAYS = ("fix", "web", "consolidator")
FEEDS = ("marketdata", "itch")
"""They publish each event at once, so they should share no interpreter with long writes."""

CONSUMERS = ("history", "audit", "surveillance", "clearing", "kafka", "reporting")
"""No order or sign-in waits for these. The costliest come first; they are dealt out in turn."""

CONSUMER_NICE = 6
"""Just below a node's Python threads. A much higher value would starve them under load."""

CONSUMER_PROCESSES_MAX = 4
FEED_CORES = 2
"""With fewer cores the feeds and `orders` run in the main process, which saves memory.
There, a large day end holds up sign-ins, and can outlast the leases of the other services."""

ITCH_CORES = 8
"""With so many, ITCH does not wait for market-data queries either."""

MAIN = "main"


class ProcessRole(NamedTuple):
    """A group of services that share one operating system process, and its priority."""

    name: str
    services: tuple[str, ...]
    nice: int = 0


def assign_roles(
    services: Collection[str], cores: int, *, web_processes: int = 1, consumer_processes: int = 0
) -> list[ProcessRole]:
    """The processes for some services. `consumer_processes` 0 means one per two cores."""

    def chosen(names: Collection[str]) -> tuple[str, ...]:
        return tuple(name for name in names if name in services)

    consumers, itch = chosen(CONSUMERS), chosen(["itch"] if cores >= ITCH_CORES else ())
    feeds = chosen([name for name in FEEDS if name not in itch] if cores >= FEED_CORES else ())
    orders = chosen(["orders"] if cores >= FEED_CORES else ())
    apart = {*GATEWAYS, *feeds, *itch, *orders, *consumers}
    count = consumer_processes or min(max(cores // 2, 1), CONSUMER_PROCESSES_MAX)
    others = tuple(name for name in services if name not in apart)
    roles = [
        ProcessRole(MAIN, others),
        ProcessRole("feeds", feeds),
        ProcessRole("itch", itch),
        ProcessRole("orders", orders),
        ProcessRole("fix", chosen(["fix"])),
        ProcessRole("consolidator", chosen(["consolidator"])),
        *(ProcessRole(f"web{n + 1}", chosen(["web"])) for n in range(web_processes)),
        *(
            ProcessRole(f"consumers{n + 1}", consumers[n::count], CONSUMER_NICE)
            for n in range(count)
        ),
    ]
    return [role for role in roles if role.services]
