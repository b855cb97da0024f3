"""Bring a venue's hosts in line with its directory: install, rebuild, upgrade or reconfigure.

Units that do not run are started first, on all hosts together. Those that run with other files or
another release are then restarted host by host, each time once the venue has all its copies.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from cli.deployment import venue_parts
from cli.deployment.database_cluster import ETCD
from cli.deployment.deployment_file import (
    advertised_deployment,
    begin_first_install,
    is_first_install,
    read_deployment,
    read_installed,
    record_installed,
)
from cli.deployment.host_plan import HostSurvey, PartPlan, plan_part
from cli.deployment.https_proxy import PROXY
from cli.deployment.install_checks import VenueState, changed_hosts
from cli.deployment.monitoring_files import write_monitoring
from cli.deployment.remote_host import RemoteHost, release_folder
from cli.deployment.service_files import FOLDER as SERVICES
from cli.deployment.venue_watch import VenueWatch
from exchange import __version__
from exchange.errors import OperatorFault

PlansByHost = Mapping[RemoteHost, Sequence[PartPlan]]
GATEWAY_PARTS = SERVICES, PROXY


@dataclass(frozen=True, kw_only=True)
class RolloutOptions:
    """The options of `exchange install`.

    Attributes:
        only: the hosts to change; none = all.
        wheel: the release to install; None = the one that the hosts have.
        patience_s: how long to wait for the venue to have all its copies.
        restores: start no node or service.
        is_forced: wait for no copies, take no backup first, and try no changed database URL.
        starts_empty_services: start the services although no host has their data directory.
        ignores_edits: rebuild a host although files were edited on the others.
    """

    only: Sequence[str] = ()
    wheel: Path | None = None
    patience_s: float = 600
    restores: bool = False
    moves_stores: bool = False
    is_forced: bool = False
    starts_empty_services: bool = False
    ignores_edits: bool = False


class Rollout:
    """One run of `exchange install`. It can be interrupted and run again at any point.

    `report` gets each step as a line. The constructor and the methods raise OperatorFault.
    """

    def __init__(self, venue: Path, options: RolloutOptions, report: Callable[[str], None]) -> None:
        self._venue = venue
        self._options = options
        self._report = report
        self._configs = venue_parts.read_nodes(venue)
        self._nodes = venue_parts.cluster_nodes(self._configs)
        venue_parts.check_data_directories(venue)
        self._deployment = read_deployment(venue)
        venue_parts.check_public_names(venue, self._deployment)
        self._installed = read_installed(venue)
        self._database_url = venue_parts.database_of(venue, self._deployment)
        earlier = self._installed or advertised_deployment(venue)
        _refuse(changed_hosts(earlier, self._deployment, has_database=bool(self._database_url)))
        venue_parts.ensure_certificates(venue, self._deployment, is_new=not earlier.database)
        parts = venue_parts.parts_by_host(venue, self._nodes, self._deployment)
        if unknown := [name for name in options.only if name not in parts]:
            raise OperatorFault(f"{unknown[0]!r} is no host of {venue}; it has {', '.join(parts)}")
        self._all_hosts = {name: RemoteHost(name, own) for name, own in parts.items()}
        self._hosts = [self._all_hosts[name] for name in options.only or parts]
        self._surveys: dict[str, HostSurvey] = {}
        self._given_up: set[str] = set()
        self._unconfirmed: list[tuple[RemoteHost, Sequence[PartPlan]]] = []
        self._survey()
        database = [self._all_hosts[name] for name in self._deployment.database]
        answering = [host for host in database if host.name in self._surveys]
        self._watch = VenueWatch(venue, self._nodes, answering, options.patience_s, report)
        self._check_release()
        _refuse(self._state().refusals())

    def close(self) -> None:
        self._watch.close()

    def show_changes(self) -> None:
        """Report what `run` would do."""
        venue_parts.check_services_keys(self._venue)
        for host in self._hosts:
            plans = self._plans(host)
            for path in dict.fromkeys(file.path for plan in plans for file in plan.writes):
                self._report(f"{host.name}: would write {path}")
            for plan in plans:
                if plan.is_stopped or plan.is_outdated:
                    verb = "start" if plan.is_stopped else "restart"
                    self._report(f"{host.name}: would {verb} {plan.part.unit}")
        self._report_exceptions()

    def run(self) -> None:
        state = self._state()
        write_monitoring(self._venue, self._configs, self._deployment, self._job())
        self._write_reloaded_files()
        action = "installing" if self._options.wheel else "checking"
        self._report(f"{action} packages on {', '.join(host.name for host in self._hosts)}")
        with ThreadPoolExecutor(len(self._hosts)) as threads:
            list(threads.map(self._prepare, self._hosts))
        self._back_up_first(state)
        if state.founds_database:
            for name in self._deployment.database:
                self._all_hosts[name].allow_founding(ETCD)
        if not (state.may_have_run or self._options.restores):
            begin_first_install(self._venue)
        if starting := self._put_stopped_in_place(gateways=False):
            self._start_together(starting)
            self._await_service()
        self._survey()
        for name in state.sqlite_hosts:
            self._move_stores(self._all_hosts[name])
        starting = self._put_stopped_in_place(gateways=True)
        if not self._options.restores:
            record_installed(self._venue, self._deployment)
        self._start_together(starting)
        self._survey()
        if not self._options.restores:
            self._restart_outdated()
            if not (self._options.is_forced or self._absent()):
                self._watch.await_all_copies(len(self._deployment.services))
            self._make_first_backups()
        for host, plans in self._unconfirmed:
            if host in self._hosts:
                host.await_started(plans)
        self._report_exceptions()

    def _job(self) -> str:
        """Its name in Prometheus. The nodes of a further shard are named after its directory."""
        name = self._venue.resolve().name
        is_shard = all(node.name.startswith(f"{name}-") for node in self._nodes)
        return f"lockstep-{name}" if is_shard else "lockstep"

    def _survey(self) -> None:
        """A host that is not to be changed may be down. A forced run gives up on one that is.

        That host has then missed steps, so it counts as not reached even if it comes back.
        """
        self._surveys = {}
        for name, host in self._all_hosts.items():
            if name in self._given_up:
                continue
            try:
                self._surveys[name] = host.survey()
            except OperatorFault:
                if host not in self._hosts:
                    continue
                if not self._options.is_forced or self._options.only or len(self._hosts) == 1:
                    raise
                self._hosts.remove(host)
                self._given_up.add(name)

    def _state(self) -> VenueState:
        voters = [node for node in self._nodes if node.kind != "dr"]
        return VenueState(
            deployment=self._deployment,
            installed=self._installed,
            is_first_install=is_first_install(self._venue),
            node_hosts={node.name: venue_parts.host_of(node) for node in voters},
            surveys=self._surveys,
            plans={host.name: self._plans(host) for host in self._hosts},
            kept={name: self._kept(self._all_hosts[name]) for name in self._surveys},
            own_stores=venue_parts.own_stores(self._venue),
            has_database=bool(self._database_url),
            restores=self._options.restores,
            moves_stores=self._options.moves_stores,
            starts_empty_services=self._options.starts_empty_services,
            ignores_edits=self._options.ignores_edits,
        )

    def _release(self, host: RemoteHost) -> str:
        wheel = self._options.wheel
        return release_folder(wheel) if wheel else self._surveys[host.name].release

    def _plans(self, host: RemoteHost) -> list[PartPlan]:
        survey = self._surveys[host.name]
        parts = [part for part in host.parts if part.name not in survey.disabled]
        return [plan_part(part, survey, self._release(host)) for part in parts]

    def _kept(self, host: RemoteHost) -> list[str]:
        return list(dict.fromkeys(path for plan in self._plans(host) for path in plan.kept))

    def _check_release(self) -> None:
        """The units come from this program, and must fit the release that they start."""
        if self._options.wheel:
            return
        for host in self._hosts:
            if (version := self._surveys[host.name].version) != __version__:
                state = f"release {version}" if version else "no Lockstep"
                raise OperatorFault(
                    f"{host.name} has {state}; give --wheel with the wheel of {__version__}, "
                    "which `make wheel` builds"
                )

    def _write_reloaded_files(self) -> None:
        """A revocation waits for no other step."""
        for host in self._hosts:
            if files := [file for plan in self._plans(host) for file in plan.reloads]:
                self._report(f"{host.name}: writing the revocation list")
                host.write(files)
                self._surveys[host.name] = host.survey()

    def _prepare(self, host: RemoteHost) -> None:
        host.install_software(self._options.wheel)
        host.record_as_ours([file for plan in self._plans(host) for file in plan.unrecorded])

    def _back_up_first(self, state: VenueState) -> None:
        """A new release migrates the stores, and the old one may then refuse them."""
        wheel = self._options.wheel
        for name in self._deployment.services:
            survey = self._surveys.get(name)
            if self._options.is_forced or not survey or SERVICES not in survey.active:
                continue
            if name in state.sqlite_hosts or (wheel and survey.release != release_folder(wheel)):
                self._report(f"{name}: making a backup first")
                self._all_hosts[name].back_up()
                return

    def _put_stopped_in_place(self, *, gateways: bool) -> PlansByHost:
        """The services and their proxy, or else the nodes and database. Returns what to start."""
        starting = {}
        for host in self._hosts:
            plans = [
                plan
                for plan in self._plans(host)
                if plan.is_stopped and gateways == (plan.part.name in GATEWAY_PARTS)
            ]
            if plans:
                host.put_in_place(plans)
            if plans := [
                plan for plan in plans if not (self._options.restores and plan.part.config)
            ]:
                self._report(f"{host.name}: starting {_names(plans)}")
                starting[host] = plans
        return starting

    def _move_stores(self, host: RemoteHost) -> None:
        if host.name not in self._surveys:
            raise OperatorFault(f"{host.name} has stores to move, and does not answer; try again")
        (plan,) = (plan for plan in self._plans(host) if plan.part.name == SERVICES)
        self._watch.await_database(needs_all=True)
        survey = self._surveys[host.name]
        if not survey.is_moving:
            new_files = [file for file in plan.writes if file.path not in survey.files]
            host.check_move(plan, self._database_url, new_files)
        self._report(f"{host.name}: stopping the services, and moving their stores")
        for line in host.move_stores(plan, self._database_url).splitlines():
            self._report(f"{host.name}: {line}")
        self._survey()

    def _restart_outdated(self) -> None:
        for host in self._hosts:
            plans = [plan for plan in self._plans(host) if plan.is_outdated]
            if not plans:
                continue
            if not self._options.is_forced:
                if absent := self._absent():
                    raise OperatorFault(
                        f"{absent[0]} is down or has a disabled unit, so restarting {host.name} "
                        "may interrupt the venue. To do it anyway, pass --force"
                    )
                machine = self._surveys[host.name].machine
                self._watch.await_all_copies(len(self._deployment.services), restarting=machine)
                self._watch.hand_over_from([plan.part.name for plan in plans])
            self._report(f"{host.name}: restarting {_names(plans)}")
            host.restart(plans, tries_databases=not self._options.is_forced)
            self._await_started(host, plans)

    def _start_together(self, starting: PlansByHost) -> None:
        """A member of etcd, and the services, are ready only once other hosts run."""
        for host, plans in starting.items():
            host.start(plans)
        for host, plans in starting.items():
            self._await_started(host, plans)

    def _await_started(self, host: RemoteHost, plans: Sequence[PartPlan]) -> None:
        """A forced run waits only for the node here, and for the other units at its end.

        Those may need the next host's restart, as when all certificates have expired.
        """
        if not self._options.is_forced:
            host.await_started(plans)
            return
        nodes = {node.name for node in self._nodes}
        host.await_started(plan for plan in plans if plan.part.name in nodes)
        host.watch_start(plans)
        self._unconfirmed.append((host, plans))

    def _await_service(self) -> None:
        if not self._options.is_forced:
            self._watch.await_database(needs_all=False)
            if not self._options.restores:
                self._watch.await_primary()

    def _absent(self) -> list[str]:
        """The hosts that are down, or have a unit that is left off."""
        surveys = self._surveys
        return [name for name in self._all_hosts if name not in surveys or surveys[name].disabled]

    def _make_first_backups(self) -> None:
        for host in self._hosts:
            survey = self._surveys[host.name]
            if SERVICES in survey.active and not (survey.has_backup or self._options.is_forced):
                self._report(f"{host.name}: making its first backup")
                host.back_up()

    def _report_exceptions(self) -> None:
        for name in sorted(self._all_hosts.keys() - self._surveys.keys()):
            self._report(f"{name}: NOT REACHED. Run this again when it is back")
        for host in self._hosts:
            for name in sorted(self._surveys[host.name].disabled):
                self._report(
                    f"{host.name}: left {name} alone, because its unit is disabled. To start it, "
                    "`systemctl enable` the unit there, and run this again"
                )
            for path in self._kept(host):
                self._report(
                    f"{host.name}: NOT REPLACED: {path} was edited there. To take the venue's, "
                    "move it aside and run this again"
                )
        for name in self._installed.services if self._installed else ():
            if name not in self._deployment.services:
                units = f"{venue_parts.SERVICES_UNIT} {venue_parts.BACKUP_TIMER} lockstep-{PROXY}"
                self._report(
                    f"{name}: to retire its services, run: systemctl disable --now {units}"
                )


def _refuse(problems: Sequence[str]) -> None:
    if problems:
        raise OperatorFault("\n  ".join(["no host was changed:", *problems]))


def _names(plans: Sequence[PartPlan]) -> str:
    return ", ".join(plan.part.name for plan in plans)
