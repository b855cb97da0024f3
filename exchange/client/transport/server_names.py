"""Find the name under which a cluster's serving node can be verified.

A gRPC channel checks all its addresses against one name, at first that of the first endpoint. A
node that was added later may have only its own in its certificate.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from typing import Any

from exchange.cancellation import cancel_until_done
from exchange.client.transport.endpoints import CONNECT_MS


def one_per_host(endpoints: Sequence[str]) -> list[str]:
    """The first endpoint of each host."""
    found: dict[str, str] = {}
    for endpoint in endpoints:
        found.setdefault(endpoint.rpartition(":")[0], endpoint)
    return list(found.values())


async def first_to_connect(endpoints: Sequence[str], connect: Callable[..., Any]) -> str:
    """An endpoint under whose name a channel connects; "" if none does in time."""
    channels = {one: connect(authority_of=[one]) for one in endpoints}
    tasks = {asyncio.create_task(channels[one].channel_ready()): one for one in endpoints}
    try:
        await asyncio.wait(tasks, timeout=CONNECT_MS / 1000, return_when=asyncio.FIRST_COMPLETED)
        return next((one for task, one in tasks.items() if task.done()), "")
    finally:
        for task in tasks:
            cancel_until_done(task)
        for channel in channels.values():
            await channel.close()
