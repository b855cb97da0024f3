"""The checks of `exctl doctor` on what the nodes and services report about themselves."""

from __future__ import annotations

import json
import re
import time
from collections import defaultdict
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from exchange.alarms.raised import STOPPED_STATES, alarms_of_node, alarms_of_service
from exchange.alarms.table import CRITICAL, PROMETHEUS, REGISTRY, Alarm, declared
from exchange.api.v1.common_pb2 import RaisedAlarm
from exchange.api.v1.runtime_service_pb2 import ListServicesResponse, ServiceStatus
from exchange.client.cluster_view import ClusterView, rules_of
from exchange.client.messages import NodeStatus
from exchange.files.disk_forecast import WARNING_DAYS
from exchange.model.venue.editions import DEFAULTS
from exchange.model.venue.findings import Finding, some_of
from exchange.model.versions.rules_version import RULES_12
from exchange.services.runtime.definition import load_service, service_names
from exchange.services.runtime.ipc.directory_lock import lease_holder
from exchange.services.runtime.state.store_errors import outage_cause

SCRUB_DAYS = 7
BACKUP_S = 26 * 3600
ALARMS = "do what the alarm says; the log of that process has more"
"""A released name. Findings now take their fix from the table of alarms."""
NODE_UNIT = "lockstep-node@"
_START_HOLD = "ASSET:start"
_CHECK_DATABASE = (
    "check that PostgreSQL runs and admits the services, which then recover by themselves. After "
    "`exchange install`, run on the database hosts `systemctl status lockstep-postgresql` and "
    "`patronictl -c /var/lib/lockstep/postgresql/patroni.yml list`"
)


class ProcessReports(NamedTuple):
    """The status that a venue's nodes and services report, as input for `exctl doctor`.

    It is kept by shard, home first; without shards, under "".
    """

    shards: Mapping[str, ClusterView]
    registries: dict[str, ListServicesResponse]

    @property
    def services(self) -> list[ServiceStatus]:
        """The services of all shards."""
        return [one for listed in self.registries.values() for one in listed.services]

    @property
    def nodes(self) -> dict[str, NodeStatus]:
        """The nodes with a market that answered, as NODE or SHARD/NODE."""
        own = ((name, one.nodes[0]) for name, view in self.shards.items() for one in view.answers)
        return {_named(shard, node): node for shard, node in own if node.engine}


def _named(shard: str, node: NodeStatus) -> str:
    return f"{shard}/{node.name}".removeprefix("/")


def host_of(service: ServiceStatus) -> str:
    """The host of a service. Release 0.4.0 has it only in the instance's name."""
    return service.host or lease_holder(service.instance).rpartition("-")[0]


def database_outage(service: ServiceStatus) -> str:
    """Why a failed service cannot use its PostgreSQL; "" if that is not what has stopped it."""
    if service.state != "failed" or all(x.kind != "postgresql" for x in service.data_places):
        return ""
    return next(filter(None, map(outage_cause, service.alarms)), "")


def authentication(venue: ProcessReports) -> Iterator[Finding]:
    """Every node asks for credentials."""
    if any(one.auth_mode == "open" for view in venue.shards.values() for one in view.answers):
        yield Finding(
            "authentication",
            "there is no authentication: whoever can connect acts as any member or operator",
            "restart with `exchange up --auth`, or make a cluster with `exchange init`",
            serious=True,
        )


def tls(venue: ProcessReports) -> Iterator[Finding]:
    """Nodes and the web service encrypt their connections."""
    if plain := [name for name, node in venue.nodes.items() if not node.tls]:
        yield Finding(
            "tls",
            f"the API has no TLS on {some_of(plain)}",
            "make a cluster with `exchange init`, or set [tls] in each node.toml",
            serious=True,
        )
    if any(one.endpoints.get("http", "").startswith("http:") for one in venue.services):
        yield Finding(
            "tls",
            "the console and REST have no TLS, and listen only on loopback",
            "set [tls] in services.toml, unless a proxy on that host provides it",
        )


def _alarm_finding(alarm: Alarm | RaisedAlarm, problem: str, check: str = "health") -> Finding:
    return Finding(check, problem, alarm.first_action, serious=alarm.severity == CRITICAL)


def _naming_unit(finding: Finding, node: str) -> Finding:
    return finding._replace(fix=finding.fix.replace(NODE_UNIT + "NAME", NODE_UNIT + node))


def _naming_asset(finding: Finding) -> Finding:
    target = re.search(r"funding release (\S+:start)", finding.problem)
    return finding._replace(fix=finding.fix.replace(_START_HOLD, target[1])) if target else finding


