"""The alert rules, evaluated by promtool on made-up series."""

from __future__ import annotations

import json
import subprocess

import pytest

from cli.doctor.process_checks import BACKUP_S
from exchange.alarms import table
from exchange.alarms.prometheus_rules import rules_yaml
from exchange.files.disk_forecast import WARNING_DAYS
from tests.conformance.judges import program

pytestmark = [pytest.mark.conformance, pytest.mark.covers("prometheus")]

FIRING = 'max by (alertname) (ALERTS{alertstate="firing"})'
GONE = "stale"
THRESHOLDS = {  # a series, a value that is fine, and one that fires
    "SingleCopy": ("exchange_in_sync_copies", 2, 1),
    "ReplicationLag": ("exchange_follower_lag_seconds", 0.1, 0.11),
    "DigestMismatch": ('exchange_alarm{alarm="STATE_DIFFERS_n2"}', 0, 1),
    "FeedGap": ('lockstep_service_alarm{alarm="gap"}', 0, 1),
    "ServiceAbsent": ("exchange_service_absent", 0, 1),
    "ServiceLag": ("lockstep_service_lag_events", 100, 200_000),
    "Capacity": ('exchange_alarm{alarm="disk"}', 0, 1),
    "DiskFilling": ("lockstep_service_disk_days_left", WARNING_DAYS, WARNING_DAYS - 0.1),
    "StorageRepaired": ("exchange_storage_repaired_total", 2, 3),
    "BackupAge": ("exchange_backup_age_seconds", BACKUP_S, BACKUP_S + 1),
    "DatabaseWentBack": ('lockstep_service_alarm{alarm="went back"}', 0, 1),
    "Unreachable": ('lockstep_service_alarm{alarm="failover"}', 0, 1),
    "CertificateExpiry": ('exchange_alarm{alarm="api-certificate"}', 0, 1),
    "ClockError": ('exchange_alarm{alarm="clock-critical"}', 0, 1),
    "Perpetuals": ('exchange_alarm{alarm="perpetual-index"}', 0, 1),
    "Unhealthy": ("exchange_alarms", 0, 2),
}


def series(metric, instance, job="lockstep", **labels):
    pairs = {"job": job, "instance": instance, **labels}
    return metric + "{" + ",".join(f'{name}="{value}"' for name, value in pairs.items()) + "}"


def cluster(job="lockstep"):
    """Two data nodes, an arbiter, and funding on hosts b and c."""
    return {
        **{series("up", name, job): 1 for name in ("n1", "n2", "arbiter", "b", "c")},
        series("exchange_takes_commands", "n1", job): 1,
        series("exchange_takes_commands", "n2", job): 0,
        **{series("lockstep_service_healthy", host, job, service="funding"): 1 for host in "bc"},
    }


def patroni():
    job = "lockstep-postgresql"
    leads = {series("patroni_master", host, job): int(host == "a") for host in "abc"}
    return leads | {series("up", host, job): 1 for host in "abc"}


def stopped(venue, *instances):
    return {name: 0 if name.startswith("up{") else GONE for name in gone(venue, *instances)}


def gone(venue, *instances):
    """The changes when these targets leave discovery."""
    return {name: GONE for name in venue if any(f'instance="{x}"' in name for x in instances)}


def case(before, changes, *alerts, at="20m", is_quiet_before=True):
    """The series change in minute 11. Exactly these alerts then fire."""
    inputs = []
    for name in {**before, **changes}:
        first = f"{before[name]}+0x10" if name in before else "_x11"
        value = changes.get(name, before.get(name))
        values = f"{first} {GONE if value == GONE else f'{value}+0x10'}"
        inputs.append({"series": name, "values": values})
    fired = [{"labels": f'{{alertname="Lockstep{name}"}}', "value": 1} for name in alerts]
    checks = [{"expr": FIRING, "eval_time": at, "exp_samples": fired}]
    if is_quiet_before:
        checks.append({"expr": FIRING, "eval_time": "10m", "exp_samples": []})
    return {"interval": "1m", "input_series": inputs, "promql_expr_test": checks}


@pytest.fixture
def check(tmp_path):
    (tmp_path / "alerts.yaml").write_text(rules_yaml())

    def run(*cases):
        document = {"rule_files": ["alerts.yaml"], "tests": cases}
        (tmp_path / "tests.yaml").write_text(json.dumps(document))
        assert subprocess.call([program("promtool"), "test", "rules", tmp_path / "tests.yaml"]) == 0

    return run


def test_each_threshold_fires_only_its_alert(check):
    check(
        *(
            case(cluster() | {name: fine}, {name: bad}, alert)
            for alert, (name, fine, bad) in THRESHOLDS.items()
        )
    )


