"""The bookkeeper on a virtual clock, with a scripted event stream and a recorded fold."""

from __future__ import annotations

import asyncio
from functools import partial
from types import SimpleNamespace
from unittest.mock import ANY, call

import pytest

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.client import SeqNotAvailableError, UnavailableError
from exchange.errors import NotServing, OperatorFault
from exchange.model.store.namespaces import (
    CLEARING_DUE,
    CLEARING_ORDER,
    CLEARING_REQUESTS,
    CLEARING_RULES,
    POLICIES,
    SYMBOLS,
)
from exchange.model.venue.venue_settings import EDITION
from exchange.services.clearing import bookkeeper, requests
from exchange.services.clearing.books.records import PendingExercise
from exchange.services.clearing.books.tables import REQUESTS
from exchange.services.runtime import Position
from exchange.services.runtime.folding.merged_events import MergedPage
from exchange.services.runtime.state.store_errors import BEHIND
from tests.exchange.services.clearing.service_fakes import (
    FakeVenue,
    client_error,
    now,
    refusal,
    settle,
    virtual_time,
)

START = 10
EAST_IS_DOWN = "shard east is unavailable; see `exctl shard list`"
STANDSTILL = (
    "clearing stands still, since a due event may need the last trades of a shard: " + EAST_IS_DOWN
)


def at(seq):
    return Position(seq, 1000 * seq)


class FakeStore:
    def __init__(self, calls, db, shards):
        self.positions, self.marks = dict.fromkeys(range(shards), at(START)), {}
        self.note_gap, self._calls, self._db = calls.stub("note_gap"), calls, db

    async def write(self, work, *, position=None, only_reads=False):
        result = work(self._db)
        if position:
            self._calls.note("commit", {shard: to.seq for shard, to in position.items()})
        elif not only_reads:
            self._calls.note("write")
        return result

    def save_mark(self, _db, key, value):
        self.marks[key] = value


class Rig(FakeVenue):
    """Each shard's books and primary are at event 10. `fold` gets (shard, seq) pairs."""

    def __init__(self, patch, shards):
        super().__init__(shards)
        stub, note = self.calls.stub, self.calls.note
        self.store = FakeStore(self.calls, self.books.history.db, shards)
        self.order = SimpleNamespace(awaited=None, delay_left_out=stub("delay_left_out"))
        self.answers["MergeOrder"], self.pages = self.order, asyncio.Queue()
        self.answers["compare"] = pb.VerifyClearingResponse()
        for shard in self.shards:
            self.set_primary(shard.number, START)
        patch.setattr(bookkeeper, "ClearingBooks", lambda *_: self.books)
        patch.setattr(bookkeeper, "merged_events", self._merge)
        patch.setattr(bookkeeper, "fold_merged", self._fold)
        for module, names in {
            bookkeeper: "MergeOrder open_ledger follow_edition",
            bookkeeper.engine_balances: "compare read_shards read_futures open_from",
            bookkeeper.shard_migration: "take_balances",
            bookkeeper.shard_limit: "limit_ns",
            bookkeeper.late_payments: "causeless_reasons",
        }.items():
            for name in names.split():
                patch.setattr(module, name, partial(note, name))
        patch.setattr(bookkeeper, "was_stated", stub("was_stated"))
        patch.setattr(bookkeeper.shard_migration, "count_changes", stub("count_changes"))
        patch.setattr(bookkeeper.payout_stops, "stop_payouts", stub("stop_payouts"))
        patch.setattr(bookkeeper.payout_stops, "lift_stops", stub("lift_stops"))
        patch.setattr(self.books, "save", partial(note, "save"))

    def set_primary(self, number, seq):
        label = ("home", "east")[number]
        self.answers[f"{label}.hurry"], self.answers[f"{label}.snapshot"] = seq, (label, at(seq))

    async def _merge(self, _shards, positions, _kinds, linger_ms, required, **options):
        self.received, self.merge = positions, SimpleNamespace(**options)
        self.merge.linger_ms, self.merge.required = linger_ms, required
        while True:
            yield await self.pages.get()

    def _fold(self, books, batches):
        seqs = [(shard, batch.head.last_seq) for shard, batch in batches]
        self.calls.note("replay" if books.is_replaying else "fold", seqs)

    async def start(self):
        self.keeper = await bookkeeper.Bookkeeper.start(self.ctx, self.store, {})
        await settle()
        return self.keeper

    async def ready(self):
        await self.start()
        self.calls.take()
        return self.keeper

    async def publish(self, shard, *seqs, through=0, size=1):
        heads = [SimpleNamespace(last_seq=seq, ts_ns=at(seq).ts_ns) for seq in seqs]
        batches = [(shard, SimpleNamespace(head=head, raw=b"x" * size)) for head in heads]
        self.received = self.received | {shard: at(through or seqs[-1])}
        self.pages.put_nowait(MergedPage(batches, self.received))
        await settle()

    async def stand_still(self):
        self.shards[1].is_down, self.order.awaited = True, self.shards[1]
        await self.publish(0, through=self.received[0].seq)

    def note_outcome(self, request, reason="", message="done"):
        fingerprint = requests.fingerprint(request.SerializeToString())
        self.books.history.add(REQUESTS, request.request_id, fingerprint, reason, message)
        self.books.history.flush()


