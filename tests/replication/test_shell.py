"""The replicator's I/O shell around a scripted state machine, on the test's thread alone."""

from __future__ import annotations

import threading
from unittest import mock

import pytest

from replication import background_io, guarded_replica, replicator
from replication.hooks import LinkRefused
from replication.protocol import effects as e
from replication.protocol import messages as m
from replication.protocol.log_stream import SnapshotDescriptor
from replication.protocol.replica import NotPrimaryError, Replica
from replication.protocol.timing import MS
from replication.register import CasOutcome, OutcomeUnknown, RegisterError
from replication.replicator import Replicator
from storage.errors import CorruptionError, EntryNotFoundError
from tests.replication.inline_executor import InlineExecutor
from tests.replication.lone_node import START, digest_at, entry, journal_of, register_of

INPUTS = [name for name in dir(Replica) if name.startswith("on_")]
INPUTS += ["propose", "request", "recall", "ask_restart"]
SEND = e.SendMessage("b", m.Envelope(1, 1, 3, "a", m.Probe(1)))
INSTALL = e.InstallSnapshot(20, b"digest", 2, b"manifest", 4)


class Shell:
    """Node a with entries 3 to 5. The log's writer and the background threads run in `work`."""

    def __init__(self, monkeypatch):
        self.now, self.journal, self.pool = START, journal_of(5, pruned=2), InlineExecutor()
        self.replica = mock.Mock(**{f"{name}.return_value": [] for name in INPUTS})
        self.replica.configure_mock(committed_index=5, pause="", is_offered=False, is_cut_off=False)
        self.replica.lease_until_ns.side_effect = lambda now: now + 600 * MS
        self.writer = mock.Mock(put=self.pool.submit, has_queued=False, is_waited_for=False)
        monkeypatch.setattr(guarded_replica, "LogWriter", lambda *_: self.writer)
        monkeypatch.setattr(background_io, "ThreadPoolExecutor", self.pool)
        self.links, self.register, self.snapshots, self.hooks = (mock.Mock() for _ in range(4))
        self.hooks.install = lambda work: work()
        self.threads = mock.Mock(Event=threading.Event)
        monkeypatch.setattr(replicator, "threading", self.threads)
        self.greeting = set()
        self.log = Replicator(
            self.replica, self.journal, self.links, self.register, self.snapshots,
            hooks=self.hooks, clock_ns=lambda: self.now, is_greeting=self.greeting.__contains__,
        )  # fmt: skip
        self.changed = mock.Mock()
        self.log.listen(self.changed)

    def emit(self, *effects):
        self.replica.on_link_up.return_value = list(effects)
        self.log.on_up("b", 1)

    def work(self, *effects):
        self.emit(*effects)
        self.pool.run()

    def tick(self, count):
        """Run the ticker's thread for so many ticks, and return how long it slept before each."""
        self.replica.grantor.configure_mock(fresh=None, **{"why_not.return_value": "starting"})
        self.replica.rest_ns.return_value = 100 * MS
        stopping = mock.Mock(**{"is_set.side_effect": [False] * count + [True]})
        with mock.patch.multiple(self.log, _stopping=stopping, _attention=(wake := mock.Mock())):
            self.threads.Thread.call_args.kwargs["target"]()
        assert (self.hooks.fault.mock_calls, wake.clear.call_count) == ([], count)
        return [call.args[0] for call in wake.wait.mock_calls]

    def receive(self, body, peer="b", link=1):
        self.log.on_frame(peer, link, m.encode(m.Envelope(1, 1, 3, peer, body)))


@pytest.fixture
def shell(monkeypatch):
    return Shell(monkeypatch)


@pytest.fixture
def primary(shell):
    shell.work(e.RoleChanged("primary", 3, "a"), e.Committed(5))
    shell.emit(e.Committed(5))
    shell.changed.reset_mock()
    return shell


def test_a_new_node_is_joining_without_a_lease(shell):
    log = shell.log
    assert (log.view.role, log.view.primary, log.committed_index) == ("joining", "", 5)
    assert (log.may_serve, log.lease_s, log.age_ns, log.is_granted) == (False, 0, 0, False)
    assert (log.is_cut_off, log.is_held, log.is_read) == (False, False, False)
    assert shell.pool.sizes == [1, 1, 1]  # each kind of job stays in order


def test_a_primary_is_published_after_the_queued_writes_unless_it_is_deposed_first(shell):
    shell.emit(e.RoleChanged("primary", 3, "a"))
    assert shell.log.view.role == "joining"
    shell.work(e.RoleChanged("standby", 4, "b"))
    assert (shell.log.view, shell.changed.call_count) == (("standby", 4, "b", 4), 1)


