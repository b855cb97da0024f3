"""Whether the layout that `exchange init` is given survives the loss of any one host."""

from __future__ import annotations

from collections.abc import Sequence
from urllib.parse import parse_qs, urlsplit

from cli.deployment.log_limits import machine_of
from exchange.config.address import is_loopback
from exchange.config.cluster_config import ClusterNode
from exchange.errors import OperatorFault


def single_points(nodes: Sequence[ClusterNode], services: Sequence[str]) -> list[str]:
    """What one host would take with it, each with its remedy."""
    problems = []
    machines = [machine_of(node) for node in nodes if node.kind != "dr"]
    if shared := [machine for machine in machines if machines.count(machine) > 1]:
        problems.append(
            f"{len(shared)} of the 3 voting nodes are on {shared[0] or 'one machine'}, "
            "so trading stops with it: give --hosts three machines"
        )
    if len({"" if is_loopback(host) else host for host in services}) == 1:
        problems.append(
            f"only {services[0]} runs the services, so REST, FIX and sign-in stop with it: "
            "give --services two hosts"
        )
    return problems


def check_database_url(url: str, services: Sequence[str]) -> None:
    """Refuse a URL that cannot name one database for all these hosts. Raises OperatorFault."""
    try:
        parts = urlsplit(url)
        hosts = parse_qs(parts.query).get("host") or [parts.hostname or ""]
    except ValueError:
        raise OperatorFault("--database must be postgresql://USER@HOST/NAME") from None
    if parts.scheme.partition("+")[0] not in {"postgresql", "postgres"}:
        raise OperatorFault(f"--database must start with postgresql://, not {parts.scheme[:20]!r}")
    is_local = all(
        not host or host.startswith("/") or is_loopback(host.rpartition(":")[0] or host)
        for host in hosts
    )
    if is_local and not all(map(is_loopback, services)) and len(services) > 1:
        raise OperatorFault(
            "--database names a server on the services' own host, so each host would have a "
            "database to itself; name the hosts of the cluster"
        )