@pytest.fixture
def build(monkeypatch):
    return lambda shards=1: Rig(monkeypatch, shards)


async def begun(work):
    task = asyncio.create_task(work)
    await settle()
    return task


async def pages_of(*pages):
    for page in pages:
        if isinstance(page, Exception):
            raise page
        yield page


@virtual_time(bookkeeper)
async def test_an_ordinary_start_only_loads_the_books(build):
    rig = build()
    rig.store.marks[BEHIND] = 1
    await rig.start()
    assert rig.calls.take() == [call.write()]
    assert (rig.merge.order, rig.merge.linger_ms) == (None, bookkeeper.LINGER_MS)


@pytest.mark.parametrize(("mark", "booked_ns"), [(None, 0), (11_000, 11_000), (99_000, 12_000)])
@virtual_time(bookkeeper)
async def test_the_merge_resumes_no_later_than_what_was_read(build, mark, booked_ns):
    rig = build(2)
    rig.store.positions[1] = at(12)
    rig.store.marks |= {"booked_ns": mark} if mark else {}
    await rig.start()
    assert rig.calls.take() == [
        call.write(),
        call.home.sync(),
        call.MergeOrder(rig.ctx, CLEARING_ORDER, booked_ns),
    ]
    assert (rig.merge.order, rig.merge.linger_ms) == (rig.order, bookkeeper.MERGED_LINGER_MS)


@virtual_time(bookkeeper)
async def test_damaged_records_of_clearing_are_reported(build):
    rig = build()
    await rig.start()
    for namespace in (CLEARING_REQUESTS, CLEARING_RULES):
        rig.home.store(namespace, "0", b"junk")
    assert rig.ctx.records.unreadable.keys() == {(CLEARING_REQUESTS, "0"), (CLEARING_RULES, "0")}


@virtual_time(bookkeeper)
async def test_a_page_is_folded_and_committed_with_its_position(build):
    rig = build()
    keeper = await rig.ready()
    moved = await begun(keeper.moved_on(keeper.positions))
    assert not (moved.done())
    assert not (keeper.changed.is_set())
    rig.books.skipped += ["first", "second"]
    await rig.publish(0, 11, 12, through=14)
    assert rig.calls.take() == [
        call.fold([(0, 11), (0, 12)]),
        call.save(),
        call.commit({0: 14}),
        call.ctx.notice("first"),
        call.ctx.notice("second"),
    ]
    assert (keeper.positions, moved.done(), keeper.changed.is_set()) == ({0: at(14)}, True, True)
    await rig.publish(0, 15)
    assert (rig.calls.take("fold"), rig.store.marks) == ([call.fold([(0, 15)])], {})


