"""Doctor's findings on hosts, against a model that destroys each host of random venues."""

from __future__ import annotations

import random
import re
import time
from collections import Counter
from copy import deepcopy
from types import SimpleNamespace as Part

import pytest

from cli.doctor.host_loss import damage_of
from cli.doctor.placement_checks import placement
from cli.doctor.process_checks import ProcessReports
from cli.doctor.venue_layout import layout_of
from exchange.alarms.raised import add_node_alarm
from exchange.api.v1 import cluster_service_pb2 as pb
from exchange.api.v1.runtime_service_pb2 import DataPlace, ListServicesResponse, ServiceStatus
from exchange.client.cluster_view import ClusterView
from exchange.services.runtime.hosting.data_places import database_address
from exchange.services.runtime.state.durability import is_named

HOSTS = "abcd"
SERVICES = {"web": None, "identity": "original", "fix": "original", "clearing": "derived"}
SERVICES |= {"orders": "derived"}
LEASED = {"identity", "clearing"}


def random_venue(rng):
    hosts = HOSTS[: rng.randint(2, 4)]
    kinds = ["data", "data", rng.choice(["data", "arbiter"]), *["dr"] * rng.randint(0, 1)]
    places = rng.sample(HOSTS, len(kinds)) if rng.random() < 0.5 else rng.choices(hosts, k=4)
    nodes = [
        Part(host=host, kind=kind, up=True, in_sync=kind == "data")
        for host, kind in zip(places, kinds, strict=False)
    ]
    if rng.random() < 0.2:
        nodes[1].up, nodes[1].in_sync = rng.random() < 0.5, False
    databases = [
        Part(
            name=f"db{number}",
            primary=rng.choice([*hosts, "dbhost"]),
            synchronous=rng.sample(HOSTS, rng.choice([0, 1, 1, 2])),
            others=rng.sample(HOSTS, rng.randint(0, 1)),
        )
        for number in range(2)
    ]
    copies = []
    for name, data in SERVICES.items():
        for number, host in enumerate(rng.sample(hosts, rng.randint(1, 2))):
            sqlite = Part(name=f"{host}:{name}", primary=host, synchronous=[], others=[])
            store = rng.choices([*databases, sqlite], [6, 1, 2])[0] if data else None
            is_standby = bool(number) and name in LEASED
            copies.append(Part(name=name, host=host, store=store, is_standby=is_standby))
    backups = {place: rng.choice([1, 1, 40]) for place in rng.sample([*hosts, "s3://x"], 2)}
    return Part(nodes=nodes, copies=copies, backups=backups, pauses=rng.random() < 0.2)


def reports(venue, *, metrics=True):
    """What its processes would say. Databases and endpoints go by other names than the hosts."""
    rows = [
        pb.NodeStatus(
            name=f"n{number}",
            kind=node.kind,
            endpoint=f"{node.host}.example.com:{7001 + number}",
            connected=node.up,
        )
        for number, node in enumerate(venue.nodes)
    ]
    register = pb.Register(
        primary="n0",
        in_sync={f"n{number}": 1 for number, node in enumerate(venue.nodes) if node.in_sync},
        on_single_copy=pb.ON_SINGLE_COPY_PAUSE if venue.pauses else pb.ON_SINGLE_COPY_CONTINUE,
    )
    answers = []
    for row, node in zip(rows, venue.nodes, strict=True):
        if node.up:
            others = [other for other in rows if other is not row]
            answers.append(pb.GetStatusResponse(nodes=[row, *others], register=register))
            own = answers[-1].nodes[0]
            own.host, own.serves_metrics, own.engine = node.host, metrics, "native"
            for place, hours in venue.backups.items():
                own.backup_places[place].seconds = int(time.time()) - hours * 3600
    services = [service_row(venue, copy, metrics) for copy in venue.copies]
    return ProcessReports(
        {"": ClusterView(answers, {})}, {"": ListServicesResponse(services=services)}
    )


def service_row(venue, copy, metrics):
    row = ServiceStatus(
        name=copy.name,
        host=copy.host,
        state="standby" if copy.is_standby else "running",
        endpoints={} if copy.is_standby else {"grpc": f"{copy.host}.example.com:7401"},
        serves_metrics=metrics,
    )
    if store := copy.store:
        is_original = SERVICES[copy.name] == "original"
        place = DataPlace(address=store.name, original=is_original, kind="postgresql")
        if ":" in store.name:
            place.kind, place.host = "sqlite", store.primary
        elif is_original and not copy.is_standby:
            place.host = f"{store.primary}.example.com"
            place.synchronous_standbys.extend(f"{x}.example.com" for x in store.synchronous)
            place.other_standbys.extend(f"{x}.example.com" for x in store.others)
        row.data_places.append(place)
    return row


def trades(venue):
    voters = [node for node in venue.nodes if node.up and node.kind != "dr"]
    return len(voters) >= 2 and sum(node.in_sync for node in voters) > venue.pauses