def health(venue: ProcessReports) -> Iterator[Finding]:
    """Every node runs, without alarms."""
    for shard, view in venue.shards.items():
        names = {node.endpoint: node.name for node in view.nodes}
        for endpoint in sorted(view.errors):
            problem = f"the node at {endpoint} does not answer ({view.errors[endpoint].message})"
            finding = _alarm_finding(declared(REGISTRY, "down"), problem)
            yield _naming_unit(finding, names.get(endpoint, "NAME"))
        for node in view.nodes:
            for alarm in () if node.endpoint in view.errors else alarms_of_node(node):
                finding = _alarm_finding(alarm, f"node {_named(shard, node)}: {alarm.text}")
                yield _naming_unit(finding, node.name)


def databases(venue: ProcessReports) -> Iterator[Finding]:
    """The services can use PostgreSQL. One finding per database."""
    failed = defaultdict[str, list[ServiceStatus]](list)
    for row in filter(database_outage, venue.services):
        failed[row.data_places[0].address].append(row)
    for address, rows in failed.items():
        names, hosts = {row.name for row in rows}, set(map(host_of, rows))
        problem = (
            f"the database {address} is down or unusable ({database_outage(rows[0])}), so these "
            f"services have failed on {some_of(hosts)}: {some_of(names)}"
        )
        yield Finding("health", problem, _CHECK_DATABASE, serious=True)


def lost_services(venue: ProcessReports) -> Iterator[Finding]:
    """Services send heartbeats. One finding per host, serious if one has no other copy."""
    lost, critical = defaultdict[str, set[str]](set), defaultdict[str, set[str]](set)
    for shard, listed in venue.registries.items():
        where = f" on {shard}" if shard else ""
        for row in (row for row in listed.services if row.state == "lost"):
            lost[host_of(row)].add(row.name)
            if any(alarm.severity == CRITICAL for alarm in alarms_of_service(row, listed.services)):
                critical[host_of(row)].add(row.name + where)
    fix = declared(REGISTRY, "lost").first_action
    for host, names in sorted(lost.items()):
        problem = f"these services on host {host} are lost (no heartbeat): {some_of(names)}"
        if critical[host]:
            problem += f"; no other copy runs of {some_of(critical[host])}"
        yield Finding("health", problem, fix, serious=bool(critical[host]))


def services(venue: ProcessReports) -> Iterator[Finding]:
    """The services of each shard run, without alarms. Only those that run report settings."""
    yield from databases(venue)
    yield from lost_services(venue)
    yield from shard_copies(venue)
    for number, (shard, listed) in enumerate(venue.registries.items()):
        where = f" on {shard}" if shard else ""
        rows = [*listed.services, *listed.absent]
        for row in rows:
            state = f" is {row.state};" if row.state in STOPPED_STATES else ":"
            for alarm in alarms_of_service(row, rows):
                if row.state == "lost" or (database_outage(row) and outage_cause(alarm.text)):
                    continue
                problem = f"service {row.name}{where}{state} {alarm.text}"
                yield _naming_asset(_alarm_finding(alarm, problem))
        local = {name for name in service_names() if not (number and load_service(name).spans)}
        missing = local - {row.name for row in rows}
        if stopped := missing & {*listed.consumers}:  # a node lists them as absent only later
            problem = f"these services have stopped{where}: {some_of(stopped)}"
            yield _alarm_finding(declared(REGISTRY, "absent"), problem)
        if unused := [name for name in missing - stopped if load_service(name).default]:
            problem = f"these services do not run{where}, and are not checked: {some_of(unused)}"
            yield Finding("services", problem, declared(REGISTRY, "lost").first_action)


def shard_copies(venue: ProcessReports) -> Iterator[Finding]:
    """Each further shard has a copy of the services that split their work by shard."""
    registries = list(venue.registries.items())
    at_home = {row.name for _, listed in registries[:1] for row in listed.services}
    splitting = {name for name in at_home & {*service_names()} if load_service(name).splits}
    for shard, listed in registries[1:]:
        if missing := sorted(splitting - {row.name for row in listed.services}):
            has_store = any(load_service(name).stores_per_shard for name in missing)
            names = " ".join([*missing, "backup"] if has_store else missing)
            yield Finding(
                "services",
                f"shard {shard} has no copy of {some_of(missing)}, which should do the work for "
                "its orders in place of the home shard",
                f"run `exchange service run {names}` with the endpoints of {shard}, "
                "a data directory and database of its own, and an address in grpc_listen",
            )


def coverage(venue: ProcessReports) -> Iterator[Finding]:
    """Every node has reported its settings."""
    for view in venue.shards.values():
        answered = {one.nodes[0].name for one in view.answers}
        silent = [x.endpoint for x in view.nodes if x.name not in answered and x.kind != "arbiter"]
        if unasked := {*silent} - view.errors.keys():
            problem = f"the nodes at {some_of(unasked)} were not asked"
            yield Finding("unchecked", problem, "name every node in --endpoints", serious=True)


