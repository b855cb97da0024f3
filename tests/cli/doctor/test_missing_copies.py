"""`exctl doctor` on a shard whose orders are still stored at home."""

from __future__ import annotations

from cli.doctor.process_checks import ProcessReports, lost_services, shard_copies
from exchange.api.v1.runtime_service_pb2 import ListServicesResponse, ServiceStatus


def test_it_says_how_to_add_a_copy_of_a_service_that_runs_at_home():
    running = {"s1": ["orders", "web"], "s2": ["orders"], "s3": ["audit"]}
    registries = {
        shard: ListServicesResponse(services=[ServiceStatus(name=name) for name in names])
        for shard, names in running.items()
    }

    (finding,) = shard_copies(ProcessReports({}, registries))

    assert "shard s3 has no copy of orders" in finding.problem
    assert "`exchange service run orders backup` with the endpoints of s3" in finding.fix
    assert not finding.serious


def test_a_lost_service_without_another_copy_is_named_with_its_shard():
    registries = {
        shard: ListServicesResponse(services=[ServiceStatus(name="orders", host=host, state=state)])
        for shard, host, state in (("s1", "a", "running"), ("s2", "b", "lost"))
    }

    (finding,) = lost_services(ProcessReports({}, registries))

    assert finding.problem.endswith("no other copy runs of orders on s2")
