"""The agent's rounds on a virtual clock: what it sends, in which order, and when."""

from __future__ import annotations

import asyncio
from functools import partial
from types import SimpleNamespace
from unittest.mock import ANY, call

import pytest

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.client import InvalidRequestError, OverloadedError, UnavailableError
from exchange.model.money.risk import AccountType
from exchange.model.store.namespaces import (
    CLEARING_DUE,
    CLEARING_PROGRESS,
    CLEARING_REQUESTS,
    CLEARING_RULES,
)
from exchange.model.units import NS_PER_S
from exchange.services.clearing import agent
from exchange.services.clearing.amounts import ONE
from exchange.services.clearing.books.chart_of_accounts import UNEXPLAINED
from exchange.services.clearing.books.records import Leg, MemberCollateral, Obligation
from tests.exchange.services.clearing.service_fakes import (
    ABC,
    ALICE,
    BOB,
    CAROL,
    NOW_NS,
    TODAY,
    XYZ,
    FakeVenue,
    client_error,
    running,
    settle,
    spend,
    virtual_time,
)

TO_MIDNIGHT_S = 9 * 3600
LEGS = [Leg(ALICE, "USD", ONE)]


class Rig(FakeVenue):
    """A queued command is recorded as `send.ACTION`, or as `default.ACTION` for a default's."""

    def __init__(self, patch, shards):
        super().__init__(shards)
        stub = self.calls.stub
        actions = "transfer close reopen rename exercise hold_ex_date merge_indices"
        sender = SimpleNamespace(**{name: stub(f"send.{name}") for name in actions.split()})
        names = "copy_controls", "check_successor"
        default = SimpleNamespace(**{name: stub(f"default.{name}") for name in names})
        executor = SimpleNamespace(send_batch=stub("busts"))
        patch.setattr(agent, "EngineCommandSender", lambda *_: sender)
        patch.setattr(agent, "DefaultCommands", lambda *_: default)
        patch.setattr(agent, "IncidentExecutor", lambda _: executor)
        patch.setattr(agent.fence, "lift", stub("lift"))
        patch.setattr(agent, "new_id", lambda: "abcdefgh" + "0123456789" * 2 + "wxyz")
        for label in ("home", "east")[:shards]:
            self.report_rules(label, 9)
        self.agent = agent.ClearingAgent(self.keeper)

    def report_rules(self, label, *versions, last_seq=5):
        nodes = [SimpleNamespace(rules_version=version) for version in versions]
        self.answers[f"{label}.status"] = SimpleNamespace(last_seq=last_seq, nodes=nodes)

    def queue(self, action, **values):
        effect = self.books.command(action, "why")
        for name, value in values.items():
            setattr(effect, name, value)
        return next(key for key, one in self.books.effects.items() if one is effect)

    async def work(self, seconds=0):
        async with running(self.agent.run()):
            await asyncio.sleep(seconds)


@pytest.fixture
def start(monkeypatch):
    return lambda shards=1: Rig(monkeypatch, shards)


def outcome(key="", **values):
    return pb.ClearingCommandOutcome(request_id=agent.new_id(), command_id=key, **values)


@virtual_time(agent)
async def test_each_shards_rules_version_is_logged_once_from_version_10_on(start):
    rig = start(2)
    rig.report_rules("home", 9, 10)
    rig.report_rules("east", 12, last_seq=0)
    await rig.agent.learn_rules()
    assert rig.calls.take("put_record") == [call.client.put_record(CLEARING_RULES, "0", b"10")]
    rig.report_rules("east", 12)
    await rig.work()
    assert rig.calls.take("status", "put_record") == [
        call.east.status(),
        call.client.put_record(CLEARING_RULES, "1", b"12"),
    ]


@virtual_time(agent)
async def test_an_old_or_known_rules_version_is_not_logged(start):
    rig = start(2)
    rig.report_rules("east", 11)
    rig.books.note_rules(1, 11)
    await rig.agent.learn_rules()
    assert rig.calls.take() == [call.home.status(), call.east.status()]


