"""A search that crashes the gateway before and after each write, commit and send.

The property, for any crash and with or without `overlap_commit`:

1. No command enters the exchange's log twice.
2. The counterparty gets each event of its orders once, in order, as the exchange has it.
3. A request gets one answer, which is never a status or a duplicate's rejection. One that the
   counterparty gap-fills instead of resending may get none, and then has changed no order.
4. No message leaves before it is stored, together with all that was received before it.
"""

from __future__ import annotations

import asyncio
import random
from collections import Counter
from contextlib import aclosing

import pytest

from cli.local.ports import free_port
from exchange.api.v1 import common_pb2 as api
from exchange.client.channel.order_channel import OrderChannel
from exchange.native.loop import LOOP
from exchange.native.topics import FIX as NATIVE
from exchange.protocols.fix.connection import FixConnection
from exchange.services.fix.application import dispatcher
from exchange.services.fix.application.execution_reports.report_writer import EXEC_TYPES
from exchange.services.fix.application.native_path import lost_requests
from exchange.services.fix.buffered_store import BufferedStore
from exchange.services.fix.store import SessionStore, StoredJournal
from exchange.services.runtime.state.store_errors import StoreUnavailable
from tests.conformance.postgres import postgres
from tests.exchange.services.fix.random_requests import RandomRequests
from tests.exchange.services.fix.rig import Trader
from tests.service_rig import venue
from tests.waiting import eventually

pytestmark = pytest.mark.skipif(not (NATIVE and LOOP), reason="the native modules are not built")

ORDER = "35=D|55=@|54=1|40=2|38=10|44=99|11="
POINTS = 6
REJECTED = {api.EXEC_TYPE_REJECTED, api.EXEC_TYPE_CANCEL_REJECTED}


class PowerSwitch:
    """Cuts the gateway off at a point: from then on it stores nothing and sends nothing."""

    def __init__(self, monkeypatch, store_class):
        self.is_off, self.points_left, self.crashed_at = False, 0, Counter()
        self.sent_unstored = []
        save = store_class._save  # noqa: SLF001
        send, write = OrderChannel._write_frames, FixConnection.write  # noqa: SLF001

        def saving(store, changes):
            if not self.passes("before a commit"):
                raise StoreUnavailable("the power is off")
            save(store, changes)
            self.passes("after a commit")

        def sending(channel):
            frames = channel._frames  # noqa: SLF001
            has_command = any(frame[4] for frame in frames)
            if has_command and not self.passes("before a command"):
                frames.clear()
            send(channel)
            if has_command:
                self.passes("after a command")

        def writing(connection, error):
            session = connection.session
            if not isinstance(session.journal, StoredJournal) or not session.backlog:
                return write(connection, error)
            if not self.passes("before a report"):
                return write(connection, StoreUnavailable("the power is off"))
            if error is None and session.journal.has_changed:
                self.sent_unstored.append(session.journal.next_out)
            is_written = write(connection, error)
            self.passes("after a report")
            return is_written

        monkeypatch.setattr(dispatcher, "DRAIN_S", 0)
        monkeypatch.setattr(store_class, "_save", saving)
        monkeypatch.setattr(OrderChannel, "_write_frames", sending)
        monkeypatch.setattr(FixConnection, "write", writing)

    def passes(self, point):
        self.points_left -= 1
        if self.points_left == 0:
            self.is_off = True
            self.crashed_at[point] += 1
        return not self.is_off


async def restart(v, power, fix):
    fix.connection.transport.abort()
    await fix.ended()
    await v.stop("fix")
    power.is_off, power.points_left = False, 0
    await v.restart("fix")


async def drain(fix, power, received):
    """Take all answers, up to that of a status request, or until the gateway has crashed."""
    name = f"end{fix.journal.next_out}"
    fix.send(f"35=H|11={name}|55=ABC|54=1")

    def has_ended():
        while not fix.inbox.empty():
            received.append(fix.inbox.get_nowait())
        return power.is_off or any(message[11] == name for message in received)

    await eventually(has_ended, every=0.002)


