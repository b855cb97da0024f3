"""Doctor, status, the RPCs and the metrics give an alarm the severity that the table declares."""

from __future__ import annotations

import json

import aiohttp
import pytest

from cli.doctor import process_checks
from cli.local.ports import free_ports
from exchange.alarms import table
from exchange.alarms.raised import alarms_of_service
from exchange.api.v1.cluster_service_pb2 import GetStatusResponse, NodeStatus
from exchange.api.v1.common_pb2 import RaisedAlarm
from exchange.api.v1.runtime_service_pb2 import ServiceStatus
from exchange.client import UnavailableError
from exchange.client.cluster_view import ClusterView
from exchange.client.errors import Fault
from exchange.errors import NotServing
from exchange.node_api.servicers.runtime import runtime_servicer
from exchange.services.runtime import Service
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.funding.reconciliation.test_reconciliation import stated
from tests.exchange.services.funding.rig import funded, incoming
from tests.exchange.services.runtime.test_runtime import idle
from tests.service_rig import venue
from tests.waiting import eventually


async def metrics(address):
    async with aiohttp.ClientSession() as http, http.get(f"http://{address}/metrics") as answer:
        return await answer.text()


async def health_findings(v):
    findings = json.loads(await exctl(v, "-o", "json", "doctor", code=5))["findings"]
    return [(row["serious"], row["fix"]) for row in findings if row["check"] == "health"]


@pytest.mark.parametrize(
    ("service", "name", "severity"),
    [
        ("audit", "gap", "critical"),
        ("audit", "integrity", "critical"),
        ("rewards", "shortfall", "warning"),
    ],
)
async def test_every_report_of_a_services_alarm_agrees(tmp_path, service, name, severity):
    (port,) = free_ports(1)
    config = {"metrics_listen": f"127.0.0.1:{port}"}
    action, is_critical = table.service_alarm(service, name).first_action, severity == "critical"
    async with venue(tmp_path, demo=False, config=config, **{service: Service(idle)}) as v:
        await exctl(v, "status")
        v.context(service).alarm(name, "it is wrong")
        await v.host.shared.link.report()

        (row,) = await v.admin.services()
        assert row.alarms == ["it is wrong"]
        assert list(row.raised_alarms) == [
            RaisedAlarm(name=name, severity=severity, text="it is wrong", first_action=action)
        ]
        assert await health_findings(v) == [(is_critical, action)]
        shown = await exctl(v, "status", code=5 if is_critical else 0)
        assert (f"CRITICAL. {action}" in shown) == is_critical
        await exctl(v, "-o", "json", "status", code=5 if is_critical else 0)
        await exctl(v, "cluster", "status")
        assert (action in await exctl(v, "service", "list", code=5)) == is_critical
        scraped = await metrics(config["metrics_listen"])
        labels = f'alarm="{name}",service="{service}"'
        assert f"lockstep_service_alarm{{{labels}}} 1.0" in scraped
        assert f'lockstep_service_alarm_severity{{{labels},severity="{severity}"}} 1.0' in scraped


@pytest.mark.slow
async def test_missing_money_fails_doctor_and_status(tmp_path):
    action = table.declared("funding", "shortfall").first_action
    async with funded(tmp_path, "clearing") as d:
        await d.report(incoming("a", "10"))
        await exctl(d.v, "status")
        await stated(d, "1")
        await d.v.host.shared.link.report()
        assert (True, action) in await health_findings(d.v)
        assert f"CRITICAL. {action}" in await exctl(d.v, "status", code=5)


async def test_a_nodes_alarm_has_its_severity_for_staff_only(tmp_path):
    address = f"127.0.0.1:{free_ports(1)[0]}"
    action = table.declared(table.REPLICATION, "STATE_DIFFERS_{node}").first_action
    async with venue(tmp_path, secure=True, node={"metrics_listen": address}) as v:
        v.node.core.alarms.set("STATE_DIFFERS_n2", "n2 differs")

        (alarm,) = (await v.admin.status()).nodes[0].raised_alarms
        assert (alarm.name, alarm.severity) == ("STATE_DIFFERS_n2", "critical")
        assert alarm.first_action == action
        assert not (await v.client("alice").status()).nodes[0].raised_alarms
        assert '{alarm="STATE_DIFFERS_n2",severity="critical"} 1.0' in await metrics(address)


async def test_status_fails_while_an_expected_service_is_stopped(tmp_path, monkeypatch):
    monkeypatch.setattr(runtime_servicer, "START_S", 0)
    async with venue(tmp_path, demo=False, node={"expected_services": ("orders",)}) as v:
        assert "journalctl -u lockstep-services" in await exctl(v, "status", code=5)
        ((is_serious, fix),) = await health_findings(v)
        assert is_serious
        assert "systemctl restart lockstep-services" in fix

        await v.start_services("orders", config={"data_dir": "second"})
        await exctl(v, "status")


async def test_status_passes_without_services_and_fails_if_they_are_unknown(tmp_path, monkeypatch):
    def refuse(self):
        raise NotServing("STOPPING", "the node is stopping")

    monkeypatch.setattr(runtime_servicer, "START_S", 0)
    async with venue(tmp_path, demo=False) as v:
        await exctl(v, "status")
        monkeypatch.setattr(runtime_servicer.RuntimeServicer, "absent", refuse)
        await exctl(v, "status", code=5)


async def test_a_standby_is_healthy_and_exports_no_lag(tmp_path):
    address = f"127.0.0.1:{free_ports(1)[0]}"
    async with venue(tmp_path, "clearing") as v:
        config = {"data_dir": "second", "metrics_listen": address}
        second = await v.start_services("clearing", config=config)
        await eventually(lambda: second.runners["clearing"].context.state == "standby")
        await second.shared.link.report()

        assert "standby" in await exctl(v, "status")
        scraped = await metrics(address)
        assert 'lockstep_service_healthy{service="clearing"} 1.0' in scraped
        assert "lockstep_service_alarm{" not in scraped
        assert "lockstep_service_lag_events{" not in scraped


@pytest.mark.parametrize("state", ["lost", "failed"])
@pytest.mark.parametrize(("other", "severity"), [("running", "warning"), ("lost", "critical")])
def test_a_stopped_copy_is_critical_unless_another_runs(state, other, severity):
    stale = RaisedAlarm(name="quality", text="what an older node leaves of its last heartbeat")
    copy = ServiceStatus(name="web", state=state, alarms=["why"], raised_alarms=[stale])
    listed = [
        copy,
        ServiceStatus(name="web", state=other),
        ServiceStatus(name="x", state="running"),
    ]

    (alarm,) = alarms_of_service(copy, listed)

    assert (alarm.name, alarm.severity, alarm.text) == (state, severity, "why")


def test_doctor_names_the_unit_of_a_stopped_node_and_warns_of_an_older_releases_alarm():
    nodes = [
        NodeStatus(name="n1", endpoint="a:1", connected=True, alarms=["only a text"]),
        NodeStatus(name="n2", endpoint="b:1"),
    ]
    errors = {"b:1": UnavailableError(Fault("UNAVAILABLE", "NOT_REACHED", "refused"))}
    view = ClusterView([GetStatusResponse(nodes=nodes)], errors, ["a:1"])

    stopped, older = process_checks.health(process_checks.ProcessReports({"": view}, {}))

    assert stopped.serious
    assert "`journalctl -u lockstep-node@n2`" in stopped.fix
    assert (older.problem, older.serious) == ("node n1: only a text", False)
