"""Wait until a venue has all its copies, so that `exchange install` may restart a host."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from cli.deployment.deployment_file import DATABASE_HOSTS
from cli.deployment.remote_host import RemoteHost
from cli.framework.connection import ConnectionSettings
from cli.inspection.cluster_view import ask_all, short_histories
from cli.local.cluster_files import PKI_DIR
from exchange.api.v1.runtime_service_pb2 import ServiceStatus
from exchange.client import ClientError
from exchange.config.cluster_config import ClusterNode
from exchange.errors import OperatorFault

POLL_S, CALL_S, REPORT_AFTER_S = 1.0, 30.0, 10.0
LAG_MB_MAX = 16


class VenueWatch:
    """The installer's view of a running venue: its nodes, its database and its services.

    Args:
        venue: its directory, which has the operator's certificate.
        nodes: the members of its cluster.
        database_hosts: those that run Patroni and answer.
        patience_s: how long each wait may take.
        report: gets what a long wait is for.
    """

    def __init__(
        self,
        venue: Path,
        nodes: Sequence[ClusterNode],
        database_hosts: Sequence[RemoteHost],
        patience_s: float,
        report: Callable[[str], None],
    ) -> None:
        names = {"cacert": "ca.pem", "cert": "operator.pem", "key": "operator.key"}
        tls = {key: str(venue / PKI_DIR / name) for key, name in names.items()}
        endpoints = ",".join(node.api for node in nodes)
        self._connection = ConnectionSettings(endpoints, CALL_S, "table", None, None, None, tls)
        self._database_hosts = database_hosts
        self._patience_s = patience_s
        self._report = report
        # One loop for all calls: gRPC prints a traceback if a call outlives its loop.
        self._runner = asyncio.Runner()

    def close(self) -> None:
        self._runner.close()

    def await_primary(self) -> None:
        self._await(lambda: self._runner.run(self._primary_lacks()))

    def await_database(self, *, needs_all: bool) -> None:
        """Until it takes commits, and with `needs_all` until it can also lose any server."""
        if self._database_hosts:
            self._await(lambda: self._database_lacks(needs_all=needs_all))

    def await_all_copies(self, service_copies: int, *, restarting: str = "") -> None:
        """Until any one host may be restarted, or the machine of this name, which may need it."""
        self._await(lambda: self._runner.run(self._nodes_lack()))
        self.await_database(needs_all=True)
        if service_copies:
            self._await(lambda: self._runner.run(self._services_lack(service_copies, restarting)))

    def hand_over_from(self, names: Sequence[str]) -> None:
        """Transfer the lead, if one of these nodes has it."""
        self._await(lambda: self._runner.run(self._hand_over(names)))

    def _await(self, lacking: Callable[[], list[str]]) -> None:
        began = time.monotonic()
        reported: list[str] = []
        while reasons := lacking():
            waited_s = time.monotonic() - began
            if waited_s > self._patience_s:
                raise OperatorFault(
                    f"gave up after {waited_s:.0f} s: {'; '.join(reasons)}. See `exctl status` "
                    "and `journalctl --unit 'lockstep-*'` on that host, then run this again. "
                    "If this change is the repair, --force makes it without waiting"
                )
            if waited_s > REPORT_AFTER_S and reasons != reported:
                self._report(f"waiting: {'; '.join(reasons)}")
                reported = reasons
            time.sleep(POLL_S)

    async def _primary_lacks(self) -> list[str]:
        view = await ask_all(self._connection)
        is_serving = any(answer.nodes[0].may_serve for answer in view.answers)
        return [] if is_serving else view.lacking

    async def _nodes_lack(self) -> list[str]:
        view = await ask_all(self._connection)
        fenced = view.register.fenced if view.register else ()
        return [*view.lacking, *(f"{name} is fenced" for name in fenced)]

    def _database_lacks(self, *, needs_all: bool) -> list[str]:
        try:
            members = self._database_hosts[0].database_members(needs_all=needs_all)
        except OperatorFault as fault:
            return [str(fault).splitlines()[0]]
        timeline = next((row.get("TL") for row in members if row["Role"] == "Leader"), None)
        current = [row for row in members if _is_current(row, timeline)]
        roles = {row["Role"] for row in current}
        missing_roles = [role for role in ("Leader", "Sync Standby") if role not in roles]
        reasons = [f"the database has no {role.lower()}" for role in missing_roles]
        if needs_all and len(current) < DATABASE_HOSTS:
            reasons.append(f"{len(current)} of {DATABASE_HOSTS} database servers are current")
        return reasons

    async def _services_lack(self, copies: int, restarting: str) -> list[str]:
        try:
            async with self._connection.client(routed=False) as client:
                rows = [row for row in await client.services() if row.state != "lost"]
        except ClientError as error:
            return [error.message]
        return unready_services(rows, copies, restarting)

    async def _hand_over(self, names: Sequence[str]) -> list[str]:
        view = await ask_all(self._connection)
        register = view.register
        if register is None or register.primary not in names:
            return []
        if successors := [name for name in register.in_sync if name not in names]:
            successors.sort(key=short_histories(view).__contains__)
            try:
                async with self._connection.client(routed=False) as client:
                    await client.transfer_primary(successors[0], reason="exchange install")
            except ClientError as error:
                return [error.message]
        return []


def unready_services(rows: Sequence[ServiceStatus], copies: int, restarting: str) -> list[str]:
    """The services that lack a copy. Those on the machine `restarting` need not work."""
    machines = {row.host for row in rows if row.host}
    is_excused = restarting in machines and len(machines) >= copies  # clones may share a name
    reasons = [] if rows else ["no service runs"]
    for name in sorted({row.name for row in rows}):
        own = [row for row in rows if row.name == name]
        if is_excused and all(row.state == "failed" for row in own):
            continue  # a restart takes nothing away, and may be the repair
        needed = [row for row in own if not (is_excused and row.host == restarting)]
        ready = [row for row in needed if row.state in {"running", "standby"}]
        alarms = [alarm for row in needed if row.state == "failed" for alarm in row.alarms]
        is_served = is_excused or any(row.state == "running" for row in ready)
        if len(ready) < (copies - 1 if is_excused else copies) or not is_served:
            reasons.append(": ".join([f"service {name} is not ready", *alarms[:1]]))
    return reasons


def _is_current(member: Mapping[str, Any], timeline: int | None) -> bool:
    """Patroni gives a lag that it does not know as a word."""
    lag_mb = member.get("Lag in MB") or 0
    is_running = member["State"] in {"running", "streaming"} and member.get("TL") == timeline
    return is_running and isinstance(lag_mb, int) and lag_mb <= LAG_MB_MAX
