"""A search that crashes the gateway before and after each write, commit and send.

After a crash the counterparty resends at once or late, gap-fills and enters its orders again, or
resets its numbers. The property, with or without `overlap_commit`:

1. The gateway never asks for a request that the exchange has, so none that is gap-filled is live.
2. No command enters the exchange's log twice.
3. The counterparty gets each event of its orders once, in order, as the exchange has it.
4. A request gets one answer, which is never a status or a duplicate's rejection. Only one that the
   counterparty gave up by a gap fill or a reset may get none, and then the exchange never had it.
5. The FIX log accounts for every request that the exchange has.
6. No message leaves before it is stored, together with all that was received before it.
"""

from __future__ import annotations

import asyncio
import random
import re
from collections import Counter
from contextlib import aclosing

import pytest

from exchange.api.v1 import common_pb2 as api
from exchange.native.loop import LOOP
from exchange.native.topics import FIX as NATIVE
from exchange.protocols.fix.codec import SOH, parse
from exchange.protocols.fix.session import FixSession
from exchange.services.fix.application.execution_reports.report_writer import EXEC_TYPES
from exchange.services.fix.buffered_store import BufferedStore
from exchange.services.fix.store import SessionStore
from tests.conformance.postgres import postgres
from tests.exchange.services.fix.power_switch import PowerSwitch, fix_log, restart, settings
from tests.exchange.services.fix.random_requests import RandomRequests
from tests.exchange.services.fix.rig import Trader
from tests.service_rig import venue
from tests.shard_rig import sharded
from tests.waiting import eventually

pytestmark = pytest.mark.skipif(not (NATIVE and LOOP), reason="the native modules are not built")

POINTS = 6
BEHAVIOURS = ("gap fill", "resend", "reset", "gap fill by 789", "late resend")
REJECTED = {api.EXEC_TYPE_REJECTED, api.EXEC_TYPE_CANCEL_REJECTED}


def is_answer(message):
    return message[35] in {"8", "9"} and not message[11].startswith("end")


class Broker(Trader):
    """A counterparty that answers a ResendRequest as its `behaviour` says.

    Attributes:
        sent: its requests by ClOrdID, with their MsgSeqNum.
        asked_for: the ClOrdIDs that it gap-filled.
        given_up: also those that were unanswered at a reset.
    """

    def __init__(self, v, key, power):
        super().__init__(v.endpoints["fix"], key)
        self.power, self.behaviour, self._resets = power, "resend", False
        self.received, self.sent, self.numbers = [], {}, {}
        self.asked_for, self.given_up, self._to_enter_again = set(), set(), []

    def request(self, text):
        name = text.split("|")[1].removeprefix("11=")
        self.sent[name], self.numbers[name] = text, self.journal.next_out
        self.send(text)

    def on_resend_request(self, resend, first):
        if self.behaviour == "late resend":
            asyncio.get_running_loop().call_later(0.03, resend)
            return
        if self.behaviour.startswith("gap fill"):
            self.journal._frames.clear()  # noqa: SLF001
            lost = [name for name, seq in self.numbers.items() if seq >= first]
            self._to_enter_again += [name for name in lost if name not in self.asked_for]
            self.asked_for.update(lost)
            self.given_up.update(lost)
        resend()

    async def recover(self, store):
        """Log on after a crash, and wait for all answers or the next crash."""
        self._resets = self._resets or self.behaviour == "reset"  # until that has succeeded
        if self._resets:  # It gives up the resend of stored messages too.
            logged = [parse(text) for kind, text in fix_log(store) if kind == "out"]
            answers = list(filter(is_answer, logged))
            assert [x[11] for x in answers[: len(self.received)]] == [x[11] for x in self.received]
            self.received = answers
            self.given_up.update(self.numbers)
            self.numbers.clear()
        extra = [(789, self.journal.next_in)] if "789" in self.behaviour else []
        try:
            await self.logon(*extra, reset=self._resets)
        except ConnectionRefusedError:
            assert self.power.is_off
            return
        self._resets = False
        await asyncio.sleep(0)  # The gateway's ResendRequest comes with its Logon.
        while self._to_enter_again:
            name = self._to_enter_again.pop(0)
            self.request(self.sent[name].replace(f"|11={name}|", f"|11={name}a|"))
        await self.drain()

    async def drain(self):
        """Take all answers, up to that of a status request, or until the gateway has crashed."""
        name, names = f"end{len(self.sent)}.{self.journal.next_out}", set()
        self.send(f"35=H|11={name}|55=ABC|54=1")

        def has_ended():
            names.update(self.take_inbox())
            return self.power.is_off or name in names

        await eventually(has_ended, every=0.002)

    def take_inbox(self):
        messages = [self.inbox.get_nowait() for _ in range(self.inbox.qsize())]
        self.received += filter(is_answer, messages)
        return [message[11] for message in messages]


async def crash(fix, power, chance, streams, number):
    """Send requests until the gateway crashes. In the first rounds, one order passes each point."""
    is_first_pass = number < POINTS
    power.points_left = 1 + number % POINTS
    if is_first_pass or chance.random() < 0.6:
        if not is_first_pass:
            power.points_left = chance.choice((2, 2, 3, power.points_left))
        fix.request(chance.choice(streams)(is_order=is_first_pass or chance.random() < 0.6))
        await eventually(lambda: power.is_off or not fix.inbox.empty(), every=0.002)
    elif chance.random() < 0.3:
        power.points_left += POINTS
    while not power.is_off:
        for _ in range(chance.choice((1, 1, 3))):
            fix.request(chance.choice(streams)())
        await asyncio.sleep(chance.choice((0, 0.002, 0.01)))
    if chance.random() < 0.3:  # It has not noticed the crash yet.
        fix.request(chance.choice(streams)())


