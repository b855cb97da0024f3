"""Which files `exchange install` replaces, and in which states of the hosts it refuses to go on."""

from __future__ import annotations

from itertools import product

import pytest

from cli.deployment.deployment_file import Deployment
from cli.deployment.host_parts import HostFile, HostPart
from cli.deployment.host_plan import HostSurvey, plan_part
from cli.deployment.install_checks import VenueState
from cli.deployment.venue_watch import unready_services
from exchange.api.v1.runtime_service_pb2 import ServiceStatus

DEPLOYMENT = Deployment(services=("b", "c"), database=("a", "b", "c"))
ON_SQLITE = Deployment(services=("c",))
NODES = {"n1": "a", "n2": "b", "n3": "c"}


def plan_for(path, *, on_host, recorded, active=True):
    """The venue has the content b"new"."""
    part = HostPart("n1", "unit", "lockstep", (HostFile(path, b"new"),), config="node.toml")
    survey = HostSurvey(
        files={path: HostFile(path, on_host).digest},
        installed={(HostFile(path, content).digest, path) for content in recorded},
        active={"n1"} if active else set(),
    )
    return plan_part(part, survey, "/opt/release")


@pytest.mark.parametrize(
    ("name", "recorded", "is_replaced"),
    [
        ("/var/lib/lockstep/n1/node.toml", [b"old"], True),
        ("/var/lib/lockstep/n1/node.toml", [b"older"], False),
        ("/var/lib/lockstep/n1/node.toml", [], False),
        ("/var/lib/lockstep/n1/crl.pem", [], True),
        ("/var/lib/lockstep/n1/crl.pem", [b"older"], False),
        ("/var/lib/lockstep/n1/secrets.key", [b"old"], False),
        ("/var/lib/lockstep/services/personal.key", [], False),
        ("/etc/lockstep/master.key", [b"old"], False),
        ("/etc/systemd/system/lockstep-node@.service", [], True),
        ("/etc/systemd/system/lockstep-services.service.d/s3.conf", [], False),
    ],
)
def test_only_our_own_files_are_replaced_and_never_a_key_of_the_data(name, recorded, is_replaced):
    plan = plan_for(name, on_host=b"old", recorded=recorded)

    assert bool(plan.writes) is is_replaced
    assert plan.kept == (() if is_replaced else (name,))


def test_a_unit_is_restarted_after_a_run_that_only_wrote_its_files():
    plan = plan_for("/x/node.toml", on_host=b"new", recorded=[])

    assert plan.is_outdated
    assert not plan.writes
    assert plan.unrecorded == plan.part.files


def test_a_revocation_restarts_nothing():
    part = HostPart("n1", "unit", "lockstep", (HostFile("/x/crl.pem", b"old"),), config="node.toml")
    survey = HostSurvey(active={"n1"}, files={"/x/crl.pem": part.files[0].digest})
    survey.started["n1"] = plan_part(part, survey, "/opt/release").fingerprint
    revoked = HostPart(
        "n1", "unit", "lockstep", (HostFile("/x/crl.pem", b"new"),), config="node.toml"
    )
    plan = plan_part(revoked, survey, "/opt/release")

    assert plan.reloads == list(revoked.files)
    assert not plan.is_outdated


def test_only_the_host_whose_service_has_failed_may_restart():
    rows = [ServiceStatus(name="fix", host="b", state="failed")]
    rows.append(ServiceStatus(name="fix", host="c", state="running"))

    assert not unready_services(rows, 2, "b")
    for machine in "a", "c", "":
        assert unready_services(rows, 2, machine) == ["service fix is not ready"]
    rows[1].state = "failed"
    assert not unready_services(rows, 2, "c")


def state_of(conditions, **changes):
    """Each of the hosts a, b and c is "whole", "empty" or "down"."""
    surveys = {}
    for (node, host), condition in zip(NODES.items(), conditions, strict=True):
        if condition != "down":
            parts = {node, "etcd", "postgresql", "services"} if condition == "whole" else set()
            surveys[host] = HostSurvey(with_data=parts, is_etcd_member=bool(parts))
    facts = {"deployment": DEPLOYMENT, "installed": DEPLOYMENT, "node_hosts": NODES}
    facts |= {"plans": {host: [] for host in surveys}, "has_database": True}
    facts |= {"kept": {}, "own_stores": {}, "is_first_install": False}
    flags = "restores", "moves_stores", "starts_empty_services", "ignores_edits"
    facts |= dict.fromkeys(flags, False) | changes
    return VenueState(surveys=surveys, **facts)