@virtual_time(bookkeeper)
async def test_a_position_without_events_is_saved_only_after_30_seconds(build):
    rig = build()
    keeper = await rig.ready()
    for seq, wait_s in enumerate((29, 2, 29, 2), START + 1):
        await asyncio.sleep(wait_s)
        await rig.publish(0, through=seq)
        assert keeper.positions == {0: at(seq)}
    assert rig.calls.take("commit") == [call.commit({0: 12}), call.commit({0: 14})]


@virtual_time(bookkeeper)
async def test_nobody_reads_the_books_after_a_failed_change(build):
    rig = build()
    keeper = await rig.ready()
    assert await keeper.look(lambda books: books) is rig.books
    assert rig.calls.take() == []
    rig.answers["fold"] = RuntimeError("half done")
    await rig.publish(0, 11)
    with pytest.raises(NotServing, match="the clearing service is restarting"):
        await keeper.look(lambda books: books)
    assert [str(task.exception()) for task in rig.ctx.tasks if task.done()] == ["half done"]


@pytest.mark.parametrize(("holds", "rest_s"), [(False, 1.5), (True, 0.5)])
@virtual_time(bookkeeper)
async def test_pages_of_several_shards_collect_for_one_transaction(build, holds, rest_s):
    rig = build(2)
    rig.configure(hold_unsettled=holds)
    rig.home.awaited_seq = START + 2
    await rig.ready()
    await rig.publish(0, 12)
    await rig.publish(1, 13)
    await rig.publish(1, 14)
    await asyncio.sleep(5)
    assert rig.calls.times("commit") == [0, rest_s]
    assert rig.calls.of("fold") == [call.fold([(0, 12)]), call.fold([(1, 13), (1, 14)])]
    assert rig.store.marks == {"booked_ns": 14_000}
    await rig.publish(0, 13)
    assert rig.store.marks == {"booked_ns": 14_000}


@virtual_time(bookkeeper)
async def test_a_waiting_caller_or_a_full_backlog_ends_the_rest(build, monkeypatch):
    monkeypatch.setattr(bookkeeper, "BACKLOG_BYTES", 10)
    rig = build(2)
    keeper = await rig.ready()
    for seq, size, applied in ((11, 1, 11), (12, 9, 11), (13, 1, 13), (14, 1, 13)):
        await rig.publish(0, seq, size=size)
        assert keeper.positions[0].seq == applied
    rig.home.awaited_seq = 14
    await keeper.hurry()
    await settle()
    assert (keeper.positions[0].seq, rig.merge.hurried.is_set()) == (14, True)


@virtual_time(bookkeeper)
async def test_sync_waits_for_each_primary_that_is_up(build):
    rig = build(2)
    keeper = await rig.ready()
    rig.set_primary(0, 12)
    rig.set_primary(1, 99)
    rig.shards[1].is_down = True
    synced = await begun(keeper.sync())
    await rig.publish(0, 11)
    await asyncio.sleep(5)
    assert not synced.done()
    await rig.publish(0, 12)
    assert synced.result() is None


@virtual_time(bookkeeper)
async def test_a_standstill_fails_only_the_syncs_that_need_later_events(build):
    rig = build(2)
    keeper = await rig.ready()
    await rig.stand_still()
    assert rig.ctx.alarms == {"standstill": STANDSTILL}
    await keeper.sync()
    rig.set_primary(0, 11)
    with pytest.raises(UnavailableError) as caught:
        await keeper.sync()
    assert (caught.value.reason, caught.value.message) == ("SHARD_UNAVAILABLE", STANDSTILL)
    rig.shards[1].is_down = False
    await rig.publish(0, 11)
    assert (keeper.standstill(), rig.ctx.alarms) == (None, {})