def test_the_lease_begins_with_a_commit_and_ends_on_time(primary):
    log = primary.log
    primary.now += 600 * MS - 1
    assert (log.may_serve, log.lease_s, log.age_ns) == (True, 1e-9, 0)
    primary.now += 1
    assert (log.may_serve, log.lease_s, log.age_ns) == (False, 0, 600 * MS)


def test_a_hold_is_published_with_the_lease_and_a_new_role_ends_both(primary):
    log, replica = primary.log, primary.replica
    replica.may_serve.return_value, replica.is_cut_off = False, True
    primary.emit(e.HoldSequencing(on=True))
    assert (log.is_held, log.may_serve, log.is_cut_off) == (True, False, True)
    assert primary.changed.call_count == 1
    replica.may_serve.return_value, replica.pause = True, "one copy"
    primary.emit(e.Committed(6), e.RoleChanged("standby", 4, "b"))
    assert (log.is_held, log.may_serve, log.pause) == (False, False, "one copy")


def test_a_membership_change_publishes_a_pause_at_once(primary):
    primary.replica.pause = "one copy"
    primary.emit(e.MembershipChanged(register_of(), "b left"))
    assert primary.log.pause == "one copy"
    primary.hooks.membership.assert_called_once_with(register_of(), "b left")


@pytest.mark.parametrize(
    "event",
    [
        lambda shell: shell.log.on_down("b", 1, "closed"),
        lambda shell: shell.receive(m.TransferOffer(5, b"", keeps_me=True)),
    ],
    ids=["link-down", "offer"],
)
def test_a_follower_is_as_stale_as_its_oldest_deferred_commit_until_it_may_lead(shell, event):
    shell.emit(e.RoleChanged("standby", 3, "b"), e.Committed(6))
    shell.changed.reset_mock()
    shell.now += 5
    shell.emit(e.Committed(7))
    shell.receive(m.Heartbeat(1, 1, 7, 7, 7))
    shell.now += 2
    shell.receive(m.Heartbeat(1, 1, 7, 7, 7), peer="c")
    assert (shell.log.age_ns, shell.changed.call_count) == (7, 0)
    event(shell)
    event(shell)
    assert (shell.log.age_ns, shell.changed.call_count) == (2, 1)


def test_an_append_is_sent_before_it_is_written_and_reported_once_durable(primary):
    primary.replica.propose.return_value = [SEND]
    written = []
    primary.links.send.side_effect = lambda *_: written.append(primary.log.last_index)
    assert primary.log.append([(6, entry(6))])
    assert (written, primary.journal.committed_index, primary.log.read(6)) == ([5], 5, entry(6))
    primary.replica.on_durable.assert_called_once_with(START, 6, digest_at(6))
    primary.replica.propose.side_effect = NotPrimaryError
    assert not primary.log.append([(7, entry(7))])
    assert (primary.log.last_index, primary.writer.let_go.call_count) == (6, 2)


def test_an_append_waits_for_the_end_of_an_offer(primary):
    type(primary.replica).is_offered = is_offered = mock.PropertyMock(side_effect=[True, False])
    assert primary.log.append([(6, entry(6))])
    assert (is_offered.call_count, primary.replica.propose.call_count) == (2, 1)


def test_a_follower_appends_nothing(shell):
    assert not shell.log.append([(6, entry(6))])
    shell.writer.hold.assert_not_called()


def test_a_scan_takes_what_is_in_memory_and_the_rest_from_the_journal(shell):
    shell.replica.recent.side_effect = [[(3, b"recent"), (4, b"recent")], []]
    assert list(shell.log.scan(3)) == [(3, b"recent"), (4, b"recent"), (5, entry(5))]
    assert shell.replica.recent.mock_calls == [mock.call(3, 5), mock.call(5, 5)]


def test_pruning_stops_where_the_replica_says_and_waits_for_a_truncation(shell):
    shell.writer.hold.side_effect = lambda is_wanted: is_wanted()
    shell.replica.release_prefix.side_effect = lambda before: before - 1
    for before in (5, 6):
        shell.log.delete_prefix(before)
        assert shell.log.first_index == before - 1
    shell.emit(e.TruncateLog(5, "why"))
    shell.log.delete_prefix(7)
    assert (shell.log.first_index, shell.writer.let_go.call_count) == (5, 2)