@virtual_time(agent)
async def test_an_idle_agent_sleeps_until_the_books_change(start):
    rig = start()
    async with running(rig.agent.run()):
        await asyncio.sleep(100)
        assert rig.calls.take_names() == [
            "keeper.round",
            "home.status",
            "lift",
            "keeper.open_ledger",
        ]
        rig.keeper.changed.set()
        await asyncio.sleep(100)
        assert rig.calls.times("keeper.round") == [100]


@virtual_time(agent)
async def test_the_books_are_verified_once_after_each_change_of_date(start):
    rig = start()
    async with running(rig.agent.run()):
        for date in (TODAY, "2040-01-10", "2040-01-10", "2040-01-11"):
            await asyncio.sleep(10)
            rig.books.head.date = date
            rig.keeper.changed.set()
        await settle()
    assert rig.calls.times("keeper.verify") == [20, 40]


@virtual_time(agent)
async def test_clock_records_back_off_while_the_logs_clock_lags(start):
    rig = start()
    await rig.work(TO_MIDNIGHT_S + 120)
    delays = [round(at - TO_MIDNIGHT_S, 3) for at in rig.calls.times("keeper.submit")]
    assert delays == [0, 0.2, 0.6, 1.4, 3, 6.2, 12.6, 25.4, 51, 81, 111]
    assert rig.calls.of("keeper.submit")[0] == call.keeper.submit(outcome())


@virtual_time(agent)
async def test_a_clock_record_that_moves_the_books_ends_the_back_off(start):
    rig, due = start(), iter([5, 5, 6, 3600])
    rig.books.close_outs_due[1] = NOW_NS + 5 * NS_PER_S
    rig.answers["keeper.submit"] = lambda _: rig.books.close_outs_due.put(
        1, NOW_NS + next(due) * NS_PER_S
    )
    await rig.work(60)
    assert rig.calls.times("keeper.submit") == [5, 5.2, 5.6, 6]


@virtual_time(agent)
async def test_no_clock_record_is_written_if_the_log_has_moved_on_by_itself(start):
    rig = start()
    rig.keeper.unread.append(partial(setattr, rig.books.head, "date", "2040-01-10"))
    await rig.work(TO_MIDNIGHT_S + 60)
    assert rig.calls.times("keeper.sync") == [TO_MIDNIGHT_S]
    assert rig.calls.of("keeper.submit") == []


@virtual_time(agent)
async def test_an_engine_outage_raises_an_alarm_and_is_retried_each_second(start):
    rig = start()
    rig.answers["lift"] = client_error("BUSY", OverloadedError, "queue is full")
    async with running(rig.agent.run()):
        await asyncio.sleep(2.5)
        assert rig.ctx.alarms == {"engine": "commands are waiting: queue is full"}
        del rig.answers["lift"]
        await asyncio.sleep(60)
    assert (rig.calls.times("keeper.round"), rig.ctx.alarms) == ([0, 1, 2, 3], {})


@virtual_time(agent)
async def test_nothing_is_sent_during_a_standstill(start):
    rig = start(2)
    rig.keeper.outage = rig.shards[1].outage()
    rig.queue("close")
    await rig.work(2.5)
    assert rig.calls.times("") == rig.calls.times("keeper.round") == [0, 1, 2]


@pytest.mark.parametrize(("limit_s", "ticks"), [(None, []), (2, [2, 3, 4, 5, 7, 11])])
@virtual_time(agent)
async def test_the_log_is_moved_to_the_standstill_of_a_shard_that_is_down(start, limit_s, ticks):
    rig = start(2)
    rig.shards[1].is_down = True
    rig.answers["keeper.limit_without"] = NOW_NS + limit_s * NS_PER_S if limit_s else 0
    await rig.work(11.5)
    assert rig.calls.times("put_record") == ticks
    assert rig.calls.of("put_record") == [
        call.client.put_record(CLEARING_PROGRESS, "tick", b"")
    ] * len(ticks)
    assert rig.calls.of("limit_without", "open_ledger") == [call.keeper.limit_without(1)] * 12