@pytest.mark.promise(
    "reference/deployment.md", "The installer starts no empty venue in place of a lost one"
)
@pytest.mark.parametrize("insists", [False, True])
def test_an_installed_venue_is_touched_only_while_a_majority_has_its_data(insists):
    for conditions in product(("whole", "empty", "down"), repeat=3):
        state = state_of(conditions, starts_empty_services=insists, ignores_edits=insists)
        assert bool(state.refusals()) is (conditions.count("whole") < 2), conditions


@pytest.mark.parametrize("changes", [{"installed": None}, {"restores": True}])
def test_a_database_is_founded_only_on_three_empty_hosts(changes):
    for conditions in product(("whole", "empty", "down"), repeat=3):
        state = state_of(conditions, **changes)
        assert state.founds_database is (conditions == ("empty",) * 3)
    assert not state_of(("empty",) * 3, **changes).refusals()


def test_an_interrupted_founding_goes_on():
    state = state_of(("empty",) * 3, installed=None)
    state.surveys["a"].is_etcd_member = True
    assert state.founds_database
    assert not state.refusals()


def test_services_never_start_on_a_database_that_lacks_their_stores():
    def refusals(**changes):
        state = state_of(("whole",) * 3, **changes)
        state.surveys["c"].sqlite_stores = {"identity"}
        return state.refusals()

    assert "--move-stores" in refusals(plans={"c": []}, starts_empty_services=True)[0]
    assert refusals(plans={"b": []}, moves_stores=True)
    assert not refusals(plans={"c": []}, moves_stores=True)
    assert not refusals(own_stores={"identity": "postgresql://db/identity"})
    assert "identity.database" in refusals(own_stores={"identity": ""})[0]
    assert not refusals(own_stores={"identity": ""}, deployment=Deployment(services=("c",)))


def test_services_that_have_lost_their_data_wait_for_a_restore():
    def refusals(**changes):
        state = state_of(("whole",) * 3, **changes)
        for survey in state.surveys.values():
            survey.with_data.remove("services")
        return state.refusals()

    assert "customers would have no logins" in refusals()[0]
    assert not refusals(restores=True)
    assert not refusals(starts_empty_services=True)
    assert "no logins" in refusals(installed=None)[0]  # by the scripts of `exchange init`
    assert not refusals(installed=None, is_first_install=True)


def test_without_a_record_only_three_empty_hosts_count_as_a_new_venue():
    for conditions in product(("whole", "empty", "down"), repeat=3):
        state = state_of(conditions, installed=None)
        assert state.may_have_run is (conditions != ("empty",) * 3)


@pytest.mark.parametrize("installed", [ON_SQLITE, None])
def test_two_empty_voters_are_not_started_beside_a_third(installed):
    facts = {"deployment": ON_SQLITE, "installed": installed, "has_database": False}

    assert "n1 and n2 have no data" in state_of(("empty", "empty", "whole"), **facts).refusals()[0]
    assert not state_of(("empty", "whole", "whole"), **facts).refusals()


def test_enabled_nodes_without_data_are_no_new_venue():
    state = state_of(("empty",) * 3, installed=None)
    state.surveys["a"].enabled.add("n1")
    assert "Mount the data volumes" in state.refusals()[0]


def test_the_host_of_the_stores_is_dropped_only_once_another_has_them():
    moved = Deployment(services=("b",))
    facts = {"deployment": moved, "installed": ON_SQLITE, "has_database": False}
    state = state_of(("whole",) * 3, starts_empty_services=True, **facts)
    state.surveys["c"].sqlite_stores = {"identity"}
    assert not state.refusals()
    state.surveys["b"].with_data.remove("services")
    assert "c has the services' stores" in state.refusals()[0]


def test_a_database_is_not_founded_under_services_that_had_another():
    state = state_of(("empty",) * 3, restores=True)
    state.surveys["b"].with_data.add("services")
    assert "the services on b" in state.refusals()[0]
    assert "--host" in state_of(("empty",) * 3, restores=True, plans={"c": []}).refusals()[0]


def test_a_host_is_not_rebuilt_without_what_was_edited_on_the_others():
    edited = plan_for("/x/node.toml", on_host=b"generation = 2", recorded=[b"new"])
    stopped = plan_for("/x/node.toml", on_host=b"new", recorded=[], active=False)
    facts = {"plans": {"b": [stopped]}, "kept": {"a": edited.kept}}

    assert "was edited on a" in state_of(("whole", "empty", "whole"), **facts).refusals()[0]
    assert not state_of(("whole", "empty", "whole"), ignores_edits=True, **facts).refusals()