async def log_on(fix, power):
    try:
        await fix.logon()
    except ConnectionRefusedError:
        assert power.is_off
    else:  # The gateway's ResendRequest comes with its Logon, so the resend has been queued.
        await asyncio.sleep(0)


def forget_sent(fix):
    """The counterparty will gap-fill, instead of resending what it has sent so far."""
    fix.journal._frames.clear()  # noqa: SLF001


async def search(v, power, chance, rounds):
    """Returns what the counterparty got, its requests' ids, and the ids that it did not resend."""
    fix = await Trader(v.endpoints["fix"], await v.api_key("alice")).logon()
    requests = RandomRequests(chance, "r", "alice")
    received, sent, withdrawn = [], [], set()

    def send(text):
        sent.append(text.split("|")[1].removeprefix("11="))
        fix.send(text)

    for number in range(rounds):
        await v.client("bob").submit_order("ABC", chance.choice(("buy", "sell")), 20, "100")
        for _ in range(2):
            send(requests.order())
        await drain(fix, power, received)
        first, is_first_pass = len(sent), number < POINTS
        power.points_left = 1 + number % POINTS
        if is_first_pass or chance.random() < 0.3:  # One request passes each point once.
            send(requests.order() if is_first_pass else requests.next())
            await eventually(lambda: power.is_off or not fix.inbox.empty(), every=0.002)
        elif chance.random() < 0.3:
            power.points_left += POINTS
        while not power.is_off:
            for _ in range(chance.choice((1, 1, 3))):
                text = requests.next()
                send(text.replace("|44=", "|44=1.001|58=") if chance.random() < 0.15 else text)
            await asyncio.sleep(chance.choice((0, 0.002, 0.01)))
        while power.is_off:
            await restart(v, power, fix)
            if not is_first_pass and chance.random() < 0.3:
                forget_sent(fix)
                withdrawn.update(sent[first:])
            if not is_first_pass and chance.random() < 0.3:
                power.points_left = chance.randint(1, 12)  # a crash during the recovery
            await log_on(fix, power)
            await drain(fix, power, received)
        power.points_left = 0
    await fix.logout()
    return [message for message in received if not message[11].startswith("end")], sent, withdrawn


async def events_of(v):
    last_seq, rows = (await v.admin.status()).last_seq, []
    async with aclosing(v.client("alice").execution_pages(1)) as pages:
        async for page in pages:
            rows += page.reports
            if page.seq >= last_seq:
                break
    return rows


async def check(v, power, seed, rounds):
    received, sent, withdrawn = await search(v, power, random.Random(seed), rounds)
    events = await events_of(v)
    assert not [row.cl_ord_id for row in events if row.poss_dup]

    reports = [x for x in received if x[35] == "8" and x[150] != "8"]
    assert [(x[11], x.get(41, ""), x[150] == "F", x[14], x[151]) for x in reports] == [
        (
            x.cl_ord_id,
            x.orig_cl_ord_id,
            EXEC_TYPES[x.exec_type] == "F",
            *map(str, (x.cum_qty, x.leaves_qty)),
        )
        for x in events
        if x.exec_type not in REJECTED
    ]

    rejects = [x for x in received if x[35] == "9" or x[150] == "8"]
    assert not [x.raw for x in rejects if "6" in {x.get(102), x.get(103)}]
    answers = Counter(
        x[11] for x in (*rejects, *reports) if x.get(150) in {None, "0", "8"} or 41 in x
    )
    assert set(answers.values()) == {1}
    assert set(sent) - withdrawn <= answers.keys() <= set(sent)
    assert not power.sent_unstored


@pytest.fixture
def lost(monkeypatch):
    """The resent requests that were taken for ones that a crash had lost."""
    found, in_doubt = [], lost_requests.LostRequests.in_doubt

    def spy(*arguments):
        found.extend(requests := in_doubt(*arguments))
        return requests

    monkeypatch.setattr(lost_requests.LostRequests, "in_doubt", spy)
    return found