@virtual_time(agent)
async def test_a_standstill_resets_the_pause_between_clock_records(start):
    rig = start(2)
    rig.shards[1].is_down, rig.answers["keeper.limit_without"] = True, NOW_NS
    async with running(rig.agent.run()):
        await asyncio.sleep(9.5)
        assert rig.calls.times("put_record") == [0, 1, 2, 3, 5, 9]
        rig.keeper.outage = rig.shards[1].outage()
        await asyncio.sleep(1)
        rig.keeper.outage = None
        await asyncio.sleep(2)
    assert rig.calls.times("put_record")[6:] == [11, 12]


@pytest.mark.parametrize(("scan_s", "expected"), [(0, [0, 1, 2]), (0.125, [0, 2.5])])
@virtual_time(agent)
async def test_debts_are_scanned_each_second_or_for_a_twentieth_of_the_time(
    start, monkeypatch, scan_s, expected
):
    rig = start()
    rig.answers["scan"] = lambda _: spend(scan_s) or {}
    monkeypatch.setattr(agent, "debt_alarms", partial(rig.calls.note, "scan"))
    await asyncio.sleep(64)
    async with running(rig.agent.run()):
        for _ in range(8):
            await asyncio.sleep(0.23)
            rig.keeper.changed.set()
        await asyncio.sleep(60)
    assert rig.calls.times("scan") == [64 + at for at in expected]


@virtual_time(agent)
async def test_a_round_raises_the_alarms_of_the_books(start):
    rig = start()
    rig.market.account_types[BOB], rig.books.settled[BOB, "USD"] = AccountType.CASH, -ONE
    rig.queue("close", error="no")
    await rig.work()
    assert rig.ctx.alarms.keys() == {"overdraft", "refused"}


@virtual_time(agent)
async def test_the_alarms_count_what_needs_attention(start):
    rig = start()
    books = rig.books
    for key, reason in enumerate(("rejected", "canceled", "matched"), 1):
        books.obligations[key] = Obligation(key, 1, ABC, TODAY, reason=reason, is_external=True)
        books.covers[key, "USD"] = MemberCollateral(is_overdue=key < 3)
        rig.queue("close", error="no" * (key < 3))
    books.price_waits["fail", 1] = "fail 1 waits"
    await rig.agent.show_health()
    assert rig.ctx.alarms == {
        "price": "fail 1 waits",
        "refused": "2 commands were refused: exctl clearing status",
        "margin": "2 margin calls are overdue: exctl clearing margin",
    }
    rig.configure(depository="external")
    books.price_waits["fail", 2] = "fail 2 waits"
    books.general.balances.update({(UNEXPLAINED, "USD"): 1, (UNEXPLAINED, "EUR"): 1})
    await rig.agent.show_health()
    assert [rig.ctx.alarms[name] for name in ("price", "depository", "ledger")] == [
        "fail 1 waits (1 more wait)",
        "the depository refused 2 instructions: exctl clearing obligations --status rejected",
        "the general ledger differs from the balances in EUR: exctl service rebuild clearing",
    ]


def test_a_hold_is_the_larger_of_unsettled_receipts_and_the_operators_hold():
    venue = FakeVenue(shards=2)
    books = venue.books
    for key, amount in {(ALICE, "USD"): 7, (ALICE, "#1"): 3, (BOB, "USD"): -7}.items():
        books.pending[key] += amount
    books.holds.update({(ALICE, "USD"): (7, 2), (CAROL, "USD"): (9, 4)})
    assert sorted(agent.stale_holds(books)) == [(0, ALICE, "USD", 2), (0, CAROL, "USD", 4)]
    venue.configure(hold_unsettled=True)
    assert sorted(agent.stale_holds(books)) == [(0, CAROL, "USD", 4), (1, ALICE, "USD", 7)]


