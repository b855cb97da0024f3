"""The queue of operators' requests: its limit, its timeouts, and what each answer says."""

from __future__ import annotations

import pytest

from replication.protocol import messages as m
from replication.protocol.effects import AnswerOperator, HoldSequencing
from replication.protocol.operator_requests import ClusterRequest, ClusterRequestQueue
from tests.replication.lone_node import at, connect, lead, node_state, proposed, receivers, take


class Desk:
    def __init__(self, followers="b", **settings):
        self.state = node_state(**settings)
        self.primary = lead(self.state, **dict.fromkeys(followers, 5))
        self.queue = ClusterRequestQueue(self.state)

    def ask(self, verb, subject=""):
        self.queue.ask(ClusterRequest(1, verb, subject, "why", self.state.now_ns))
        self.queue.on_tick(self.primary)

    def answers(self, ms=0, ns=0):
        at(self.state, ms, ns)
        self.queue.on_tick(self.primary)
        return [(one.ok, one.text, one.is_open) for one in take(self.state, AnswerOperator)]

    def settle(self, *, won):
        self.state.change.pending = None
        self.queue.on_change_settled(8, won=won)


def test_sixteen_requests_wait():
    desk = Desk()
    for _ in range(16):
        desk.ask("unfence", "b")
    assert desk.answers() == []
    desk.ask("unfence", "b")
    assert desk.answers() == [(False, "too many requests wait", False)]


@pytest.mark.parametrize(("has_quorum", "suffix"), [(False, ""), (True, "; the outcome is open")])
def test_a_request_times_out_and_is_open_only_if_it_was_proposed(has_quorum, suffix):
    desk = Desk()
    desk.state.register_healthy = has_quorum
    desk.ask("set_mode", "pause")
    assert desk.answers(5000) == []
    text = f"the register did not answer in time{suffix}"
    assert desk.answers(5000, 1) == [(False, text, has_quorum)]
    desk.state.change.pending, desk.state.register_healthy = None, True
    desk.ask("set_mode", "spare")
    assert proposed(desk.state).on_single_copy == "spare"


def test_a_request_that_lost_a_race_is_proposed_again_and_answered_once():
    desk = Desk()
    desk.ask("fence", "b")
    desk.queue.on_change_settled(7, won=True)
    desk.settle(won=False)
    assert (desk.answers(), proposed(desk.state).fenced) == ([], {"b": "why"})
    desk.settle(won=True)
    assert desk.answers() == [(True, "register version 8", False)]


@pytest.mark.parametrize(
    ("verb", "subject", "ok", "text"),
    [
        ("fence", "e", True, "e is fenced"),
        ("set_mode", "other", False, "on_single_copy is one of continue, pause, spare"),
        ("degrade", "", False, "nothing waits for another copy"),
        ("transfer", "c", False, "c is not a linked data node"),
        ("transfer", "d", False, "d is not a linked data node"),
    ],
)
def test_some_requests_are_answered_without_a_change(verb, subject, ok, text):
    desk = Desk("d", nodes="acde", in_sync="acd", fenced={"e": "why"})
    desk.ask(verb, subject)
    assert (desk.answers(), proposed(desk.state)) == ([(ok, text, False)], None)


def test_a_standby_refuses_a_switch():
    desk = Desk("", name="b")
    desk.primary = None
    desk.ask("transfer", "a")
    assert desk.answers() == [(False, "this node does not lead", False)]


@pytest.mark.parametrize(("is_pending", "suffix"), [(False, ""), (True, ", and may still do")])
def test_a_fence_of_the_primary_is_open_while_the_takeover_is_pending(is_pending, suffix):
    desk = Desk("", name="b")
    desk.primary = None
    desk.ask("fence", "a")
    if is_pending:
        desk.state.propose("takeover")
    text = f"this node could not take over in time{suffix}"
    assert desk.answers(5001) == [(False, text, is_pending)]


@pytest.mark.parametrize(
    ("is_own", "is_refused", "limit_ms"),
    [(False, False, 1000), (True, True, 1000), (True, False, 3000)],
)
def test_a_switch_ends_at_its_timeout_and_leaves_nothing_behind(is_own, is_refused, limit_ms):
    desk = Desk()
    if is_own:
        desk.queue.hand_over("b")
    else:
        desk.ask("transfer", "b")
    desk.answers()
    if is_refused:
        desk.queue.on_offer_refused("b", "not now")
    assert (desk.answers(limit_ms), desk.queue.transfer_to) == ([], "b")
    at(desk.state, limit_ms, 1)
    desk.queue.on_tick(desk.primary)
    assert (desk.state.out[0], len(desk.state.out)) == (
        HoldSequencing(on=False),
        1 if is_own else 2,
    )
    assert (desk.queue.transfer_to, desk.queue.is_offered, desk.queue.is_idle) == ("", False, True)
    desk.state.out.clear()
    desk.ask("transfer", "b")
    assert desk.answers(9000) == [(False, "b did not take over in time; this node goes on", True)]


def test_only_the_targets_refusal_ends_an_offer_and_the_next_waits_for_a_tick():
    desk = Desk()
    desk.ask("transfer", "b")
    desk.state.out.clear()
    desk.queue.on_offer_refused("c", "not me")
    assert desk.queue.is_offered
    desk.queue.on_offer_refused("b", "not now")
    desk.queue.on_progress(desk.primary)
    assert desk.state.out == []
    desk.queue.on_tick(desk.primary)
    assert receivers(desk.state, m.TransferOffer) == "b"


def test_the_lead_is_not_offered_to_a_target_that_is_syncing():
    desk = Desk("", entries=0)
    desk.primary.on_hello("b", connect(desk.state, "b", 0))
    desk.ask("transfer", "b")
    assert (desk.queue.transfer_to, desk.queue.is_offered) == ("b", False)
