"""The settings and start-up that virtual and real nodes and services have in common."""

from __future__ import annotations

import asyncio
from pathlib import Path

from chaos.outages.tripwire import Tripwire
from chaos.outages.venue import Stuck
from exchange.config.node_config import AuthConfig, LimitsConfig, NodeConfig, ScrubConfig
from exchange.rpc.access.sealed_secrets import create_key_file
from exchange.services.runtime.definition import load_service
from exchange.services.runtime.hosting.host import ServiceHost
from exchange.services.runtime.settings import ProcessPlan, make_plan

POLL_S = 0.05


def node_config(folder: Path, engine: str) -> NodeConfig:
    """A single node on a free port. Creates the key file that all shards share."""
    key_file = folder.with_name("secrets.key")
    create_key_file(key_file)
    return NodeConfig(
        str(folder),
        listen="127.0.0.1:0",
        engine=engine,
        reflection=False,
        auth=AuthConfig(secrets_key_file=str(key_file)),
        limits=LimitsConfig(disk_reserve_bytes=0),
        scrub=ScrubConfig(cpu_percent=0),
    )


def service_plan(folder: Path, endpoint: str) -> ProcessPlan:
    """The service that a folder is named after, with its default settings."""
    table = {"endpoints": endpoint, "data_dir": str(folder)}
    return make_plan({folder.name: load_service(folder.name)}, table, folder)


async def until_running(host: ServiceHost, tripwire: Tripwire) -> None:
    """Wait until the node lists the host's service as running, or a planned failure ends it."""
    (runner,) = host.runners.values()
    while not tripwire.is_tripped:
        raise_service_error(host)
        if runner.context.state == "running":
            await host.shared.link.report()
            return
        await asyncio.sleep(POLL_S)


def raise_service_error(host: ServiceHost) -> None:
    """Raise Stuck if a service has failed by itself, even if the runtime has restarted it."""
    for name, runner in host.runners.items():
        if runner.error:
            raise Stuck(f"{name} has failed: {runner.error!r}") from runner.error