@virtual_time(bookkeeper)
async def test_the_limit_counts_every_symbol_that_may_be_on_the_shard(build):
    rig = build(2)
    keeper = await rig.ready()
    for symbol, (value, version) in {
        "EAST": (b'{"shard": "east"}', 1),
        "HOME": (b'{"shard": "home"}', START + 1),
        "GONE": (b'{"shard": "removed"}', 1),
        "DAMAGED": (b"junk", 1),
        "MOVED": (b'{"shard": "home", "moves": 1}', START),
        "MOVING": (b'{"shard": "home", "moves": 1}', START + 1),
    }.items():
        rig.home.store(SYMBOLS, symbol, value, version)
    rig.answers["limit_ns"] = 77
    await rig.publish(1, 20)
    assert await keeper.limit_without(1) == 77
    placed = {"EAST", "DAMAGED", "MOVING"}
    assert rig.calls.of("limit_ns") == [call.limit_ns(rig.books, shard=1, placed=placed)]


@pytest.mark.parametrize(("asks_merge", "answered_at"), [(False, 1.5), (True, 0)])
@virtual_time(bookkeeper)
async def test_the_limit_waits_for_the_backlog_which_the_merge_hurries(
    build, asks_merge, answered_at
):
    rig = build(2)
    keeper = await rig.ready()
    await rig.publish(0, 11)
    await rig.publish(0, 12)
    await (rig.merge.limit if asks_merge else keeper.limit_without)(1)
    assert (keeper.positions[0].seq, rig.calls.times("limit_ns")) == (12, [answered_at])
    await rig.publish(0, 13)
    await rig.publish(0, 14)
    assert keeper.positions[0].seq < 14


@virtual_time(bookkeeper)
async def test_acted_waits_for_a_round_that_starts_later_but_at_most_two_seconds(build):
    keeper = await build().ready()
    with keeper.round():
        acted = await begun(keeper.acted())
    await settle()
    assert (keeper.changed.is_set(), acted.done()) == (True, False)
    with keeper.round():
        pass
    await acted
    assert now() < 0.001
    await keeper.acted()
    assert now() == pytest.approx(2, abs=0.001)


REQUEST = pb.RunSettlementRequest(request_id="r")


@virtual_time(bookkeeper)
async def test_a_logged_request_waits_for_its_outcome_even_through_a_standstill(build):
    rig = build(2)
    keeper = await rig.ready()
    rig.answers["client.put_record"] = lambda *_, **__: rig.set_primary(0, 11)
    submitted = await begun(keeper.submit(REQUEST, expected_version=4))
    await rig.stand_still()
    await asyncio.sleep(60)
    rig.note_outcome(REQUEST)
    await rig.publish(0, 11)
    assert await submitted == "done"
    record = CLEARING_REQUESTS, "RunSettlementRequest", REQUEST.SerializeToString()
    assert rig.calls.take("put_record") == [call.client.put_record(*record, expected_version=4)]


@virtual_time(bookkeeper)
async def test_a_retry_gets_the_stored_outcome_from_current_books(build):
    rig = build()
    keeper = await rig.ready()
    rig.set_primary(0, 11)
    request = pb.RunSettlementRequest(request_id="r", through_date="never")
    rig.answers["fold"] = lambda _: rig.note_outcome(request, "TOO_LATE", "it is too late")
    submitted = await begun(keeper.submit(request))
    await rig.publish(0, 11)
    with refusal("TOO_LATE", "it is too late"):
        await submitted
    with refusal("ALREADY_EXISTS", "this request_id was used for another request"):
        await keeper.submit(REQUEST)
    assert rig.calls.take("put_record") == []


@virtual_time(bookkeeper)
async def test_the_retry_of_an_exercise_waits_for_the_engines_answer(build):
    rig = build()
    keeper = await rig.ready()
    request = pb.ExerciseOptionRequest(request_id="r")
    rig.books.exercises["r"] = PendingExercise(1, 3)
    submitted = await begun(keeper.submit(request))
    rig.note_outcome(request)
    await rig.publish(0, 11)
    assert (await submitted, rig.calls.take("put_record")) == ("done", [])


