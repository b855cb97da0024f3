"""The states in which `exchange install` refuses to go on, because it could lose or split data."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from cli.deployment.database_cluster import ETCD, POSTGRESQL
from cli.deployment.deployment_file import DEPLOYMENT_FILE, Deployment
from cli.deployment.host_parts import STATE
from cli.deployment.host_plan import CURRENT_RELEASE, HostSurvey, PartPlan
from cli.deployment.service_files import FOLDER as SERVICES
from exchange.files.postgres import is_postgres

LOST_HOSTS = "docs/handbook/site-died.md"


def changed_hosts(installed: Deployment, wanted: Deployment, *, has_database: bool) -> list[str]:
    """The edits of deployment.toml that cannot be carried out."""
    problems = []
    if installed.database and installed.database != wanted.database:
        problems.append(
            f"the database runs on {', '.join(installed.database)}; put these back into "
            f"{DEPLOYMENT_FILE}, in this order. A new machine takes the name of the one it replaces"
        )
    if len(wanted.services) > 1 and not has_database:
        problems.append(
            f"services on several hosts need PostgreSQL: name three hosts as `database` in "
            f"{DEPLOYMENT_FILE}, or your own cluster's URL as `database` in services.toml"
        )
    return problems


@dataclass(frozen=True, kw_only=True)
class VenueState:
    """What the installer has found on the hosts that answer, and what it was asked to do.

    Attributes:
        installed: the deployment of the last run; None before the first.
        is_first_install: a run has found the nodes empty, and has not started the services yet.
        node_hosts: the host of each voting node, by the node's name.
        plans: of the hosts that are to be changed.
        kept: the files that were edited on each host that answers.
        own_stores: the `database` of each service whose own table sets one.
        has_database: the services are to use PostgreSQL.
        restores: nodes and services are not started, as before a restore.
        moves_stores, starts_empty_services, ignores_edits: as in `RolloutOptions`.
    """

    deployment: Deployment
    installed: Deployment | None
    is_first_install: bool
    node_hosts: Mapping[str, str]
    surveys: Mapping[str, HostSurvey]
    plans: Mapping[str, Sequence[PartPlan]]
    kept: Mapping[str, Sequence[str]]
    own_stores: Mapping[str, str]
    has_database: bool
    restores: bool
    moves_stores: bool
    starts_empty_services: bool
    ignores_edits: bool

    @property
    def may_have_run(self) -> bool:
        """Whether it may have customers. The scripts of `exchange init` leave no record."""
        has_traces = any(
            host not in self.surveys
            or self._has_data(host, name)
            or name in self.surveys[host].enabled
            for name, host in self.node_hosts.items()
        )
        return bool(self.installed) or (has_traces and not self.is_first_install)

    @property
    def founds_database(self) -> bool:
        """Whether its hosts are all known to be empty."""
        hosts = self.deployment.database
        return bool(hosts) and all(
            host in self.surveys and not {ETCD, POSTGRESQL} & self.surveys[host].with_data
            for host in hosts
        )

    @property
    def sqlite_hosts(self) -> list[str]:
        """The hosts whose stores have yet to move to the database."""
        hosts = self.deployment.services if self.has_database else ()
        return [
            host
            for host, survey in self.surveys.items()
            if host in hosts and (survey.is_moving or survey.sqlite_stores - {*self.own_stores})
        ]

    def refusals(self) -> list[str]:
        return [
            *self._nodes(),
            *(self._founding() if self.founds_database else self._database()),
            *self._stores(),
            *self._services(),
            *self._edits(),
            *self._hand_installed(),
        ]

    def _has_data(self, host: str, name: str) -> bool:
        return host in self.surveys and name in self.surveys[host].with_data

    def _nodes(self) -> Iterator[str]:
        if self.restores or not self.may_have_run:
            return
        lacking = [name for name, host in self.node_hosts.items() if not self._has_data(host, name)]
        empty = [name for name in lacking if self.node_hosts[name] in self.surveys]
        if len(lacking) == len(self.node_hosts):
            yield (
                "this venue was installed before, but no node has data, so an empty venue would "
                f"take its place. Mount the data volumes, or see {LOST_HOSTS}"
            )
        elif len(empty) > 1:
            yield (
                f"{' and '.join(empty)} have no data, and the voter that is left may lack "
                f"acknowledged orders. Mount the data volumes, or see {LOST_HOSTS}"
            )

    def _founding(self) -> Iterator[str]:
        if left_out := [host for host in self.deployment.database if host not in self.plans]:
            yield f"the new database needs {left_out[0]} too; run this without --host"
        if not (self.installed and self.installed.database):
            return
        if not self.restores:
            yield f"no host has the database. Mount its volumes, or see {LOST_HOSTS}"
        for host in self.deployment.services if self.restores else ():
            if self._has_data(host, SERVICES):
                yield (
                    f"the services on {host} would use the new, empty database. Stop them, and "
                    f"move {STATE}/{SERVICES}/data to a safe place"
                )

    def _database(self) -> Iterator[str]:
        hosts = self.deployment.database
        lacking = [
            host
            for host in hosts
            if host not in self.surveys or not self.surveys[host].is_etcd_member
        ]
        if len(lacking) > 1:
            yield (
                f"{' and '.join(lacking)} are empty or do not answer, so the database has no "
                f"majority. Bring one of them back, or see {LOST_HOSTS}"
            )

    def _stores(self) -> Iterator[str]:
        for host in self.sqlite_hosts:
            if not (self.moves_stores and host in self.plans):
                yield (
                    f"the services on {host} have their data in SQLite. To move it to PostgreSQL, "
                    "which stops them meanwhile, pass --move-stores"
                )
            elif SERVICES in self.surveys[host].disabled:
                yield f"the services on {host} are disabled; enable them to move their stores"
            elif any(
                plan.release not in {"", self.surveys[host].release} for plan in self.plans[host]
            ):
                yield f"{host} runs another release; upgrade without the database first"
        if self.sqlite_hosts or len(self.deployment.services) > 1:
            for name, url in self.own_stores.items():
                if not is_postgres(url):
                    yield (
                        f"{name}.database in services.toml keeps that store on one host. Remove "
                        f"it, with the store at {STATE}/{SERVICES}/data/{name}/store.sqlite"
                    )
        for host, survey in self.surveys.items():
            if survey.is_moving and host not in self.sqlite_hosts:
                yield f"{host} has begun to move its stores; put the database back, and finish that"

    def _services(self) -> Iterator[str]:
        hosts = self.deployment.services
        has_data = any(self._has_data(host, SERVICES) for host in hosts)
        if has_data or self.restores:
            return
        if dropped := [host for host, survey in self.surveys.items() if survey.sqlite_stores]:
            yield (
                f"{dropped[0]} has the services' stores. Keep it in {DEPLOYMENT_FILE} until they "
                "have moved to the database, or been restored on another host"
            )
            return
        if self.starts_empty_services:
            return
        had_services = (self.installed or self.deployment).services
        if silent := [host for host in hosts if host not in self.surveys]:
            yield f"{silent[0]} does not answer, and may have the services' only stores"
        elif self.may_have_run and had_services:
            yield (
                "no host has the services' data, so customers would have no logins. Install with "
                "--no-start, and run `exctl venue restore BACKUP --services FILE` on one host. "
                "If their database has survived, or they have never run, pass --empty-services"
            )

    def _edits(self) -> Iterator[str]:
        """A failback or a longer retention may be in the survivors' files alone."""
        is_rebuild = any(
            plan.part.config and not self._has_data(host, plan.part.name)
            for host, plans in self.plans.items()
            for plan in plans
        )
        if not is_rebuild or self.ignores_edits or self.restores:
            return
        for host, paths in self.kept.items():
            for path in paths:
                yield (
                    f"{path} was edited on {host}, and an empty host would start without that "
                    "change. Make it in the venue's directory, or pass --ignore-edits"
                )

    def _hand_installed(self) -> Iterator[str]:
        """A release in /opt/lockstep itself can be moved aside only while no unit runs from it."""
        for host, plans in self.plans.items():
            own = [plan for plan in plans if plan.part.config]
            is_in_place = self.surveys[host].release == CURRENT_RELEASE
            is_upgrade = any(plan.release != CURRENT_RELEASE for plan in own)
            stopped = [plan.part.unit for plan in own if plan.is_stopped]
            if is_in_place and is_upgrade and 0 < len(stopped) < len(own):
                yield (
                    f"{host} runs a release that was installed by hand, but not {stopped[0]}. "
                    "For this upgrade, start or stop all its units; add new ones afterwards"
                )
