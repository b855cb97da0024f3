"""A venue of several single-node shards and its mirror, all on the test's event loop."""

from __future__ import annotations

import asyncio
import shutil
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path

import pytest
from msgspec.structs import replace

from cli.local.demo.starter_market import set_up
from cli.local.ports import free_port
from exchange.config.node_config import AuthConfig, NodeConfig
from exchange.model.venue.editions import NEWEST_EDITION
from exchange.node.backup.create import create_backup
from exchange.node.backup.restore import restore_node
from exchange.rpc.access.sealed_secrets import create_key_file
from exchange.services.mirror.copier import run_mirror
from tests.service_rig import Venue, _raise_failures, _token_auth, select_edition
from tests.waiting import TIMEOUT_S


class ShardedVenue(Venue):
    """The home shard, s1. `shards` has a Venue for every shard, this one included."""

    def __init__(self, path, cleanup, secure):
        super().__init__(path, cleanup, secure)
        self.shards, self.alarms, self.mirror = {}, {}, None
        self._longer_wait = pytest.MonkeyPatch()

    async def start_cluster(self, name, **options):
        """An empty node that can become a shard."""
        shard = self.shards[name] = (
            Venue(self.path, self.cleanup, self.secure) if self.shards else self
        )
        auth = _token_auth(self.path) if self.secure else AuthConfig()
        create_key_file(self.path / "secrets.key")
        auth = replace(auth, secrets_key_file=str(self.path / "secrets.key"))
        listen = f"127.0.0.1:{free_port()}"
        await shard.start_node(
            NodeConfig(str(self.path / name), listen=listen, auth=auth, **options)
        )
        shard.is_up = True
        self.cleanup.push_async_callback(self.stop_shard, name)
        shard.admin = shard.operator(routed=shard is self)
        return shard

    async def stop_shard(self, name):
        shard = self.shards[name]
        if shard.is_up:
            shard.is_up = False
            await shard.stop_node()

    async def start_shard(self, name):
        shard = self.shards[name]
        await shard.start_node(shard.node.config)
        shard.is_up = True

    def points(self):
        """Where each shard's log ends, for `take_back`."""
        return {name: shard.fork_point()[1] for name, shard in self.shards.items()}

    async def take_back(self, name, index, *, halted=False, cluster_id=""):
        """Restore one shard to an earlier entry, as a lossy promotion would leave it."""
        await self.stop_shard(name)
        data = Path(self.shards[name].node.config.data_dir)
        backup = create_backup(data, self.path / "taken-back")
        shutil.rmtree(data)
        cluster_id = cluster_id or backup.manifest.cluster_id
        restore_node(backup, data, index, cluster_id=cluster_id, key="", halted=halted)
        shutil.rmtree(backup.path)
        await self.start_shard(name)

    def start_mirror(self):
        # A busy machine can hold up the mirror for longer than a client waits for it.
        self._longer_wait.setattr("exchange.client.shards.calls.CONFIRM_S", TIMEOUT_S)
        self.mirror = asyncio.create_task(run_mirror(self.operator(), self.alarms.__setitem__))
        self.cleanup.push_async_callback(self.stop_mirror)

    async def stop_mirror(self):
        self._longer_wait.undo()
        self.mirror.cancel()
        await asyncio.wait([self.mirror])
        assert self.mirror.cancelled(), self.mirror.exception()


@asynccontextmanager
async def sharded(
    path,
    *names,
    count=2,
    config=None,
    secure=False,
    demo=True,
    edition=NEWEST_EDITION,
    node=None,
    **defined,
):
    """Shards s1, s2, ... with the demo's ABC on s1 and XYZ on s2, and any services on s1.

    `edition` is as for `service_rig.venue`.
    """
    async with AsyncExitStack() as cleanup:
        rig = ShardedVenue(path, cleanup, secure)
        for number in range(1, count + 1):
            shard = await rig.start_cluster(f"s{number}", **(node or {}))
            if number > 1:
                await rig.admin.add_shard(f"s{number}", shard.endpoint)
        rig.start_mirror()
        if demo:
            await set_up(rig.admin)
        if edition:
            await select_edition(rig.admin, edition)
        rig.host = await rig.start_services(*names, config=config, **defined)
        _raise_failures(rig.host)
        yield rig
        await rig.host.watch(0)
        _raise_failures(rig.host)
    faults = [fault for shard in rig.shards.values() for fault in shard.faults]
    assert not faults, faults