@virtual_time(bookkeeper)
async def test_an_invalid_or_oversized_request_is_not_logged(build, monkeypatch):
    rig = build()
    keeper = await rig.ready()
    request = pb.CancelCorporateActionRequest(request_id="r", action_id=7)
    monkeypatch.setattr(bookkeeper, "VALUE_BYTES_MAX", 5)
    with refusal("NOT_FOUND", "there is no corporate action 7"):
        await keeper.submit(request)
    request.request_id = "rr"
    with refusal("INVALID_FIELD", "request: 6 bytes exceed 5; split it"):
        await keeper.submit(request)
    assert rig.calls.take("put_record") == []


@virtual_time(bookkeeper)
async def test_the_books_stay_at_the_events_of_the_snapshots(build):
    rig = build(2)
    keeper = await rig.ready()
    rig.answers["home.snapshot"] = lambda: rig.merge.hurried.clear() or ("home", at(12))
    rig.answers["east.snapshot"] = lambda: asyncio.sleep(5, ("east", at(11)))

    async def feed():
        await asyncio.sleep(1)
        await rig.publish(0, 11, 12, 13)
        await asyncio.sleep(7)
        await rig.publish(1, 11, 12)

    rig.ctx.spawn(feed())
    async with keeper.engines() as engines:
        await asyncio.sleep(60)
        assert (engines, keeper.positions) == ({0: "home", 1: "east"}, {0: at(12), 1: at(11)})
        assert rig.calls.of("hurry_to") == [call.home.hurry_to(12), call.east.hurry_to(11)]
        assert (rig.calls.times("commit"), rig.merge.hurried.is_set()) == ([5, 8], True)
    await settle()
    assert keeper.positions == {0: at(13), 1: at(12)}
    assert rig.calls.of("fold")[-1] == call.fold([(0, 13), (1, 12)])


@virtual_time(bookkeeper)
async def test_a_comparison_takes_a_new_snapshot_from_a_follower_that_lags(build):
    rig = build()
    keeper = await rig.ready()
    snapshots = iter([("old", at(8)), ("old", at(9)), ("new", at(10))])
    rig.answers["home.snapshot"] = lambda: next(snapshots)
    rig.answers["compare"] = found = pb.VerifyClearingResponse(breaks=[{}, {}])
    assert await keeper.verify() == found
    assert rig.calls.times("snapshot") == [0, 0.25, 0.5]
    assert rig.calls.take("hurry", "compare") == [
        call.home.hurry(),
        call.compare(rig.books, engines={0: "new"}),
    ]
    problem = "2 balances differ from the engine: exctl clearing reconcile"
    assert rig.ctx.alarms == {"reconciliation": problem}
    rig.set_primary(0, START)
    rig.answers["compare"] = pb.VerifyClearingResponse()
    await keeper.verify()
    assert rig.ctx.alarms == {}


@pytest.mark.parametrize("when", ["before the snapshot", "after it", "as the merge notices"])
@virtual_time(bookkeeper)
async def test_a_comparison_gives_up_when_a_shard_goes_down(build, when):
    rig = build(2)
    keeper = await rig.ready()
    east, slow = rig.shards[1], "east" if when == "after it" else "home"
    east.is_down = when == "before the snapshot"
    rig.answers[f"{slow}.snapshot"] = slow, at(99)
    verified = await begun(keeper.verify())
    east.is_down = True
    if when == "as the merge notices":
        await rig.publish(1, 11)
        await rig.merge.limit(1)
    with pytest.raises(UnavailableError, match=EAST_IS_DOWN):
        await verified


@pytest.mark.parametrize(("shards", "east_seq", "unread"), [(1, 0, 1), (2, 10, 1), (2, 11, 0)])
@virtual_time(bookkeeper)
async def test_a_full_backlog_stops_reading_unless_a_comparison_needs_more(
    build, monkeypatch, shards, east_seq, unread
):
    monkeypatch.setattr(bookkeeper, "BACKLOG_BYTES", 10)
    rig = build(shards)
    keeper = await rig.ready()
    rig.answers["east.snapshot"] = "east", at(east_seq)

    async def compare():
        async with keeper.engines():
            await asyncio.sleep(60)

    rig.ctx.spawn(compare())
    await settle()
    for seq, size in ((11, 9), (12, 1), (13, 1)):
        await rig.publish(0, seq, size=size)
    assert rig.pages.qsize() == unread
    await rig.publish(shards - 1, 14)
    await asyncio.sleep(70)
    assert keeper.positions == rig.received


