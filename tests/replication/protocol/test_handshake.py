"""Which peers a node accepts: versions, rules and generations at their boundaries."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from replication.identity import compatible, release_of
from replication.protocol import messages as m
from replication.protocol.epoch_fencing import Standing, standing
from replication.protocol.handshake import check_hello, given_up
from replication.protocol.reconfiguration import why_not_changed
from tests.replication.lone_node import hello_of, node_state, plan_of, register_of


def envelope(state, hello, generation=1, epoch=3):
    return m.Envelope(state.cluster_hash, generation, epoch, "a", hello)


def test_a_release_is_its_first_two_numbers_and_only_the_first_must_match():
    releases = [release_of(text) for text in ("1.22.3+rules.4", "unknown")]
    assert releases == [(1, 22), (0, 0)]
    assert [compatible("1.0.0", other) for other in ("1.9.9", "10.0.0")] == [True, False]


@pytest.mark.parametrize(
    ("own", "peer", "is_refused"),
    [
        ((1, 2), (2, 2), False),
        ((2, 3), (1, 2), False),
        ((1, 1), (2, 2), True),
        ((2, 2), (1, 1), True),
    ],
    ids=str,
)
def test_each_side_must_be_able_to_run_the_others_active_rules(own, peer, is_refused):
    state = node_state()
    state.me = replace(state.me, engine_version=own[0], software=f"1.0.0+rules.{own[1]}")
    hello = hello_of("b", engine_version=peer[0], software=f"1.0.0+rules.{peer[1]}")
    refusal = check_hello(state, "b", envelope(state, hello), hello)
    assert (refusal and refusal.code) == ("ENGINE_VERSION" if is_refused else None)


@pytest.mark.parametrize(
    ("name", "primary", "code"), [("b", "c", "FENCED"), ("d", "d", "FENCED"), ("d", "", None)]
)
def test_a_fenced_peer_is_heard_only_by_a_promoted_node_that_waits_to_lead(name, primary, code):
    state = node_state(name, primary=name, fenced={"a": "why"})
    state.primary = primary
    refusal = check_hello(state, "a", envelope(state, hello_of("a")), hello_of("a"))
    assert (refusal and refusal.code) == code


@pytest.mark.parametrize(
    ("kind", "generation", "version", "is_given_up"),
    [
        ("promoted", 3, 0, True),
        ("dr", 3, 0, True),
        ("promoted", 4, 7, False),
        ("promoted", 2, 0, True),
        ("dr", 2, 7, False),
    ],
)
def test_a_node_of_generation_two_refuses_what_was_given_up_to_three(
    kind, generation, version, is_given_up
):
    state = node_state(generation=2, version=version)
    state.plan = replace(state.plan, given_up=3)
    hello = hello_of("d", kind=kind)
    assert bool(given_up(state, "d", envelope(state, hello, generation), hello)) == is_given_up


@pytest.mark.parametrize(
    ("generation", "given_up_to", "is_awaited"),
    [(1, 0, False), (2, 0, True), (2, 2, False), (3, 2, True)],
)
def test_a_new_register_waits_for_a_promoted_node_until_it_is_given_up(
    generation, given_up_to, is_awaited
):
    state = node_state(generation=generation, version=0)
    state.plan = replace(state.plan, given_up=given_up_to)
    assert state.required_peers() == (["b", "d"] if is_awaited else ["b"])
    assert state.may_initialize_register != is_awaited
    new_register = register_of(generation=generation, version=0)
    assert bool(why_not_changed(state.plan, plan_of("ab"), "a", new_register, ())) == is_awaited
    assert (
        why_not_changed(state.plan, plan_of("ab"), "a", register_of(generation=generation), ())
        == ""
    )


@pytest.mark.parametrize(
    ("promised", "peer", "epoch", "verdict"),
    [
        (4, "a", 3, Standing.STALE),
        (2, "a", 2, Standing.STALE),
        (3, "a", 3, Standing.CURRENT),
        (3, "c", 3, Standing.CONFLICT),
        (3, "c", 4, Standing.NEWER),
    ],
)
def test_an_epoch_is_judged_by_the_higher_of_promise_and_epoch(promised, peer, epoch, verdict):
    state = node_state("b")
    state.promised = promised
    assert standing(state, peer, envelope(state, m.Probe(1), epoch=epoch)) is verdict
