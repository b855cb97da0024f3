"""`make split-brain`: cut a trading primary off from the other nodes, and narrate what follows.

It is a cluster run with one fault. The relay holds the primary's links to its peers, while its API
stays reachable. Once the standby has taken over, both nodes call themselves primary, and each gets
the same order. Only the new one may accept it. The run's checker then judges the logs.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Sequence
from pathlib import Path

import grpc

from chaos.checks.facts import fact_of_report
from chaos.checks.history import ClientHistory, CommandKey
from chaos.clients.load import SYMBOLS
from chaos.faults.fault import LOOK_S, NETWORK, ExpectationFailed, Fault, FaultContext
from chaos.rig.cluster import Cluster
from chaos.rig.process import SERVE, NodeDied
from chaos.runs.cluster_run import PROBE, SWITCH_S, ClusterRun, ClusterSummary
from cli.inspection.depositions import deposition_line
from exchange.api.v1.order_service_pb2 import SubmitOrderRequest, SubmitOrderResponse
from exchange.api.v1.order_service_pb2_grpc import OrderServiceStub
from exchange.client.errors import Fault as Refusal
from exchange.client.errors import read_fault
from exchange.client.messages import NodeStatus
from exchange.client.orders.commands import new_order
from replication.log_view import STANDBY

TRADING_S = 1.5
"""Of load before the partition, and again on the new primary alone."""

ORDER_KEY = CommandKey(PROBE, "split-brain")
ORDER_TIMEOUT_S = 10.0
ORDER_METADATA = (("lockstep-member", PROBE), ("lockstep-direct", "1"))
"""A direct call is never forwarded, so the answer is the addressed node's own."""


class SplitBrain:
    """The partition of the primary and its repair, as the two steps of a chaos `Fault`.

    Args:
        history: of the run; the order that both primaries get is checked with all others.
        tell: called with a line as each thing happens.
    """

    def __init__(self, history: ClientHistory, tell: Callable[[str], None]) -> None:
        self._history = history
        self._tell = tell
        self._deposed = ""

    async def partition(self, context: FaultContext) -> None:
        """Cut the primary off, await the takeover, and send one order to both primaries."""
        cluster = context.cluster
        self._tell("clients are trading")
        await asyncio.sleep(TRADING_S)
        view = await cluster.wait_whole()
        old = view.primary
        new = context._replace(view=view).standby
        self._deposed = old
        self._tell(
            f"{old} is the primary at epoch {view.epoch}, {new} its standby; "
            f"{self._history.acknowledged_count} orders acknowledged"
        )
        context.network.isolate(old)
        self._tell(f"PARTITION  {old} is cut off from the other nodes; clients still reach it")

        successor = await _await_status(cluster, new, "take over", lambda node: node.may_serve)
        self._tell(f"TAKEOVER   {new} won the Raft register, and leads at epoch {successor.epoch}")
        stale = await _await_status(cluster, old, "answer", lambda _: True)
        self._tell(f"{old} still reports the role {stale.role} at epoch {stale.epoch}")

        refusal = await self._submit(cluster, old)
        if refusal is None:
            raise ExpectationFailed(f"{old} accepted an order after {new} had taken over")
        if not refusal.is_of_exchange:
            raise ExpectationFailed(f"{old} did not answer an order: {refusal.message}")
        self._tell(f"REFUSAL    {old} refuses an order: {refusal.reason}: {refusal.message}")
        await self._submit_until_accepted(cluster, new)
        self._tell(f"{new} accepts the same order")

    async def heal(self, context: FaultContext) -> None:
        """End the partition, and wait until the old primary is an in-sync standby."""
        cluster = context.cluster
        old = self._deposed
        await asyncio.sleep(TRADING_S)
        context.network.heal()
        self._tell("the partition ends")
        standby = await _await_status(cluster, old, "rejoin", lambda node: node.role == STANDBY)
        self._tell(f"RETURN     {old} is back as a standby, in sync at epoch {standby.epoch}")
        async with cluster.operator(ORDER_TIMEOUT_S) as operator:
            status = await operator.status()
        self._tell(f"the cluster's status: {deposition_line(status.last_deposition)}")

    async def _submit_until_accepted(self, cluster: Cluster, name: str) -> None:
        """Retry, because a busy machine can cost even the real primary its lease for a moment."""
        deadline = time.monotonic() + SWITCH_S
        while (refusal := await self._submit(cluster, name)) is not None:
            if time.monotonic() > deadline:
                raise ExpectationFailed(f"{name} leads, but refuses orders: {refusal.message}")
            await asyncio.sleep(LOOK_S)

    async def _submit(self, cluster: Cluster, name: str) -> Refusal | None:
        """Send the order to one node, without the client's retries. None = it was acknowledged."""
        order = new_order(SYMBOLS[0], "buy", 1, "99", cl_ord_id=ORDER_KEY.cl_ord_id)
        self._history.sent(ORDER_KEY, "submit")
        async with grpc.aio.insecure_channel(cluster.processes[name].endpoint) as channel:
            try:
                response: SubmitOrderResponse = await OrderServiceStub(channel).SubmitOrder(
                    SubmitOrderRequest(order=order),
                    metadata=ORDER_METADATA,
                    timeout=ORDER_TIMEOUT_S,
                )
            except grpc.aio.AioRpcError as error:
                self._history.unknown(ORDER_KEY)
                return read_fault(error)
        self._history.acknowledged(ORDER_KEY, [fact_of_report(one) for one in response.reports])
        return None


async def _await_status(
    cluster: Cluster, name: str, action: str, is_done: Callable[[NodeStatus], bool]
) -> NodeStatus:
    """A node's own status, once it shows that the node did `action`. Raises NodeDied."""
    deadline = time.monotonic() + SWITCH_S
    process = cluster.processes[name]
    while True:
        node = (await cluster.look()).nodes.get(name)
        if node is not None and is_done(node):
            return node
        if not process.is_running or time.monotonic() > deadline:
            raise NodeDied(f"{name} did not {action}:\n{process.last_output()}")
        await asyncio.sleep(LOOK_S)


def run(
    directory: Path, *, seed: int, tell: Callable[[str], None], serve: Sequence[str] = SERVE
) -> ClusterSummary:
    """Run the scenario in `directory`; `tell` gets each line with the seconds since the start."""
    began = time.monotonic()

    def tell_with_time(line: str) -> None:
        tell(f"{time.monotonic() - began:6.2f} s  {line}")

    tell_with_time("starting two data nodes, an arbiter and a DR follower on loopback")
    cluster_run = ClusterRun(directory, seed, lambda _: None, needs={NETWORK}, serve=serve)
    steps = SplitBrain(cluster_run.history, tell_with_time)
    fault = Fault("split_brain", steps.partition, steps.heal, switches=True, needs=NETWORK)
    summary = asyncio.run(cluster_run.run([fault]))
    tell_with_time("the clients' answers were checked against an independent replay of the log")
    return summary