@pytest.mark.parametrize("lacking", ["ledger", "shard cash", "futures"])
@virtual_time(bookkeeper)
async def test_books_of_a_former_release_are_completed_from_the_engines_once(build, lacking):
    rig = build()
    keeper, books = await rig.ready(), rig.books
    books.general.head.is_open = lacking != "ledger"
    books.head.knows_shard_cash = lacking != "shard cash"
    books.unread_futures.update({3: []} if lacking == "futures" else {})
    await keeper.open_ledger()
    engines = {0: "home"}
    assert rig.calls.take()[-5:] == [
        call.open_ledger(books, engines),
        call.read_shards(books, engines),
        call.read_futures(books, engines),
        call.save(),
        call.commit({0: START}),
    ]
    books.general.head.is_open = True
    books.unread_futures.clear()
    await keeper.open_ledger()
    assert rig.calls.take() == []


@virtual_time(bookkeeper)
async def test_a_rebuild_replays_up_to_the_former_books_and_then_checks_payments(build):
    rig = build(2)
    rig.books.booked_before[0], rig.answers["causeless_reasons"] = 12, {"dividend 1"}
    keeper = await rig.start()
    assert (rig.store.marks, rig.merge.required) == ({"unchecked": 1}, {0: 12})
    assert rig.calls.take("delay_left_out") == [call.delay_left_out()]
    rebuilt = await begun(keeper.rebuilt())
    await rig.publish(1, 11)
    await asyncio.sleep(5)
    assert not rebuilt.done()
    await rig.publish(0, 11, 12, 13)
    assert rebuilt.done()
    assert rig.calls.take("fold", "replay", "stop_payouts", "lift_stops") == [
        call.fold([(1, 11)]),
        call.replay([(0, 11), (0, 12)]),
        call.fold([(0, 13)]),
        call.stop_payouts(rig.ctx, {"dividend 1"}),
        call.lift_stops(rig.ctx, ANY),
    ]
    assert rig.store.marks == {"unchecked": 0, "booked_ns": 13_000}


@virtual_time(bookkeeper)
async def test_a_rebuild_also_reads_what_the_primary_has_acknowledged_since(build):
    rig = build(2)
    rig.books.booked_before[0] = 11
    keeper = await rig.start()
    rig.set_primary(0, 12)
    rebuilt = await begun(keeper.rebuilt())
    await rig.publish(0, 11)
    await rig.stand_still()
    await asyncio.sleep(5)
    assert not rebuilt.done()
    await rig.publish(0, 12)
    assert rebuilt.result() is None


@pytest.mark.parametrize(("shards", "booked_before"), [(1, START + 1), (2, START)])
@virtual_time(bookkeeper)
async def test_only_a_rebuild_of_several_shards_can_lose_a_cause(build, shards, booked_before):
    rig = build(shards)
    rig.books.booked_before[0] = booked_before
    keeper = await rig.start()
    await rig.publish(0, START + 1)
    await keeper.rebuilt()
    assert (rig.calls.of("stop_payouts"), "unchecked" in rig.store.marks) == ([], False)


@pytest.mark.parametrize(
    ("cause", "started_at", "required"),
    [("restore", 0.75, {0: 10, 1: 15}), ("rebuild", 0.75, {1: 15}), ("none", 0, {})],
)
@virtual_time(bookkeeper)
async def test_books_that_are_behind_start_only_with_all_shards(build, cause, started_at, required):
    rig = build(2)
    rig.set_primary(1, 15)
    rig.store.marks |= {BEHIND: 1} if cause == "restore" else {}
    rig.books.booked_before.update({1: 15} if cause == "rebuild" else {})
    rig.shards[1].is_down = True
    asyncio.get_running_loop().call_later(0.6, setattr, rig.shards[1], "is_down", False)
    keeper = await rig.start()
    assert (rig.calls.times("MergeOrder"), rig.merge.required) == ([started_at], required)
    await rig.publish(1, 15)
    await keeper.rebuilt()
    assert rig.store.marks.get(BEHIND) == (0 if cause == "restore" else None)