def test_effects_after_a_truncation_wait_until_it_is_durable(shell):
    shell.emit(e.TruncateLog(5, "why"), SEND)
    assert not shell.links.send.called
    shell.replica.on_truncated.side_effect = lambda *_: [e.Committed(shell.log.committed_index + 1)]
    shell.work(e.Committed(7))
    shell.hooks.cut.assert_called_once_with(5, "why")
    assert (shell.links.send.call_count, shell.log.committed_index) == (1, 8)


def test_an_installed_snapshot_can_be_offered_to_others(shell):
    shell.snapshots.install.return_value = ""
    shell.work(e.StoreChunk(20, 1, b"data"), INSTALL)
    assert shell.snapshots.mock_calls == [
        mock.call.store_chunk(20, 1, b"data"),
        mock.call.install(20, b"digest", b"manifest", 4),
    ]
    assert shell.replica.mock_calls[-2:] == [
        mock.call.on_installed(START, 20, b"digest"),
        mock.call.on_snapshot(START, SnapshotDescriptor(20, b"digest", 2, b"manifest")),
    ]


def test_a_failed_installation_is_reported_and_releases_later_effects(shell):
    shell.snapshots.install.return_value = "damaged"
    shell.work(INSTALL, SEND)
    assert shell.replica.mock_calls[-1] == mock.call.on_install_failed(START, "damaged")
    assert shell.links.send.call_count == 1


@pytest.mark.parametrize(
    ("effect", "code"), [(e.HaltNode("A_CODE", "why"), "A_CODE"), (e.Effect(), "UNKNOWN_EFFECT")]
)
def test_a_halt_or_an_unknown_effect_stops_the_node(shell, effect, code):
    shell.emit(effect)
    assert shell.hooks.fault.call_args.args[0].code == code


def test_no_effect_is_performed_after_one_has_failed(shell):
    shell.log.clear_doubt = mock.Mock(side_effect=OSError("no space"))
    with pytest.raises(OSError, match="no space"):
        shell.emit(e.ClearDoubt(), SEND)
    shell.emit(SEND)
    assert (shell.hooks.fault.call_count, shell.links.send.call_count) == (1, 0)


def test_each_request_gets_its_own_answer(shell):
    shell.replica.request.return_value = [SEND]
    first, second = shell.log.ask("fence", "b"), shell.log.ask("degrade")
    assert shell.links.send.call_count == 2
    one, two = (call.args[1] for call in shell.replica.request.mock_calls)
    shell.emit(e.AnswerOperator(two, ok=False, text="no", is_open=True))
    shell.emit(e.AnswerOperator(one, ok=True, text="done"))
    assert (first.result(0), type(second.exception(0))) == ((True, "done"), OutcomeUnknown)


def test_a_malformed_frame_or_the_next_one_of_a_refused_link_closes_it(shell):
    with pytest.raises(LinkRefused, match="is no message"):
        shell.log.on_frame("b", 1, b"rubbish")
    shell.emit(e.CloseLink("b", 1, "why"))
    shell.receive(m.Probe(1), link=2)
    with pytest.raises(LinkRefused, match="b was refused"):
        shell.receive(m.Probe(1))


def test_the_replica_learns_of_each_thousandth_applied_entry_once(shell):
    for index in (999, 1000, 1000, 1001):
        shell.log.applied(index, b"digest")
    shell.replica.on_applied.assert_called_once_with(START, 1000, b"digest")


def test_a_primary_was_heard_only_within_the_given_time(shell):
    for heard_ns, is_heard in [(None, False), (START - 10, False), (START - 9, True)]:
        shell.replica.heard_primary_ns = heard_ns
        assert shell.log.has_heard_primary(10) == is_heard


def test_the_nodes_reports_reach_the_replica(shell):
    log = shell.log
    log.announce_rules(2)
    log.set_clock(is_wrong=True, is_unchecked=False)
    log.ask_restart(is_needed=True)
    log.set_plan("plan")
    log.skip_damaged(4)
    for shell.snapshots.newest.return_value in (None, "snapshot"):
        log.snapshot_stored()
    assert shell.replica.mock_calls == [
        mock.call.announce_rules(2),
        mock.call.on_clock(START, is_wrong=True, is_unchecked=False, is_outvoted=False),
        mock.call.ask_restart(START, is_needed=True),
        mock.call.on_plan(START, "plan"),
        mock.call.skip_damaged(4),
        mock.call.on_snapshot(START, "snapshot"),
    ]


