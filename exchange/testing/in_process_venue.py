"""A test venue's node and services on this event loop, which can be reset to their first data."""

from __future__ import annotations

import asyncio
import shutil
import sqlite3
from collections.abc import Iterator, Mapping
from contextlib import AsyncExitStack, contextmanager
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import patch

from aiohttp import web
from msgspec.structs import replace

from exchange.backtest.mirror import MAKER
from exchange.client import AsyncClient
from exchange.config.node_config import NodeConfig
from exchange.model.venue.editions import LIBRARY_EDITION
from exchange.model.versions.rules_version import NEWEST_RULES
from exchange.node.composition import Node
from exchange.node.market import host
from exchange.node.market.active_rules import ActiveRules
from exchange.node_api.servicers.access import access_servicer
from exchange.rpc.access.identities import KEY_PREFIX
from exchange.services.marketdata import service as marketdata
from exchange.services.orders import follower as orders_follower
from exchange.services.runtime.definition import load_service
from exchange.services.runtime.hosting.host import ServiceHost
from exchange.services.runtime.settings import make_plan
from exchange.services.web.http import console_files
from exchange.testing.candles import RecordedTape
from exchange.testing.clock import VenueClock

SERVICES = ("marketdata", "orders", "web", "fix")
TIMEOUT_S, POLL_S = 60.0, 0.002
_LINGER_MS = 5  # each control waits for the orders service, which usually reads twice a second
_ANY_PORT = "127.0.0.1:0"


class InProcessVenue:
    """The node and the services of a test venue, run in this process and reset from a data copy.

    Its data is in a folder that the caller removes.
    """

    def __init__(self, folder: Path, clock: VenueClock | None = None) -> None:
        self._data, self._copy = folder / "data", folder / "copy"
        self.clock = clock or VenueClock()
        self._running = AsyncExitStack()
        own = {
            "web": {"listen": _ANY_PORT, "read_rate": 10_000},
            "fix": {"listen": _ANY_PORT, "order_path": "python"},  # it has the faults' hooks
        }
        services = {name: load_service(name) for name in SERVICES}
        self._plan = make_plan(services, own | {"data_dir": "services"}, self._data)

    async def start_node(
        self, *, from_copy: bool, edition: str = LIBRARY_EDITION, rules: int = NEWEST_RULES
    ) -> None:
        """Start from the copy, which keeps its edition and rules, or empty with those given."""
        if self._data.exists():
            shutil.rmtree(self._data)
        if from_copy:
            shutil.copytree(self._copy, self._data)
        self._data.mkdir(exist_ok=True)
        config = NodeConfig(
            str(self._data / "node"),
            listen=_ANY_PORT,
            edition=edition,
            order_path="python",  # it reads the clock for each entry
        )
        self._running.enter_context(patch.object(ActiveRules, "for_new_market", lambda _: rules))
        with patch.object(host, "clock_of", lambda _: self.clock):
            self.node, enter = Node(config), self._running.enter_async_context
            await self.node.start()
        self._running.push_async_callback(self.node.stop)
        endpoint = self.node.endpoint
        self.operator = await enter(AsyncClient(endpoint, operator="test", timeout=TIMEOUT_S))
        self.maker = await enter(AsyncClient(endpoint, member=MAKER, timeout=TIMEOUT_S))

    async def start_services(self) -> dict[str, str]:
        """Start the services. Returns the addresses by protocol."""
        settings = replace(self._plan.settings, endpoints=self.node.endpoint)
        self._running.enter_context(
            patch.multiple(orders_follower, LINGER_MS=_LINGER_MS, COLLECT_S=0)
        )
        self._host = ServiceHost(self._plan._replace(settings=settings))
        self._running.push_async_callback(self._host.stop)
        with (
            patch.object(console_files, "install", _install_console),
            patch.object(marketdata, "Tape", self._new_tape),
        ):
            await self._host.start()
            await self._host.settle(TIMEOUT_S)
        await self.caught_up()
        return self._host.endpoints | {"grpc": self.node.endpoint}

    def _new_tape(self, db: sqlite3.Connection) -> RecordedTape:
        self.tape = RecordedTape(db)
        return self.tape

    async def caught_up(self) -> None:
        """Wait until the services have all events so far. Raises what made one of them fail."""
        seq = self.node.core.last_seq
        async with asyncio.timeout(TIMEOUT_S):
            await self._host.shared.reference.hurry_to(seq)
            for one in self._host.runners.values():
                while not one.error and one.context.seq is not None and one.context.seq < seq:  # noqa: ASYNC110
                    await asyncio.sleep(POLL_S)
                if one.error:
                    raise RuntimeError(f"{one.context.name}: {one.error}") from one.error

    async def set_clock(self, offset_ns: int) -> int:
        """Put the market's time ahead, run what is due, and return that time."""
        self.clock.offset_ns = offset_ns
        return await self.run_timers()

    async def run_timers(self) -> int:
        """Run what is due, and return the market's time."""
        return (await self.node.core.submit(b"", 0)).batch.head.ts_ns

    async def stop(self) -> None:
        """Stop whatever runs."""
        await self._running.aclose()

    def keep_copy(self) -> None:
        """Save the data of the stopped venue as the copy that resets start from."""
        if self._copy.exists():
            shutil.rmtree(self._copy)
        self._data.rename(self._copy)
        (self._copy / "node" / "ballast").unlink(missing_ok=True)  # faster made than copied


@contextmanager
def issuing_again(keys: Mapping[str, Mapping[str, str]]) -> Iterator[None]:
    """Issue these API keys next, so that clients stay valid when the venue is rebuilt."""
    ids = (one["key"].removeprefix(KEY_PREFIX) for one in keys.values())
    secrets = (one["secret"] for one in keys.values())
    with patch.multiple(
        access_servicer,
        derived_id=lambda *_: next(ids),
        secrets=SimpleNamespace(token_hex=lambda _: next(secrets)),
    ):
        yield


def _install_console(app: web.Application) -> None:
    """Two routes in the place of one for each file, since every reset adds them again."""

    async def handle(request: web.Request) -> web.StreamResponse:
        if handler := console_files._handlers().get(request.path):  # noqa: SLF001
            return await handler(request)
        raise web.HTTPNotFound

    for path in ("/", "/console/{file:.+}"):
        app.router.add_get(path, handle)