@virtual_time(bookkeeper)
async def test_empty_books_start_at_the_first_event(build):
    rig = build()
    rig.store.positions[0], rig.answers["home.events"] = Position(), pages_of("page")
    keeper = await rig.start()
    assert rig.calls.take() == [call.write(), call.home.events(0, kinds=bookkeeper.KINDS)]
    assert keeper.positions == {0: Position()}


@pytest.mark.parametrize(("shard", "key"), [(0, EDITION), (0, "other"), (1, EDITION)])
@virtual_time(bookkeeper)
async def test_empty_books_start_from_a_snapshot_if_the_log_is_pruned(build, shard, key):
    rig, record = build(2), SimpleNamespace(key=key)
    label, engine = ("home", "east")[shard], SimpleNamespace()
    engine.records = lambda *query: {(POLICIES, EDITION, 1): [record]}[query]
    rig.store.positions[shard], rig.answers[f"{label}.snapshot"] = Position(), (engine, at(40))
    rig.answers[f"{label}.events"] = pages_of(client_error("PRUNED", SeqNotAvailableError))
    keeper = await rig.start()
    follows = [call.follow_edition(rig.books, record)] if (shard, key) == (0, EDITION) else []
    assert rig.calls.take("note_gap", "open_from", "follow_edition", "commit") == [
        call.note_gap(shard, 40),
        call.open_from(rig.books, engine, shard),
        *follows,
        call.commit({shard: 40}),
    ]
    assert keeper.positions == {shard: at(40), 1 - shard: at(START)}


@virtual_time(bookkeeper)
async def test_a_pruned_log_with_clearing_requests_stops_the_start(build):
    rig = build()
    rig.home.store(CLEARING_REQUESTS, "RunSettlementRequest", b"")
    rig.store.positions[0] = Position()
    rig.answers["home.events"] = pages_of(client_error("PRUNED", SeqNotAvailableError))
    with pytest.raises(OperatorFault, match="the clearing database is empty and the log is pruned"):
        await rig.start()


@virtual_time(bookkeeper)
async def test_older_books_learn_whether_the_adjustment_method_was_stated(build):
    rig = build()
    rig.books.head.states_adjustment, rig.answers["was_stated"] = None, True
    rig.note_outcome(REQUEST, message="rules changed")
    await rig.start()
    assert rig.calls.take("was_stated", "commit") == [
        call.was_stated(rig.ctx, {"r"}, START),
        call.commit({0: START}),
    ]
    assert rig.books.head.states_adjustment is True


@pytest.mark.parametrize("is_needed", [False, True])
@virtual_time(bookkeeper)
async def test_older_books_learn_each_shards_cash_if_later_events_need_it(build, is_needed):
    rig = build(2)
    books, rig.books.head.knows_shard_cash = rig.books, False
    rig.home.unsynced += [(CLEARING_DUE, "by_shard", b"1")] * is_needed
    rig.set_primary(1, 15)
    await rig.start()
    steps = [
        call.count_changes(books, rig.shards[1], at(START), at(15)),
        call.take_balances(books, 1, "east", books),
    ]
    assert rig.calls.take("write", "count_changes", "take_balances") == [
        call.write(),
        *steps * is_needed,
    ]
    assert books.head.knows_shard_cash is is_needed


@virtual_time(bookkeeper)
async def test_that_migration_needs_every_shard(build):
    rig = build(2)
    rig.books.head.knows_shard_cash, rig.shards[1].is_down = False, True
    rig.home.store(CLEARING_DUE, "by_shard", b"1")
    with pytest.raises(UnavailableError, match=EAST_IS_DOWN):
        await rig.start()
