"""One node and any services, all on the test's event loop."""

from __future__ import annotations

import hashlib
import shutil
import tempfile
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path

import pytest
from msgspec.structs import replace

from cli.local.demo.starter_market import set_up
from cli.local.ports import free_node_ports
from exchange.client import AsyncClient, ClientError
from exchange.config.node_config import AuthConfig, NodeConfig
from exchange.errors import ClientFault, OperatorFault
from exchange.model.venue.editions import NEWEST_EDITION, edition_under
from exchange.node.backup.create import create_backup
from exchange.node.backup.restore import restore_node
from exchange.node.composition import Node
from exchange.node.data.retention import first_needed
from exchange.services.runtime.definition import load_service
from exchange.services.runtime.hosting.host import ServiceHost
from exchange.services.runtime.hosting.runner import ServiceRunner
from exchange.services.runtime.settings import make_plan
from storage.archive import prune
from storage.data_directory import DataDirectory
from tests.waiting import TIMEOUT_S, eventually

TOKENS = {"root": "operator", **dict.fromkeys(("alice", "bob", "mm1", "mm2"), "member")}
"""With `secure`, the token of NAME is "NAME-token"."""


async def select_edition(admin, edition):
    """Set the edition, or the newest before it that a market on older rules can have."""
    await admin.set_edition(edition_under(await admin.rules_version(), edition))


async def refusal(call):
    """The reason with which an awaitable fails."""
    with pytest.raises((ClientError, ClientFault)) as caught:
        await call
    return caught.value.reason


class Venue:
    def __init__(self, path, cleanup, secure):
        self.path, self.cleanup, self.secure = path, cleanup, secure
        self.faults = []

    @property
    def endpoints(self):
        return self.host.endpoints

    def client(self, member=None, *, token=None, **options):
        """A client that closes with the venue; anonymous without a member or token."""
        token = token or (f"{member}-token" if self.secure and member else None)
        options.setdefault("timeout", TIMEOUT_S)
        client = AsyncClient(self.endpoint, member=member, token=token, **options)
        self.cleanup.push_async_callback(client.close)
        return client

    def operator(self, **options):
        return self.client(operator="root", token="root-token" if self.secure else None, **options)

    async def api_key(self, member="", **options):
        made = await self.admin.create_api_key(member=member, **options)
        return made.key, made.secret

    async def user_token(self, name, role, **options):
        """Add a user; returns KEY:SECRET with all scopes."""
        await self.admin.create_user(name, role, **options)
        return ":".join(await self.api_key(user=name, scopes=("trade", "operate")))

    def context(self, name):
        return self.host.runners[name].context

    async def caught_up(self):
        """Wait until every service has processed all events so far."""
        seq = self.node.core.last_seq
        await self.host.shared.reference.reach(seq)
        runners = self.host.runners.values()
        await eventually(
            lambda: all(r.context.seq is None or r.context.seq >= seq for r in runners)
        )
        _raise_failures(self.host)

    async def stop(self, name):
        await self.host.runners[name].stop()

    async def restart(self, name):
        await self.stop(name)
        self.host.runners[name] = ServiceRunner(name, self.host.shared)
        await self.host.settle(TIMEOUT_S)

    async def crash(self, name):
        """Restart a service after a failure, so that it saves nothing as it stops."""
        self.context(name).fail(OperatorFault("crashed by the test"))
        await self.restart(name)

    async def start_node(self, config):
        self.node = Node(config, on_fault=self.faults.append)
        await self.node.start()
        self.endpoint = self.node.endpoint

    async def stop_node(self):
        await self.node.stop()

    async def restart_node(self):
        await self.stop_node()
        await self.start_node(replace(self.node.config, listen=self.endpoint))

    def fork_point(self):
        """The present, for `fork` to go back to."""
        self.node.core.catch_up()  # the native path answers before Python has seen the entry
        return Path(self.node.config.data_dir), self.node.core.applied_index

    async def fork(self, point, *, halted=False):
        """Lose what came after a `fork_point`: restore the node to it, at the same address.

        The point may be of an earlier history. Follow with `rewound` on the services' venue.
        """
        (source, index), config = point, self.node.config
        cluster_id = self.node.core.cluster_id
        await self.stop_node()
        folder = Path(tempfile.mkdtemp(prefix="fork-", dir=self.path))
        backup = create_backup(source, folder / "backup")
        restore_node(backup, folder / "node", index, cluster_id=cluster_id, key="", halted=halted)
        for secrets in source.glob("secrets.key"):
            shutil.copy(secrets, folder / "node")
        await self.start_node(replace(config, data_dir=str(folder / "node"), listen=self.endpoint))
        await eventually(lambda: self.node.core.applied_index > index)

    async def rewound(self, host=None):
        """Wait until the services work again after a fork, which voids their leases."""
        host = host or self.host
        for log in host.shared.logs.all():
            await log.reference.sync()
        runners = host.runners.values()

        def have_started():
            for runner in runners:
                if getattr(runner.error, "reason", "") == "LEASE_LOST":
                    runner.error = None
            _raise_failures(host)
            return all(runner.context.state == "running" for runner in runners)

        await eventually(have_started)
        await host.shared.link.report()

    async def prune(self):
        """Take a snapshot, and move the log before it to the archive as `journal prune` does."""
        await self.node.core.create_snapshot()
        await self.stop_node()
        with DataDirectory.open(Path(self.node.config.data_dir), create=False) as data:
            assert list(prune(data, first_needed(data)))
        await self.start_node(replace(self.node.config, listen=self.endpoint))

    async def start_services(self, *names, config=None, **defined):
        """Start a set of services; a further set needs its own `data_dir` in `config`."""
        table = {"endpoints": self.endpoint, "data_dir": "services", **(config or {})}
        if self.secure:
            table.setdefault("cluster", {"token_file": "root.token"})
        services = {name: load_service(name) for name in names} | defined
        host = ServiceHost(make_plan(services, table, self.path))
        self.cleanup.push_async_callback(host.stop)
        await host.start()
        await host.settle(TIMEOUT_S)
        return host


