"""When a standby takes over, to the nanosecond, and what it proposes."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from replication.protocol import messages as m
from replication.protocol.effects import CompareAndSet, StorePromise
from replication.protocol.follower import Follower
from replication.protocol.register_change import RegisterProposer
from replication.protocol.takeover import Takeover
from storage.tail_doubt import TailDoubt
from tests.replication.lone_node import (
    OTHER_DIGEST,
    append,
    at,
    connect,
    digest_at,
    members,
    node_state,
    proposed,
    register_of,
    sent,
    take,
)

STAGGER_MS = 100  # b is the second node, and each position adds 50 ms
OFFER = m.TransferOffer(5, digest_at(5), keeps_me=True)


def standby(name="b", *, has_heard=True, **settings):
    state = node_state(name, **settings)
    follower = Follower(state)
    takeover = Takeover(state, follower)
    if has_heard:
        connect(state, "a", is_primary=True)
        takeover.on_primary_heard()
    return state, follower, takeover


def proposes(state, takeover, ms, ns=0):
    at(state, ms, ns)
    takeover.on_tick()
    return proposed(state) is not None


def is_due_at(state, takeover, ms):
    return not proposes(state, takeover, ms, -1) and proposes(state, takeover, ms)


def test_silence_leads_to_a_promise_and_then_a_takeover_alone():
    state, follower, takeover = standby(committed=4)
    follower.sync_id = 1
    assert is_due_at(state, takeover, 400 + STAGGER_MS)
    new = register_of("b", version=8, epoch=4, primary="b", committed=4)
    assert take(state) == [StorePromise(4), CompareAndSet(1, 7, new)]
    assert (state.primary, state.epoch, follower.sync_id) == ("", 4, 0)


@pytest.mark.parametrize(
    ("events", "due_ms"),
    [
        ({10: "lease"}, 10 + 900),
        ({10: "lease", 20: "down"}, 20 + 100),
        ({390: "down"}, 400),
        ({10: "other-down"}, 400),
        ({10: "down", 20: "heard"}, 20 + 400),
        ({10: "down", 20: "other-primary"}, 900),
        ({10: "down", 20: "lead"}, 400),
        ({10: "down", 30: "relinking"}, 10 + 100),
        ({10: "down", 90: "relinking"}, 90 + 50),
        ({90: "relinking"}, 400),
        ({10: "stale", 20: "stale"}, 10 + 4 * 250),
        ({10: "stale", 20: "heard"}, 20 + 400),
        ({10: "stale", 20: "lead"}, 400),
        ({300: "resume"}, 300 + 900),
        ({10: "down", 300: "resume"}, 300 + 100),
    ],
    ids=str,
)
def test_the_time_of_a_takeover(events, due_ms):
    state, follower, takeover = standby()
    actions = {
        "lease": lambda: follower.on_heartbeat(
            m.Heartbeat(0, 1, 0, 0, 7), is_taking_snapshot=False
        ),
        "down": lambda: takeover.on_link_down("a"),
        "other-down": lambda: takeover.on_link_down("d"),
        "heard": takeover.on_primary_heard,
        "other-primary": takeover.on_other_primary,
        "lead": takeover.on_lead,
        "relinking": takeover.on_relinking,
        "stale": takeover.on_stale_primary,
        "resume": takeover.on_resume,
    }
    for ms, event in events.items():
        at(state, ms)
        actions[event]()
    assert is_due_at(state, takeover, due_ms + STAGGER_MS)


def test_a_link_that_awaits_the_primarys_hello_delays_a_takeover_until_suspect():
    state, _, takeover = standby()
    takeover.on_link_down("a")
    state.links["a"] = state.links["a"]._replace(hello=None)
    assert is_due_at(state, takeover, 400 + STAGGER_MS)


@pytest.mark.parametrize(
    ("name", "in_sync", "log_ends", "due_ms"),
    [
        ("a", "ab", {"b": 5}, 0),
        ("b", "ab", {"a": 4}, 0),
        ("a", "ad", {"d": 6}, 0),
        ("a", "ab", {}, 1000),
        ("a", "ab", {"b": 6}, 1000 + 50),
        ("b", "ab", {"a": 5}, 1000 + 100),
        ("b", "ab", {}, 1000 + 100),
        ("b", "abc", {"a": 4, "c": 5}, 1000 + 100),
    ],
    ids=str,
)
def test_after_a_start_only_the_longest_log_skips_the_boot_grace(name, in_sync, log_ends, due_ms):
    state, _, takeover = standby(name, has_heard=False, nodes="abcd", in_sync=in_sync)
    for peer, last in log_ends.items():
        connect(state, peer, last)
    assert is_due_at(state, takeover, due_ms)


@pytest.mark.parametrize(
    ("field", "value", "refusal"),
    [
        ("register_healthy", False, "the register does not answer here"),
        ("is_clock_wrong", True, "the clock here differs"),
        ("is_clock_unchecked", True, "has not been compared"),
        ("committed_reported", 6, "not in sync, or fenced"),
        ("register", register_of("a"), "not in sync, or fenced"),
        ("register", register_of(fenced={"b": "why"}), "not in sync, or fenced"),
    ],
)
def test_an_unfit_node_neither_takes_over_nor_accepts_the_lead(field, value, refusal):
    state, _, takeover = standby()
    setattr(state, field, value)
    takeover.on_offer(OFFER)
    ((peer, answer),) = sent(state)
    assert peer == "a"
    assert refusal in answer.text
    assert not proposes(state, takeover, 2000)


@pytest.mark.parametrize(("field", "value"), [("register_known", False), ("epoch", 4)])
def test_no_takeover_from_a_register_value_that_is_out_of_date(field, value):
    state, _, takeover = standby()
    setattr(state, field, value)
    assert not proposes(state, takeover, 2000)


@pytest.mark.parametrize(
    ("offer", "in_sync"),
    [
        (m.TransferOffer(6, digest_at(6), keeps_me=False), members("b")),
        (m.TransferOffer(6, digest_at(6), keeps_me=True), None),
        (m.TransferOffer(6, OTHER_DIGEST, keeps_me=False), None),
        (m.TransferOffer(7, digest_at(6), keeps_me=False), None),
    ],
)
def test_an_offer_needs_the_same_log_and_a_planned_switch_its_flush(offer, in_sync):
    state, _, takeover = standby()
    append(state, flush=False)
    takeover.on_offer(offer)
    assert (proposed(state) and proposed(state).in_sync) == in_sync


@pytest.mark.parametrize(
    ("ns", "epoch", "in_sync"), [(-1, 3, "ab"), (0, 3, "b"), (-1, 4, "b")], ids=str
)
def test_a_switch_that_lost_a_race_keeps_the_members_only_while_it_is_offered(ns, epoch, in_sync):
    state, _, takeover = standby()
    takeover.on_offer(OFFER)
    state.register = register_of(version=8, epoch=epoch)
    state.change.settle(state.register)
    assert proposes(state, takeover, 1000, ns)
    assert (proposed(state).in_sync, proposed(state).epoch) == (members(in_sync), 5)


@pytest.mark.parametrize(
    ("node", "ns", "is_forced"), [("a", 0, True), ("a", 1, False), ("c", 0, False)]
)
def test_a_fence_of_the_primary_forces_one_takeover_until_it_times_out(node, ns, is_forced):
    state, _, takeover = standby(fenced={"d": "old"})
    takeover.force({node: "new"})
    at(state, 5000)
    takeover.on_primary_heard()
    assert proposes(state, takeover, 5000, ns) == is_forced
    if is_forced:
        assert proposed(state).fenced == {"a": "new", "d": "old"}
        state.change.pending = None
        assert not proposes(state, takeover, 5000)


def test_the_no_primary_alarm_is_raised_after_three_seconds_of_silence():
    state, _, takeover = standby(in_sync="a")
    at(state, 100)
    takeover.on_primary_heard()
    for ns, alarms in [(0, []), (1, ["NO_PRIMARY"])]:
        proposes(state, takeover, 3100, ns)
        assert list(state.alarms) == alarms


@pytest.mark.parametrize(("answered", "due_ms"), [("ab", 0), ("a", 1000)])
def test_a_promoted_node_waits_out_the_boot_grace_unless_all_answer(answered, due_ms):
    state, _, takeover = standby("d", has_heard=False, in_sync="d", primary="d")
    state.me = replace(state.me, kind="data")
    for name in "ab":
        connect(state, name)
        state.links[name] = state.links[name]._replace(is_answered=name in answered)
    assert is_due_at(state, takeover, due_ms)


@pytest.mark.parametrize(("is_unknown", "delay_ns"), [(True, 10), (False, 40)])
def test_a_register_change_is_retried_sooner_if_its_outcome_is_unknown(is_unknown, delay_ns):
    proposer = RegisterProposer()
    first = proposer.propose(register_of(), 100, "a change")
    proposer.record_outcome(first.token + 1, is_unknown=True)
    proposer.record_outcome(first.token, is_unknown=is_unknown)
    assert proposer.retry_if_due(100 + delay_ns - 1, 10) is None
    retry = proposer.retry_if_due(100 + delay_ns, 10)
    assert (retry.expected_version, retry.new) == (7, register_of(version=8))
    assert [proposer.is_pending_token(one.token) for one in (first, retry)] == [False, True]
    assert proposer.retry_if_due(100 + delay_ns + 39, 10) is None
    with pytest.raises(ValueError, match="a change is still under way"):
        proposer.propose(register_of(), 200, "another")


def new_register(name, **peers):
    """The epoch in which a node would begin a new register; peers run a release without Fetch."""
    state, _, takeover = standby(name, has_heard=False, nodes="abc", version=0, epoch=0, primary="")
    state.plan = replace(state.plan, on_single_copy="pause")
    for peer, fields in peers.items():
        connect(state, peer, software="0.4.0", **fields)
    if not proposes(state, takeover, 0):
        return None
    assert (proposed(state).on_single_copy, proposed(state).in_sync) == ("pause", members(name))
    return proposed(state).epoch


@pytest.mark.parametrize(
    ("name", "peers", "epoch"),
    [
        ("a", {"b": {}, "c": {}}, 1),
        ("a", {"b": {"promised": 6}, "c": {"promised": 4}}, 7),
        ("b", {"a": {"last": 4}, "c": {}}, 1),
        ("b", {"a": {}, "c": {}}, None),
        ("a", {"b": {}, "c": {"last": 6}}, None),
        ("a", {"b": {}}, None),
        ("a", {"b": {}, "c": {"kind": "promoted"}}, None),
        ("a", {"b": {}, "c": {"last": 4, "last_digest": OTHER_DIGEST}}, None),
    ],
    ids=str,
)
def test_a_new_register_begins_with_the_first_of_the_longest_logs(name, peers, epoch):
    assert new_register(name, **peers) == epoch


def test_a_new_register_waits_for_the_report_of_every_peer():
    state, _, takeover = standby("a", has_heard=False, nodes="abc", version=0, epoch=0, primary="")
    connect(state, "b", software="0.4.0")
    connect(state, "c")
    assert not proposes(state, takeover, 0)
    assert [peer for peer, _ in sent(state, m.Fetch)] == ["c"]


@pytest.mark.parametrize("is_accepted", [False, True])
def test_only_an_accepted_loss_jumps_the_epoch_and_lowers_the_commit_index(is_accepted):
    state, _, takeover = standby("a", has_heard=False, nodes="a", in_sync="a", committed=4)
    state.register = replace(state.register, committed=5)
    state.doubt = TailDoubt(5, is_accepted=is_accepted)
    assert proposes(state, takeover, 0) or proposes(state, takeover, 250)
    expected = (100_004, 4) if is_accepted else (4, 5)
    assert (proposed(state).epoch, proposed(state).committed) == expected


def test_a_primary_that_is_heard_ends_the_recovery():
    state, _, takeover = standby()
    state.doubt = TailDoubt(5)
    assert not proposes(state, takeover, 499)
    assert sent(state) == []
    assert not proposes(state, takeover, 500)
    ((_, fetch),) = sent(state)
    takeover.on_primary_heard()
    report = m.Fetched(fetch, [], None, None, 5, digest_at(5), 0, None, promised=9, boot_id=1)
    takeover.recovery.on_fetched("a", report)
    assert takeover.recovery.promised == 0