def settings(**fix):
    return {"fix": {"listen": f"127.0.0.1:{free_port()}", "fsync": False, **fix}}


def overlapping(**fix):
    return settings(overlap_commit=True, **fix)


@pytest.mark.parametrize(
    ("seed", "rounds", "overlaps"),
    [(1, 10, False), (1, 10, True), pytest.param(2, 60, True, marks=pytest.mark.slow)],
)
async def test_a_crash_at_any_point(tmp_path, monkeypatch, lost, *, seed, rounds, overlaps):
    power = PowerSwitch(monkeypatch, BufferedStore)
    async with venue(tmp_path, "fix", config=settings(overlap_commit=overlaps)) as v:
        await check(v, power, seed, rounds)
    assert bool(lost) == overlaps
    assert len(power.crashed_at) >= min(POINTS, rounds // 3)


@pytest.mark.slow
async def test_a_crash_at_any_point_on_postgres(tmp_path, monkeypatch, lost):
    power = PowerSwitch(monkeypatch, SessionStore)
    with postgres() as url:
        async with venue(tmp_path, "fix", config=overlapping(database=url)) as v:
            await check(v, power, 3, 12)
    assert not lost  # There, each request is stored first.


async def lose(v, power, fix, *requests):
    """Crash when requests have reached the exchange, and before they are stored."""
    last_seq = v.node.core.last_seq
    power.points_left = 2
    for text in requests:
        fix.send(text)
    await eventually(lambda: power.is_off and v.node.core.last_seq > last_seq)
    assert power.crashed_at == {"after a command": 1}
    await restart(v, power, fix)


async def test_lost_requests_get_their_own_answers(tmp_path, monkeypatch):
    power = PowerSwitch(monkeypatch, BufferedStore)
    async with venue(tmp_path, "fix", config=overlapping()) as v:
        fix = await Trader(v.endpoints["fix"], await v.api_key("alice")).logon()
        for name in "ab":
            await fix.ask(ORDER + name, "150=0")
        replace = "35=G|11=d|41=b|55=ABC|54=1|40=2|38=5|44=98"
        off_tick = ORDER.replace("44=99", "44=99.001") + "e"
        await lose(v, power, fix, "35=F|11=c|41=a", replace, off_tick, ORDER + "f")
        await fix.logon()
        for answer in ("150=4|11=c|41=a", "150=5|11=d|38=5", "150=8|11=e|44=99.001", "150=0|11=f"):
            await fix.expect(answer)
        await fix.expect_nothing_more()


async def test_reports_do_not_wait_for_ever_for_a_resend(tmp_path, monkeypatch):
    monkeypatch.setattr(lost_requests, "RESEND_WAIT_S", 0.05)
    power = PowerSwitch(monkeypatch, BufferedStore)
    async with venue(tmp_path, "fix", config=overlapping()) as v:
        fix = await Trader(v.endpoints["fix"], await v.api_key("alice")).logon()
        await fix.ask(ORDER + "a", "150=0")
        await lose(v, power, fix, ORDER + "b")
        asked, resend = [], type(fix.session)._on_resend_request  # noqa: SLF001
        monkeypatch.setattr(type(fix.session), "_on_resend_request", lambda *x: asked.append(x))
        await fix.logon()
        await fix.expect("150=0|11=b")
        resend(*asked[0])
        await fix.expect("150=I|11=b|39=0")
        assert len(await v.client("alice").list_orders()) == 2


async def test_by_default_a_request_is_stored_first(tmp_path, monkeypatch):
    power = PowerSwitch(monkeypatch, BufferedStore)
    async with venue(tmp_path, "fix", config=settings()) as v:
        fix = await Trader(v.endpoints["fix"], await v.api_key("alice")).logon()
        await fix.ask(ORDER + "a", "150=0")
        power.points_left = 1
        fix.send(ORDER + "b")
        await fix.ended()
        assert power.crashed_at == {"before a commit": 1}
        assert len(await v.client("alice").list_orders()) == 1