def test_each_declared_alarm_fires_its_alert_with_its_first_action(check):
    cases = []
    for alert in table.alerts():
        for alarm in table.alarms_of_alert(alert):
            if alarm.expression:
                continue
            name = table.VARIABLE_PART.sub("x1", alarm.name)
            metric, labels = "exchange_alarm", {"alarm": name}
            if alarm.source not in {table.NODE, table.REPLICATION}:
                metric, labels["service"] = "lockstep_service_alarm", alarm.source
            annotations = {
                "summary": alert.summary,
                "first_action": alarm.first_action,
                "runbook": f"docs/reference/monitoring.md#{alert.name.lower()}",
            }
            labels_fired = {
                "job": "lockstep",
                "instance": "b",
                "severity": alarm.severity,
                **labels,
            }
            fired = {"exp_labels": labels_fired, "exp_annotations": annotations}
            expected = {"eval_time": "1m", "alertname": alert.name, "exp_alerts": [fired]}
            inputs = [{"series": series(metric, "b", **labels), "values": "1 1"}]
            cases.append({"interval": "1m", "input_series": inputs, "alert_rule_test": [expected]})
    check(*cases)


def test_missing_money_and_a_broken_trail_fire_at_the_first_evaluation(check):
    def raised(service, alarm, *alerts):
        name = series("lockstep_service_alarm", "b", service=service, alarm=alarm)
        return case(cluster(), {name: 1}, *alerts, at="11m")

    check(
        raised("funding", "shortfall", "MoneyMissing"),
        raised("funding", "lost-payouts", "MoneyMissing"),
        raised("clearing", "insolvent", "MoneyMissing"),
        raised("clearing", "default-loss", "MoneyMissing"),
        raised("audit", "integrity", "AuditTrailBroken"),
        raised("audit", "gap", "AuditTrailBroken", "FeedGap"),
        raised("rewards", "shortfall"),
    )


def test_alerts_fire_when_their_series_vanish(check):
    venue, other = cluster(), cluster("lockstep-s2")
    nodes_down = {series("up", name): 0 for name in ("n1", "n2")}
    check(
        case(venue, {series("exchange_takes_commands", "n1"): 0}, "NoLeader"),
        case(venue, stopped(venue, "n2"), "ProcessDown"),
        case(venue, stopped(venue, "n1", "n2"), "NoLeader", "ProcessDown", at="12m"),
        case(venue | other, stopped(other, "n1", "n2"), "NoLeader", "ProcessDown"),
        case(venue, gone(venue, "n1", "n2"), "NoLeader", "TargetMissing"),
        case(venue, gone(venue, "c"), "TargetMissing"),
        case(venue, dict.fromkeys(venue, GONE), "NoLeader", "TargetMissing"),
        case(venue | other, dict.fromkeys(other, GONE), "NoLeader", "TargetMissing"),
        case(nodes_down, {}, "NoLeader", "ProcessDown", is_quiet_before=False),
        case(patroni(), {}, "TargetMissing", is_quiet_before=False),
        case(venue, gone(venue, "c") | {series("up", "d"): 1}),
    )


def test_a_failed_service_is_critical_only_without_another_copy(check):
    failed = [series("lockstep_service_alarm", x, service="funding", alarm="failed") for x in "bc"]
    check(
        case(cluster(), {failed[0]: 1}),
        case(cluster(), dict.fromkeys(failed, 1), "ServiceFailed"),
    )


def test_patroni_without_a_primary_fires_only_where_it_is_scraped(check):
    venue = cluster() | patroni()
    a, b = (series("patroni_master", host, "lockstep-postgresql") for host in "ab")
    check(
        case(cluster(), {}),
        case(venue, {a: 0, b: 1}),
        case(venue, {a: 0}, "DatabaseNoPrimary"),
        case(venue, stopped(patroni(), *"abc"), "DatabaseNoPrimary", "ProcessDown"),
        case(venue, dict.fromkeys(patroni(), GONE), "TargetMissing"),
    )


def test_two_primaries_fire_only_within_one_cluster(check):
    venue = cluster() | cluster("lockstep-s2")
    check(case(venue, {series("exchange_takes_commands", "n2"): 1}, "TwoPrimaries"))


def test_patroni_without_its_etcd_fires(check):
    seen_at = series("patroni_dcs_last_seen", "b", "lockstep-postgresql")
    venue = cluster() | patroni() | {seen_at: 600}
    check(case(venue, {}, "EtcdUnreachable"), case(venue, {seen_at: 1175}))