def request_stream(chance, symbol):
    requests = RandomRequests(chance, symbol.lower(), "alice")

    def next_request(*, is_order=False):
        text = (requests.order() if is_order else requests.next()).replace("ABC", symbol)
        roll = chance.random()
        if roll < 0.1:  # The gateway rejects this price.
            return text.replace("|44=", "|44=1.001|58=")
        if roll < 0.25 and text.startswith("35=D") and "|59=" not in text:
            return f"{text}|59=2"  # The exchange rejects it: there is no opening auction.
        return text

    return next_request


async def search(v, fix, symbols, *, seed, rounds):
    chance, power = random.Random(seed), fix.power
    streams = [request_stream(chance, symbol) for symbol in symbols]
    await fix.logon()
    for number in range(rounds):
        side = chance.choice(("buy", "sell"))
        await v.client("bob").submit_order(chance.choice(symbols), side, 20, "100")
        for stream in streams * 2:
            fix.request(stream(is_order=True))
        await fix.drain()
        await crash(fix, power, chance, streams, number)
        while power.is_off:
            fix.behaviour = "gap fill" if number < POINTS else chance.choice(BEHAVIOURS)
            crashes_again = number >= POINTS and chance.random() < 0.3
            await restart(v, power, fix, chance.randint(1, 12) if crashes_again else 0)
            fix.take_inbox()
            await fix.recover(power.store)
        power.points_left = 0
    await fix.drain()
    await fix.logout()


async def events_of(v):
    rows = []
    for shard in v.context("fix").shards:
        last_seq = (await shard.client.status()).last_seq
        async with aclosing(shard.client.execution_pages(1, member="alice")) as pages:
            async for page in pages:
                rows += page.reports
                if page.seq >= last_seq:
                    break
    return rows


async def check(v, power, monkeypatch, *, seed, rounds, symbols=("ABC",)):
    """Returns the log's records of orders that a crash took from the store."""
    fix = Broker(v, await v.api_key("alice"), power)
    resend = FixSession._on_resend_request  # noqa: SLF001

    def on_resend_request(session, first, last):
        if session is fix.session:
            fix.on_resend_request(lambda: resend(session, first, last), first)
        else:
            resend(session, first, last)

    monkeypatch.setattr(FixSession, "_on_resend_request", on_resend_request)
    await search(v, fix, symbols, seed=seed, rounds=rounds)
    events, log = await events_of(v), fix_log(power.store)
    entered = {row.cl_ord_id for row in events}
    assert not entered & fix.asked_for
    assert not [row.cl_ord_id for row in events if row.poss_dup]

    reports = [x for x in fix.received if x[35] == "8" and x[150] != "8"]
    for symbol in symbols:
        assert [
            (x[11], x.get(41, ""), x[150] == "F", x[14], x[151]) for x in reports if x[55] == symbol
        ] == [
            (
                x.cl_ord_id,
                x.orig_cl_ord_id,
                EXEC_TYPES[x.exec_type] == "F",
                *map(str, (x.cum_qty, x.leaves_qty)),
            )
            for x in events
            if x.exec_type not in REJECTED and x.symbol == symbol
        ]

    rejects = [x for x in fix.received if x[35] == "9" or x[150] == "8"]
    assert not [x.raw for x in rejects if "6" in {x.get(102), x.get(103)}]
    answers = Counter(
        x[11] for x in (*rejects, *reports) if x.get(150) in {None, "0", "8"} or 41 in x
    )
    assert set(answers.values()) == {1}
    assert (fix.sent.keys() - fix.given_up) | entered <= answers.keys() <= fix.sent.keys()

    records = [text for kind, text in log if kind == "event" and "reached the exchange:" in text]
    logged = SOH.join([*records, *(text for kind, text in log if kind == "in")])
    assert entered <= set(re.findall(r"[\x01 ]11=(\w+)", logged))
    assert not power.sent_unstored
    return records


@pytest.mark.promise(
    "README.md", "A FIX request is carried out and answered once, wherever the gateway crashes"
)
@pytest.mark.parametrize(
    ("seed", "rounds", "overlaps"),
    [(1, 6, False), (1, 8, True), pytest.param(2, 50, True, marks=pytest.mark.slow)],
)
async def test_a_crash_at_any_point(tmp_path, monkeypatch, *, seed, rounds, overlaps):
    power = PowerSwitch(monkeypatch, BufferedStore)
    async with venue(tmp_path, "fix", config=settings(overlap_commit=overlaps)) as v:
        lost = await check(v, power, monkeypatch, seed=seed, rounds=rounds)
    assert bool(lost) == overlaps
    assert len(power.crashed_at) >= min(POINTS, rounds // 3)


@pytest.mark.slow
async def test_a_crash_at_any_point_on_two_shards(tmp_path, monkeypatch):
    power, symbols = PowerSwitch(monkeypatch, BufferedStore), ("ABC", "XYZ")
    async with sharded(tmp_path, "fix", config=settings(overlap_commit=True)) as v:
        assert await check(v, power, monkeypatch, seed=4, rounds=40, symbols=symbols)


@pytest.mark.slow
async def test_a_crash_at_any_point_on_postgres(tmp_path, monkeypatch):
    power = PowerSwitch(monkeypatch, SessionStore)
    with postgres() as url:
        async with venue(tmp_path, "fix", config=settings(database=url)) as v:
            lost = await check(v, power, monkeypatch, seed=3, rounds=12)
    assert not lost  # There, each request is stored first.