def destroy(original, host):
    """Remove a host and fail over. Returns the names of what has stopped and of what is gone."""
    venue = deepcopy(original)
    holders = {"the log": [node.host for node in venue.nodes if node.in_sync]}
    holders["the recent backups"] = [at for at, hours in venue.backups.items() if hours < 26]
    lost = {what for what, hosts in holders.items() if hosts and not set(hosts) - {host}}
    for node in venue.nodes:
        node.up &= node.host != host
    stopped = {"trading"} if trades(original) and not trades(venue) else set()
    examined = {
        copy.store.name
        for copy in venue.copies
        if SERVICES[copy.name] == "original" and not copy.is_standby
    }

    def takes_writes(store):
        if store is None or not (":" in store.name or store.name in examined):
            return True
        standbys = [at for at in store.synchronous + store.others if at != host]
        return bool(standbys) or (store.primary != host and not store.synchronous)

    for name, data in SERVICES.items():
        copies = [copy for copy in venue.copies if copy.name == name]
        active = [copy for copy in copies if not copy.is_standby]
        for copy in active if data == "original" else ():
            if not {copy.store.primary, *copy.store.synchronous} - {host}:
                lost.add(f"the data of {name}")
        if data != "original" and name not in LEASED:
            serves = any(copy.host != host and takes_writes(copy.store) for copy in copies)
        else:  # the clients of each active copy need a process that has its store
            serves = all(
                takes_writes(copy.store)
                and any(x.host != host and x.store.name == copy.store.name for x in copies)
                for copy in active
            )
        stopped |= set() if serves else {name}
    return stopped, lost


def test_the_findings_are_those_of_destroying_each_host():
    seen = Counter()
    for seed in range(150):
        venue = random_venue(random.Random(seed))
        layout = layout_of(reports(venue))
        if len(layout.process_hosts) == 1:
            continue
        problems = [x.problem for x in placement(reports(venue)) if x.check == "host-loss"]
        named = [re.match(r"the loss of (\S+)", problem)[1] for problem in problems]
        assert len(named) == len(set(named))
        for host in (*HOSTS, "dbhost"):
            names = [name for name in layout.hosts if name.partition(".")[0] == host]
            if len(names) > 1:  # it keeps a backup, but runs nothing that links its two names
                continue
            damage = damage_of(layout, names[0] if names else host)
            stops, loses = (
                {name for names in part.values() for name in names}
                for part in (damage.stops, damage.loses)
            )
            assert (stops, loses) == destroy(venue, host), (seed, host, venue)
            assert bool(stops or loses) == bool(set(names) & set(named)), (seed, host)
            seen.update([*damage.stops, *damage.loses] or ["nothing"])
    assert len(seen) == 12, seen


def three_hosts():
    database = Part(name="db", primary="a", synchronous=["b"], others=["c"])
    copies = [
        Part(
            name=name, host=host, store=data and database, is_standby=name in LEASED and host > "b"
        )
        for name, data in SERVICES.items()
        for host in "bc"
    ]
    nodes = [Part(host=host, kind="data", up=True, in_sync=True) for host in "abc"]
    return Part(nodes=nodes, copies=copies, backups={"b": 1, "c": 1}, pauses=False)


@pytest.mark.parametrize(("place", "is_serious"), [("nas", False), ("b", True)])
def test_a_host_that_only_keeps_the_backups_is_a_warning(place, is_serious):
    venue = three_hosts()
    venue.backups = {place: 1}
    (finding,) = placement(reports(venue))
    assert ("the recent backups" in finding.problem, finding.serious) == (True, is_serious)


def test_the_last_host_with_the_old_entries_is_named():
    venue = reports(three_hosts())
    first, second, _ = (answer.nodes[0] for answer in venue.shards[""].answers)
    add_node_alarm(first, "archive", "old entries are on fewer hosts")
    assert not list(placement(venue))
    add_node_alarm(second, "archive", "old entries are on fewer hosts")
    (finding,) = placement(venue)
    assert "the loss of c or its disk would lose the old entries of the log" in finding.problem
    assert finding.serious


def test_a_redundant_venue_lacks_only_what_is_turned_off():
    assert not list(placement(reports(three_hosts())))
    unwatched = reports(three_hosts(), metrics=False)
    unwatched.shards[""].answers[1].nodes[0].lacks_native_engine = True
    nodes, services, engine = placement(unwatched)
    assert "no metrics are served by n0, n1, n2" in nodes.problem
    assert "services on b, c serve no metrics" in services.problem
    assert "reference engine runs on n1," in engine.problem


def test_one_machine_is_one_warning():
    venue = three_hosts()
    for part in (*venue.nodes, *venue.copies):
        part.host = "a"
    (finding,) = placement(reports(venue, metrics=False))
    assert (finding.check, finding.serious) == ("host-loss", False)


def test_processes_of_the_last_release_are_placed_by_their_endpoints():
    venue = three_hosts()
    venue.nodes[1].host = "c"
    reported = reports(venue)
    for answer in reported.shards[""].answers:
        answer.nodes[0].host = ""
    for service in reported.services:
        service.instance, service.host = f"main/{service.host}-0123abcd", ""
    (finding,) = placement(reported)
    assert finding.problem.startswith("the loss of c or its disk would stop trading (no majority")


@pytest.mark.parametrize(
    ("url", "address"),
    [
        ("postgresql://u:secret@DB/x", "db:5432/x"),
        ("postgresql+psycopg://u@/x?host=b:1&host=a:2&sslkey=k", "a:2,b:1/x"),
        ("postgresql://u@/x?host=a,b&port=7", "a:7,b:7/x"),
        ("postgresql://u@[::1]:6/x", "here:6/x"),
        ("postgresql://u@/x?host=/run/postgresql", "here:5432/x"),
    ],
)
def test_a_database_has_one_address(url, address, monkeypatch):
    monkeypatch.setenv("LOCKSTEP_HOST", "here")
    assert database_address(url) == address


@pytest.mark.parametrize("names", ["*", "B", "a, b", '"b"', 'ANY 1 (a, "b")', "2(a,b)"])
def test_a_standby_is_found_in_each_form_of_the_setting(names):
    assert is_named("b", names)
    assert is_named("any", names) == is_named("1", names) == (names == "*")