@asynccontextmanager
async def venue(
    path, *names, config=None, secure=False, demo=True, edition=NEWEST_EDITION, node=None, **defined
):
    """A running venue. A service's failure fails the test, unless it resets `runner.error`.

    As in `exchange up`, the edition is set after the demo, whose members therefore trade without a
    deposit. With `edition=None` the venue names none.
    """
    async with AsyncExitStack() as cleanup:
        rig = Venue(path, cleanup, secure)
        options = {"auth": _token_auth(path) if secure else AuthConfig(), **(node or {})}
        (port,) = free_node_ports(1)  # any socket could take an ephemeral one during a restart
        await rig.start_node(NodeConfig(str(path / "node"), listen=f"127.0.0.1:{port}", **options))
        cleanup.push_async_callback(rig.stop_node)
        rig.admin = rig.operator()
        if demo:
            await set_up(rig.admin)
        if edition:
            await select_edition(rig.admin, edition)
        rig.host = await rig.start_services(*names, config=config, **defined)
        _raise_failures(rig.host)
        yield rig
        await rig.host.watch(0)
        _raise_failures(rig.host)
    assert not rig.faults, rig.faults


def _raise_failures(host):
    for runner in host.runners.values():
        if runner.error is not None:
            raise runner.error


def _token_auth(path):
    (path / "root.token").write_text("root-token")
    with (path / "tokens.toml").open("w") as file:
        for name, role in TOKENS.items():
            digest = hashlib.sha256(f"{name}-token".encode()).hexdigest()
            file.write(f'[[token]]\nname = "{name}"\nrole = "{role}"\nsha256 = "{digest}"\n')
    return AuthConfig("token", str(path / "tokens.toml"))