def versions(venue: ProcessReports) -> Iterator[Finding]:
    """An upgrade has been finished. A venue that passed under release 0.5.0 only gets a warning."""
    for shard, view in venue.shards.items():
        if (node := view.foremost) and node.engine and (rules := rules_of(node))[0] < rules[1]:
            yield Finding(
                "rules",
                f"{shard or 'the market'} runs rules version {rules[0]}, not {rules[1]}",
                "exctl cluster upgrade" + (f" --shard {shard}" if shard else ""),
                serious=rules[0] < RULES_12,
            )
    releases = {node.version for node in venue.nodes.values()}
    releases |= {one.version for one in venue.services if one.state in {"running", "standby"}}
    if len(releases) > 1:
        yield Finding(
            "releases",
            f"releases {some_of(releases)} run together, and an older one may lack safeguards",
            "restart every node and service on the newest release",
            serious=True,
        )


def turned_off(overrides: Mapping[str, str], fix: str) -> Iterator[Finding]:
    """The safeguards among some explicit settings that do not have the recommended value."""
    for key, text in sorted(overrides.items()):
        if (row := DEFAULTS.get(key)) and row.is_safeguard and json.loads(text) != row.values[-1]:
            problem = f"{key} = {text} turns off the safeguard by which {row.effect}"
            yield Finding("safeguard", problem, fix, serious=True)


def safeguards(venue: ProcessReports) -> Iterator[Finding]:
    """No configuration file overrides a safeguard of the edition."""
    for name, node in venue.nodes.items():
        yield from turned_off(node.overrides, f"remove it from node.toml, and restart {name}")
    for one in venue.services:
        if one.state != "lost":
            fix = f"remove it from services.toml, and restart the {one.name} service"
            yield from turned_off(one.overrides, fix)


def storage(venue: ProcessReports) -> Iterator[Finding]:
    """The log has a second copy, and is encrypted."""
    if any(view.answers and view.register is None for view in venue.shards.values()):
        yield Finding(
            "replication",
            "a single node keeps the only copy of the log, and cannot fail over",
            "make a cluster with `exchange init`; `exctl backup` moves the data to it",
        )
    if plain := [name for name, node in venue.nodes.items() if not node.encrypted]:
        yield Finding(
            "encryption",
            f"the data of {some_of(plain)} is not encrypted",
            "exctl encryption keygen KEY, and copy it to each host for the venue's user. Stop one "
            "node at a time for: exctl encryption enable KEY --data DIR; backups then need "
            "LOCKSTEP_ENCRYPTION_KEY set to it. An encrypted disk also serves, but is not detected",
        )


def backups(venue: ProcessReports) -> Iterator[Finding]:
    """A complete backup is recent. The home shard keeps the time of the last one."""
    home = next(iter(venue.shards.values())).foremost
    alarm = declared(PROMETHEUS, "backup-age")
    if home and home.engine and not home.HasField("backup_time"):
        yield _alarm_finding(alarm, "no complete backup is recorded", "backup")
    elif home and home.engine and (age_s := time.time() - home.backup_time.seconds) > BACKUP_S:
        problem = f"the last complete backup is {age_s / 3600:.0f} hours old"
        yield _alarm_finding(alarm, problem, "backup")


def disks(venue: ProcessReports) -> Iterator[Finding]:
    """No node's disk is about to fill. The services report their own."""
    for shard, view in venue.shards.items():
        for node in view.nodes:
            if node.HasField("disk_days_left") and node.disk_days_left < WARNING_DAYS:
                yield Finding(
                    "disk",
                    f"the disk of {_named(shard, node)} is full in {node.disk_days_left:.0f} days",
                    declared(PROMETHEUS, "disk-filling").first_action,
                    serious=True,
                )


def scrubs(venue: ProcessReports) -> Iterator[Finding]:
    """Each node has read all its stored data lately. Damage that it found is an alarm."""
    for name, node in venue.nodes.items():
        since_s = node.scrub_time.seconds or node.start_time.seconds
        if since_s and (days := (time.time() - since_s) / 86_400) > SCRUB_DAYS:
            yield Finding(
                "scrub",
                f"{name} has not checked its stored data for {days:.0f} days",
                "raise scrub.cpu_percent or lower scrub.pause_s in its node.toml, and restart it",
            )


def service_settings(venue: ProcessReports) -> Iterator[Finding]:
    """What each service finds in its own configuration."""
    for service in venue.services:
        for one in () if service.state == "lost" else service.findings:
            yield Finding(one.check, one.problem, one.fix, one.serious)