@virtual_time(agent)
async def test_holds_are_set_in_groups_on_the_shards_that_are_up(start, monkeypatch):
    monkeypatch.setattr(agent, "HOLDS_AT_ONCE", 2)
    rig = start(2)
    rig.configure(hold_unsettled=True)
    rig.shards[1].is_down, assets = True, ["A", "B", "C", "D", "E"]
    for asset in assets:
        rig.books.pending[BOB, asset] += 3 * ONE
    rig.answers["home.set_withdrawal_hold"] = lambda **_: asyncio.sleep(1)
    await rig.work(2.5)
    assert rig.calls.times("set_withdrawal_hold") == [0, 0, 1, 1, 2]
    terms = {"amount": "3", "request_id": "clr-hold-01234567890123456789wxyz"}
    assert sorted(rig.calls.of("set_withdrawal_hold"), key=lambda one: one.kwargs["asset"]) == [
        call.home.set_withdrawal_hold(asset=asset, member="bob", account="bob", **terms)
        for asset in assets
    ]


@virtual_time(agent)
async def test_a_command_that_the_log_already_acknowledges_is_not_sent_again(start):
    rig = start()
    rig.keeper.unread.append(partial(rig.books.effects.drop, rig.queue("close")))
    await rig.work()
    assert rig.calls.take_names("close", "keeper.sync", "hurry") == ["keeper.sync"]


@virtual_time(agent)
async def test_each_shard_gets_its_holds_before_its_progress(start, monkeypatch):
    rig = start(2)
    writer = SimpleNamespace(
        confirm_exercises=rig.calls.stub("confirm"), write=rig.calls.stub("write")
    )
    monkeypatch.setattr(agent, "ProgressWriter", lambda _: writer)
    monkeypatch.setattr(agent, "hold_securities", rig.calls.stub("hold"))
    monkeypatch.setattr(agent.due_records, "raise_payoffs", rig.calls.stub("payoffs"))
    rig.agent, (home, east) = agent.ClearingAgent(rig.keeper), rig.shards
    home.is_down, rig.books.exercises_read = True, 4
    await rig.work()
    assert rig.calls.take("hold", "confirm", "payoffs", "write") == [
        call.hold(east, {}),
        call.confirm(east, 4, 51),
        call.payoffs(east, {}),
        call.write(east, ANY, ["home"]),
    ]


@pytest.mark.parametrize(
    ("action", "values", "after"),
    [
        ("close", {}, []),
        ("close", {"sequence": (ABC,)}, ["keeper.sync"]),
        ("hold_ex_date", {}, ["keeper.sync"]),
        ("rename", {}, ["keeper.sync"]),
        ("merge_indices", {}, ["keeper.submit"]),
    ],
)
@virtual_time(agent)
async def test_what_follows_an_accepted_command(start, action, values, after):
    rig = start()
    rig.queue(action, **values)
    await rig.work()
    expected = ["keeper.sync", f"send.{action}", *after, "keeper.hurry", "lift"]
    assert rig.calls.take_names()[2:-1] == expected


@pytest.mark.parametrize(
    ("name", "values", "answer", "expected"),
    [
        ("send.reopen", {}, True, {}),
        ("default.check_successor", {}, None, {}),
        ("send.reopen", {}, client_error("NO_CHANGE"), {}),
        ("send.close", {}, client_error("WRONG_PHASE"), {}),
        ("send.reopen", {}, client_error("WRONG_PHASE"), {"error": "no"}),
        ("send.reopen", {}, client_error("BAD", InvalidRequestError), {"error": "no"}),
        ("send.transfer", {"legs": LEGS}, client_error("INSTRUMENT_RETIRED"), {"error": "no"}),
        ("default.check_successor", {}, client_error("NO_CHANGE"), {"error": "no"}),
        ("send.exercise", {}, client_error("NO_CHANGE"), {"error": "no", "reason": "NO_CHANGE"}),
        (
            "send.close",
            {},
            client_error("AWAITS_CLEARING"),
            {"error": "no", "reason": "AWAITS_CLEARING"},
        ),
        ("send.reopen", {}, client_error("SERVICE_NOT_RUNNING", UnavailableError), {"error": "no"}),
        ("send.reopen", {}, ValueError("too large"), {"error": "too large"}),
    ],
)
@virtual_time(agent)
async def test_an_outcome_is_logged_for_what_the_engine_does_not_log(
    start, name, values, answer, expected
):
    rig = start()
    key, rig.answers[name] = rig.queue(name.partition(".")[2], **values), answer
    await rig.work()
    assert rig.calls.take("submit", "put_record") == [call.keeper.submit(outcome(key, **expected))]


