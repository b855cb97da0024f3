"""How long FIX, REST and OUCH clients go without a report when the primary fails.

Each client buys one share at a time from a resting order, and waits for the fill. Its gap is the
longest time between two fills; for REST they come over the WebSocket. The cluster's own gap ends
when the standby says that it serves.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from contextlib import AsyncExitStack
from itertools import count, pairwise
from pathlib import Path

from chaos.checks.checker import Violation
from chaos.day.comparison import BUY
from chaos.day.fix_clients import FixTrader
from chaos.day.ouch_trader import OuchTrader
from chaos.day.traders import MID, Order, RestTrader, Trader
from chaos.day.venue import Venue
from chaos.day.waiting import PATIENCE_S, step, until
from chaos.faults.fault import ExpectationFailed
from chaos.rig.network import CLIENTS, RelayNetwork
from chaos.rig.process import NodeDied
from chaos.runs.report import FailoverSummary
from exchange.client import ClientError, instrument
from exchange.client.messages import NodeStatus

TRADERS: dict[str, type[Trader]] = {"fix": FixTrader, "rest": RestTrader, "ouch": OuchTrader}
KILLED, ISOLATED, VANISHED = FAULTS = "killed", "isolated", "vanished"
"""An isolated primary reaches no other node. One that has vanished reaches no client either."""

SELLER, SYMBOL, SHARES = "seller", "A1", 1_000_000
PACE_S = LOOK_S = 0.01
STEADY_FILLS = 20
"""Before a fault and after it, of each client."""

OUCH_SILENCE_S = 1.5
"""The OUCH client leaves a node after so long without a heartbeat, which is due every second."""

INVARIANT = "I15"


def run(directory: Path, *, rounds: int, tell: Callable[[str], None]) -> FailoverSummary:
    """Cause each fault `rounds` times."""
    return asyncio.run(_Run(directory, tell).run(rounds))


class _Run:
    """One measurement of how long FIX, REST and OUCH clients wait during failovers."""

    def __init__(self, directory: Path, tell: Callable[[str], None]) -> None:
        self._directory, self._tell = directory, tell
        self._summary = FailoverSummary()
        self._traders: dict[str, Trader] = {}
        self._filled_at: dict[str, list[float]] = {name: [] for name in TRADERS}
        self._is_trading = True

    async def run(self, rounds: int) -> FailoverSummary:
        began = time.monotonic()
        async with AsyncExitStack() as cleanup:
            self._venue = Venue(self._directory, 1, cleanup)
            try:
                await self._set_up()
                async with asyncio.TaskGroup() as group:
                    listening = [group.create_task(one.listen()) for one in self._traders.values()]
                    trading = [group.create_task(self._trade(name)) for name in TRADERS]
                    for fault in FAULTS * rounds:
                        await self._fail_over(fault)
                    self._is_trading = False
                    async with step("the last orders are filled"):
                        await asyncio.wait(trading)
                    await self._compare()
                    for task in listening:
                        task.cancel()
            except* (ExpectationFailed, NodeDied, ClientError) as failures:
                self._summary.violations += [Violation("I12", str(x)) for x in failures.exceptions]
        self._summary.seconds = time.monotonic() - began
        return self._summary

    async def _set_up(self) -> None:
        venue, shard, operator = self._venue, self._venue.home, self._venue.operator
        venue.services = [venue.gateways]
        await venue.start()
        await operator.create_instrument(
            instrument(
                SYMBOL, "equity", tick_size="0.01", max_order_qty=SHARES, currency="USD", mic="XLCK"
            )
        )
        await operator.open_session()
        await operator.create_member(SELLER)
        await shard.client(SELLER).submit_order(SYMBOL, "sell", SHARES, MID)
        shard.ouch = {name: self._relay.front(name, at) for name, at in shard.ouch.items()}
        del shard.ouch["dr"]
        for name, kind in TRADERS.items():
            await operator.create_member(name)
            key = await operator.create_api_key(member=name, scopes=("read", "trade"))
            trader = self._traders[name] = kind(venue, key, name)
            if isinstance(trader, OuchTrader):
                trader.silence_s = OUCH_SILENCE_S

        async def absent() -> list[str]:
            return [
                name for name in await venue.missing_services() if name.startswith(("fix", "web"))
            ]

        await until("the gateways start", absent)

    @property
    def _relay(self) -> RelayNetwork:
        return self._venue.home.relay

    async def _trade(self, name: str) -> None:
        trader, filled_at = self._traders[name], self._filled_at[name]
        for number in count():
            if not self._is_trading:
                return
            order = Order(f"{name}{number}", SYMBOL, BUY, 1, MID, is_ioc=True)
            await trader.submit(order)
            if order.cl_ord_id not in trader.blotter.orders:
                raise ExpectationFailed(f"order {order.cl_ord_id} was rejected")
            while trader.blotter.fill_count <= number:  # noqa: ASYNC110 - a blotter has no event
                await asyncio.sleep(PACE_S / 5)
            filled_at.append(time.monotonic())
            await asyncio.sleep(PACE_S)

    async def _steady(self) -> None:
        wanted = {name: len(times) + STEADY_FILLS for name, times in self._filled_at.items()}

        async def waiting() -> list[str]:
            return [name for name, times in self._filled_at.items() if len(times) < wanted[name]]

        await until("every client gets fills", waiting)

    async def _fail_over(self, fault: str) -> None:
        cluster = self._venue.home.cluster
        primary = (await cluster.wait_whole(PATIENCE_S)).primary
        (standby,) = set(cluster.data_names) - {primary}
        await self._steady()
        marks = {name: len(times) - 1 for name, times in self._filled_at.items()}
        async with cluster.access.operator(cluster.processes[standby].endpoint, 1.0) as client:
            await client.status()
            began = time.monotonic()
            if fault == KILLED:
                cluster.processes[primary].kill()
            else:
                others = [name for name in self._relay.names if name != primary]
                self._relay.part([primary], others + [CLIENTS] * (fault == VANISHED))
            async with step("the standby takes over"):
                while not _leads((await client.status()).nodes[0]):  # noqa: ASYNC110
                    await asyncio.sleep(LOOK_S)
        gaps = {"cluster": time.monotonic() - began}
        await self._steady()
        for name, times in self._filled_at.items():
            gaps[name] = max(later - earlier for earlier, later in pairwise(times[marks[name] :]))
        for name, gap_s in gaps.items():
            self._summary.gaps_ms.setdefault(fault, {}).setdefault(name, []).append(gap_s * 1000)
        self._tell(f"{fault}: " + ", ".join(f"{who} {s * 1000:.0f} ms" for who, s in gaps.items()))
        self._relay.heal()
        cluster.start()

    async def _compare(self) -> None:
        """Every order has traded once: by the client's reports, and by the exchange's positions."""
        for name, trader in self._traders.items():
            sent = len(self._filled_at[name])
            held = sum(row.qty for row in await self._venue.operator.positions(member=name))
            trades = [row.trade_id for row in trader.blotter.fills]
            self._summary.orders += sent
            if not sent == held == len(trades) == len(set(trades)):
                text = f"{name} sent {sent} orders, got {len(trades)} fills and holds {held} shares"
                self._summary.violations.append(Violation(INVARIANT, text))


def _leads(node: NodeStatus) -> bool:
    return node.role == "primary" and node.may_serve