def test_stopping_ends_every_part_once(shell):
    shell.log.stop()
    shell.log.stop()
    assert (shell.links.stop.call_count, shell.writer.stop.call_count) == (1, 1)
    assert shell.pool.shutdowns == [True, True, True]


@pytest.mark.parametrize(
    ("result", "outcome"),
    [(True, CasOutcome.WON), (False, CasOutcome.LOST), (RegisterError, CasOutcome.UNKNOWN)],
)
def test_the_register_is_read_after_a_change_that_did_not_win(shell, result, outcome):
    shell.register.compare_and_set.side_effect = [result]
    shell.work(e.CompareAndSet(1, 6, register_of()), e.CompareAndSet(2, 6, register_of()))
    shell.replica.on_cas_result.assert_called_once_with(START, 2, outcome)
    assert (shell.replica.on_register.called, shell.hooks.fault.called) == (
        result is not True,
        False,
    )


@pytest.mark.parametrize(
    ("first", "last", "size", "read"),
    [(3, 4, 99, [3, 4]), (3, 5, 20, [3, 4]), (3, 5, 19, [3]), (3, 5, 0, [3]), (2, 5, 99, [])],
)
def test_a_read_for_a_peer_keeps_to_its_range_and_size(shell, first, last, size, read):
    shell.work(effect := e.ReadEntries("b", 1, first, last, size))
    shell.replica.on_entries_read.assert_called_once_with(START, effect, list(map(entry, read)))


@pytest.mark.parametrize(
    "error",
    [CorruptionError("", "", "", what="", action=""), EntryNotFoundError("", 3, first=3, last=5)],
    ids=["damaged", "missing"],
)
def test_a_read_that_fails_within_the_log_stops_the_node(shell, error):
    shell.journal.scan = mock.Mock(side_effect=error)
    shell.work(e.ReadEntries("b", 1, 3, 5, 99))
    shell.hooks.fault.assert_called_once_with(error)


def test_a_chunk_is_read_for_a_peer(shell):
    shell.snapshots.read_chunk.side_effect = lambda *place: place
    shell.work(effect := e.ReadChunk("b", 1, 20, 2))
    shell.replica.on_chunk_read.assert_called_once_with(START, effect, (20, 2))


def test_starting_offers_the_newest_snapshot_and_reads_the_register(shell):
    shell.snapshots.newest.return_value, shell.register.read.return_value = "snapshot", "value"
    shell.log.start()
    assert shell.replica.mock_calls == [
        mock.call.on_snapshot(START, "snapshot"),
        mock.call.on_register(START, "value"),
    ]
    shell.log.stop()
    assert [call[0] for call in shell.threads.Thread.return_value.mock_calls] == ["start", "join"]


def test_a_tick_passes_on_what_has_gathered_once_and_then_rests(shell):
    shell.emit(e.RoleChanged("standby", 3, "b"))
    shell.greeting.add("b")
    shell.replica.configure_mock(pause="one copy", **{"on_relinking.return_value": [SEND]})
    shell.register.status.return_value = mock.Mock(problem="a problem")
    shell.log.applied(4, b"digest")
    for vitals in ("older", "newest"):
        shell.log.set_vitals(vitals)
    shell.replica.on_register_health.side_effect = lambda *_, **__: []
    assert shell.tick(2) == [0.025, 0.1]
    shell.replica.on_applied.assert_called_once_with(START, 4, b"digest")
    shell.replica.on_vitals.assert_called_once_with(START, "newest")
    shell.replica.on_tick.assert_called_with(START, write_waits=False, busy_ns=mock.ANY)
    shell.hooks.alarm.assert_called_once_with("REGISTER_VOTER", "a problem")
    assert (shell.links.send.call_count, shell.writer.on_tick.call_count) == (2, 2)
    assert shell.log.pause == "one copy"


@pytest.mark.parametrize(
    ("is_read", "waited_ns", "notices", "rest_s"),
    [(False, 100 * MS - 1, 0, 0.025), (False, 100 * MS, 1, 0.1), (True, 0, 1, 0.025)],
)
def test_a_follower_without_readers_defers_a_commit_for_100_ms(
    shell, is_read, waited_ns, notices, rest_s
):
    shell.emit(e.Committed(6))
    shell.log.is_read = is_read
    shell.now += waited_ns
    assert (shell.tick(2)[1], shell.changed.call_count) == (rest_s, notices)
    shell.replica.on_applied.assert_not_called()


def test_a_tick_renews_the_lease(primary):
    primary.now += 500 * MS
    primary.tick(1)
    assert primary.log.lease_s == 0.6