@virtual_time(agent)
async def test_a_command_is_retried_while_the_engine_is_unreachable(start):
    rig = start()
    rig.queue("close")
    rig.answers["send.close"] = client_error("UNAVAILABLE", UnavailableError)
    await rig.work(1.5)
    assert (rig.calls.times("send.close"), rig.calls.of("submit")) == ([0, 1], [])


@virtual_time(agent)
async def test_the_outcome_for_one_customer_does_not_wait_for_the_books(start):
    rig = start()
    logged = outcome(rig.queue("copy_controls")).SerializeToString()
    await rig.work()
    assert rig.calls.take("submit", "put_record") == [
        call.client.put_record(CLEARING_REQUESTS, "ClearingCommandOutcome", logged)
    ]


@pytest.mark.parametrize(
    ("shards", "action", "values", "is_refused", "goes_on", "writes_records"),
    [
        (1, "transfer", {}, False, True, True),
        (1, "transfer", {"sequence": (XYZ,)}, False, True, True),
        (1, "transfer", {}, True, True, False),
        (1, "transfer", {"sequence": (XYZ,)}, True, False, False),
        (1, "transfer", {"later_legs": LEGS}, False, False, False),
        (1, "exercise", {}, True, True, True),
        (2, "transfer", {}, False, True, True),
        (2, "exercise", {}, False, False, False),
    ],
)
@virtual_time(agent)
async def test_due_times_are_published_only_once_the_queue_is_applied(
    start, *, shards, action, values, is_refused, goes_on, writes_records
):
    rig = start(shards)
    rig.books.note_rules(0, 12)
    rig.queue(action, **values)
    rig.queue("reopen")
    rig.answers[f"send.{action}"] = client_error("BAD") if is_refused else None
    await rig.work()
    assert len(rig.calls.of("send.reopen")) == goes_on
    assert ("expiry_delay" in rig.home.stored(CLEARING_DUE)) == writes_records


@pytest.mark.parametrize(("count", "sent", "writes_records"), [(2, 2, True), (4, 3, False)])
@virtual_time(agent)
async def test_a_full_round_may_leave_commands_behind(
    start, monkeypatch, count, sent, writes_records
):
    monkeypatch.setattr(agent, "ROUND_MAX", 3)
    rig = start()
    rig.books.note_rules(0, 12)
    for _ in range(count):
        rig.queue("close")
    await rig.work()
    assert len(rig.calls.of("send.close")) == sent
    assert bool(rig.home.stored(CLEARING_DUE)) == writes_records


@virtual_time(agent)
async def test_outdated_due_times_are_read_again_from_current_books(start):
    rig = start()
    rig.books.note_rules(0, 12)
    rig.keeper.unread.append(partial(rig.configure, expiry_delay_minutes=1))
    await rig.work()
    assert rig.home.stored(CLEARING_DUE) == {"expiry_delay": b"60000000000"}


@virtual_time(agent)
async def test_busts_follow_the_queue(start):
    rig = start(2)
    rig.books.incidents["a"] = None
    rig.queue("close")
    await rig.work(60)
    assert rig.calls.take_names("close", "busts") == ["send.close", "busts"]


@virtual_time(agent)
async def test_busts_and_exercises_take_turns_on_a_sharded_venue(start):
    rig = start(2)
    rig.books.incidents["a"] = None
    rig.queue("exercise")
    rig.queue("close")
    async with running(rig.agent.run()):
        assert rig.calls.take_names("exercise", "busts") == ["send.exercise"]
        rig.books.effects.clear()
        rig.books.incidents.clear()
        rig.keeper.changed.set()
        await settle()
        assert rig.calls.take_names("round", "keeper.sync", "busts", "lift") == [
            *("keeper.round", "keeper.sync", "busts", "lift"),
            *("keeper.round", "lift"),
        ]
