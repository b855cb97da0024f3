"""The check of `exctl doctor` that names each host whose loss would stop the venue or lose data."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field

from cli.doctor.venue_layout import Cluster, Copy, Layout, Store
from exchange.model.venue.findings import Finding, some_of

CHECK = "host-loss"
_SPREAD = "give each node a host of its own"
_SECOND_HOST = "run every service on two hosts"
_SHARE = "give all copies the same PostgreSQL `database`; `exchange service move-stores` fills it"
_STANDBYS = "run PostgreSQL on three hosts, with a synchronous standby"
_FILLING = "keep this host until the other nodes' alarm `archive` has ended"
_BACKUPS = "back up on a second host too, or to S3"


@dataclass
class Damage:
    """What the loss of one host, or of its disk, would do now.

    Attributes:
        stops, loses: the names of what is affected, by the reason.
    """

    stops: dict[str, list[str]] = field(default_factory=lambda: defaultdict(list))
    loses: dict[str, list[str]] = field(default_factory=lambda: defaultdict(list))
    fixes: list[str] = field(default_factory=list)

    def stop(self, name: str, reason: str, fix: str) -> None:
        """Note a market or service that would stop."""
        self.stops[reason].append(name)
        self.fixes.append(fix)

    def lose(self, name: str, reason: str, fix: str) -> None:
        """Note data that would be lost."""
        self.loses[reason].append(name)
        self.fixes.append(fix)


def host_loss(layout: Layout) -> Iterator[Finding]:
    """One finding per host, serious unless it only keeps backups; on one machine, one warning."""
    if len(layout.process_hosts) == 1:
        if all(len(cluster.nodes) > 1 for cluster in layout.clusters):  # else `replication` warns
            (host,) = layout.process_hosts
            problem = f"all nodes and services run on {host}, so its loss takes the whole venue"
            yield Finding(CHECK, problem, "make a venue on three hosts with `exchange init`")
        return
    for host in sorted(layout.hosts):
        damage = damage_of(layout, host)
        effects = [
            f"{verb} " + "; ".join(f"{', '.join(names)} ({why})" for why, names in what.items())
            for verb, what in (("stop", damage.stops), ("lose", damage.loses))
            if what
        ]
        if effects:
            problem = f"the loss of {host} or its disk would {'. It would '.join(effects)}"
            fix = _fix(damage, layout.down_hosts - {host})
            only_keeps_backups = host not in layout.process_hosts and fix == _BACKUPS
            yield Finding(CHECK, problem, fix, serious=not only_keeps_backups)


def _fix(damage: Damage, down_hosts: set[str]) -> str:
    """While a host is down, the venue may well have all the hosts that it needs."""
    fixes = damage.fixes
    if down_hosts:
        bring_back = (
            f"first bring back what is down on {some_of(down_hosts)}, or rebuild a destroyed host "
            "with `exchange install`: see docs/handbook/host-died.md"
        )
        fixes = [bring_back if fix in {_SPREAD, _SECOND_HOST, _STANDBYS} else fix for fix in fixes]
    return "; ".join(dict.fromkeys(fixes))


def damage_of(layout: Layout, host: str) -> Damage:
    """What is down already is left to the `health` check, and counts as no survivor."""
    damage = Damage()
    for cluster in layout.clusters:
        _assess_cluster(damage, cluster, host)
    for name, copies in sorted(layout.services.items()):
        _assess_service(damage, name, copies, host)
        _assess_stores(damage, name, copies, host)
    if layout.backup_places == {host}:
        damage.lose("the recent backups", "no other place has one", _BACKUPS)
    return damage


def _assess_cluster(damage: Damage, cluster: Cluster, host: str) -> None:
    market = f"trading on {cluster.shard}" if cluster.shard else "trading"
    log = f"the log of {cluster.shard}" if cluster.shard else "the log"
    if {node.host for node in cluster.nodes if node.in_sync} == {host}:
        damage.lose(log, "it has every copy that is in sync", _SPREAD)
    running = [node for node in cluster.nodes if node.is_up]
    whole = {node.host for node in running if node.keeps_archive and not node.lacks_old_entries}
    if whole == {host} and any(node.lacks_old_entries for node in running):
        damage.lose(f"the old entries of {log}", "no other node has copied them yet", _FILLING)
    left = [node for node in running if node.host != host]
    majority = sum(node.votes for node in cluster.nodes) // 2 + 1
    copies_needed = 2 if cluster.pauses_on_single_copy else 1
    if sum(node.votes for node in running) < majority:
        return
    if sum(node.in_sync for node in running) < copies_needed:
        return
    copies_left = sum(node.in_sync for node in left)
    if sum(node.votes for node in left) < majority:
        damage.stop(market, "no majority of voters would be left", _SPREAD)
    elif not copies_left:
        damage.stop(market, "no node in sync would be left", _SPREAD)
    elif copies_left < copies_needed:
        fix = "add a data node, or run `exctl cluster mode continue`"
        damage.stop(market, "it pauses with one copy of the log", fix)


def _assess_service(damage: Damage, name: str, copies: list[Copy], host: str) -> None:
    ready = [copy for copy in copies if copy.is_up]
    others = [copy for copy in ready if copy.host != host]
    if not ready:
        return
    if not others:
        damage.stop(name, "running on no other host", _SECOND_HOST)
        return
    if _must_share(copies):
        in_use = [copy.store for copy in ready if copy.store and not copy.is_standby]
        reachable = {copy.store.address for copy in others if copy.store}
        if any(store.address not in reachable for store in in_use):
            damage.stop(name, "the copies share no database", _SHARE)
        elif outages := [why for store in in_use if (why := _outage(store, host))]:
            damage.stop(name, outages[0], _STANDBYS)
    elif all(outages := [_outage(copy.store, host) for copy in others]):
        damage.stop(name, outages[0], _STANDBYS)


def _must_share(copies: list[Copy]) -> bool:
    """Copies that take no lease and derive all from the log may each have their own store."""
    return any(copy.is_standby or (copy.store and copy.store.is_original) for copy in copies)


def _outage(store: Store | None, host: str) -> str:
    """Why a store would take no writes; "" if it would."""
    if store is None:
        return ""
    standbys = {*store.synchronous_standbys, *store.other_standbys}
    if store.host == host:
        return "" if standbys - {host} else "the database has no standby on another host"
    if store.synchronous_standbys and standbys == {host}:
        return "commits would wait for the database's only standby"
    return ""


def _assess_stores(damage: Damage, name: str, copies: list[Copy], host: str) -> None:
    stores = (copy.store for copy in copies if copy.store and not copy.is_standby)
    for store in stores:
        if store.is_original and store.host == host and store.synchronous_standbys <= {host}:
            if store.is_sqlite:
                damage.lose(f"the data of {name}", "kept in SQLite", _SHARE)
            else:
                why = "PostgreSQL has no connected synchronous standby on another host"
                damage.lose(f"the data of {name}", why, _STANDBYS)
            return
