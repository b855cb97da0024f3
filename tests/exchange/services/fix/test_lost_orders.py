"""An order that reached the exchange, and that a crash kept out of the gateway's store."""

from __future__ import annotations

import asyncio
from contextlib import contextmanager

import pytest

from exchange.api.v1.fix_service_pb2 import ResetFixSessionRequest
from exchange.client import UnavailableError
from exchange.client.calls import symbol_move
from exchange.client.channel.order_channel import OrderChannel
from exchange.client.errors import Fault
from exchange.native.loop import LOOP
from exchange.native.topics import FIX as NATIVE
from exchange.protocols.fix.codec import SOH
from exchange.services.fix import lost_orders, restores, store
from exchange.services.fix.application.execution_reports.tracker import ExecutionTracker
from exchange.services.fix.application.orders.order_entry import FixOrderEntry
from exchange.services.fix.buffered_store import BufferedStore
from tests.exchange.services.fix.power_switch import PowerSwitch, fix_log, restart, settings
from tests.exchange.services.fix.rig import Trader
from tests.service_rig import venue
from tests.shard_rig import sharded
from tests.waiting import eventually

pytestmark = pytest.mark.skipif(not (NATIVE and LOOP), reason="the native modules are not built")

ORDER = "35=D|55=ABC|54=1|40=2|38=10|44=99|11="


@pytest.fixture
def power(monkeypatch):
    monkeypatch.setattr(lost_orders, "RETRY_S", 0.05, raising=False)
    return PowerSwitch(monkeypatch, BufferedStore)


@contextmanager
def failing_search(monkeypatch):
    async def fail(*_):
        raise UnavailableError(Fault("UNAVAILABLE", "NO_PRIMARY", "an outage"))

    with monkeypatch.context() as outage:
        outage.setattr(lost_orders, "newest_seq", fail)
        yield


async def trader(v):
    fix = await Trader(v.endpoints["fix"], await v.api_key("alice")).logon()
    await fix.expect_nothing_more()  # The session has started, so the native path takes over.
    await fix.ask(ORDER + "a", "150=0")
    return fix


async def crash_after_sending(v, power, fix, order):
    last_seq = v.node.core.last_seq
    power.points_left = 2
    fix.send(order)
    await eventually(lambda: power.is_off and v.node.core.last_seq > last_seq)
    assert power.crashed_at == {"after a command": 1}


async def crash_while_sending(v, power, monkeypatch, fix, order):
    """Returns what delivers the order late, as the killed gateway's kernel may."""
    held, write = [], OrderChannel._write_frames  # noqa: SLF001

    def hold(channel):
        held.append((channel, channel._frames[:]))  # noqa: SLF001
        channel._frames.clear()  # noqa: SLF001
        power.is_off = True

    def deliver():
        power.is_off = False
        for channel, frames in held:
            channel._frames.extend(frames)  # noqa: SLF001
            write(channel)

    with monkeypatch.context() as packet_loss:
        packet_loss.setattr(OrderChannel, "_write_frames", hold)
        fix.send(order)
        await eventually(lambda: held)
        fix.connection.transport.abort()
        await v.stop("fix")
    return deliver


def events_in_log(power):
    return [text.replace(SOH, "|") for kind, text in fix_log(power.store) if kind == "event"]


def is_logged(power):
    return any("reached the exchange: 11=b|" in text for text in events_in_log(power))


def resend_requests(power):
    sent = [text.replace(SOH, "|") for kind, text in fix_log(power.store) if kind == "out"]
    return [text.split("|7=")[1].split("|")[0] for text in sent if "|35=2|" in text]


@pytest.mark.parametrize(("terms", "answer"), [("", "150=0"), ("|59=2", "150=8")])
async def test_it_is_logged_and_answered_and_not_asked_for(tmp_path, power, terms, answer):
    async with venue(tmp_path, "fix", config=settings(), secure=True) as v:
        fix = await trader(v)
        await crash_after_sending(v, power, fix, f"{ORDER}b{terms}")
        fix.send("35=F|11=c|41=a")
        await restart(v, power, fix)
        record = "message 4 was not stored, but reached the exchange: 11=b|1=alice|55=ABC|54=1|"
        await eventually(lambda: f"{record}38=10|44=99|" in events_in_log(power)[-1])
        await fix.logon()
        await fix.expect(f"{answer}|11=b|44=99")
        await fix.expect("150=4|11=c")
        await fix.expect_nothing_more()
        assert resend_requests(power) == ["5"]


async def test_it_has_its_number_after_a_reset_within_the_connection(tmp_path, power):
    async with venue(tmp_path, "fix", config=settings()) as v:
        fix = await trader(v)
        fix.session.logon(reset=True)
        await eventually(lambda: fix.journal.next_in == 2)
        await fix.ask(ORDER + "b", "150=0")
        await crash_after_sending(v, power, fix, ORDER + "c")
        await restart(v, power, fix)
        await fix.logon()
        await fix.expect("150=0|11=c")
        assert not resend_requests(power)


@pytest.mark.parametrize("resets", [False, True])
async def test_no_resend_is_asked_for_while_it_is_in_doubt(tmp_path, power, monkeypatch, resets):
    async with venue(tmp_path, "fix", config=settings()) as v:
        fix = await trader(v)
        await crash_after_sending(v, power, fix, ORDER + "b")
        with failing_search(monkeypatch):
            await restart(v, power, fix)
            with pytest.raises(ConnectionRefusedError, match="whether message 4 reached"):
                await fix.logon()
            if resets:
                await fix.logon(reset=True)
        if not resets:
            await fix.logon()
        await fix.expect("150=0|11=b")
        await fix.expect_nothing_more()
        assert resend_requests(power) == ([] if resets else ["5"])
        await eventually(lambda: is_logged(power))


async def test_one_that_arrives_after_the_restart_is_not_asked_for(tmp_path, power, monkeypatch):
    monkeypatch.setattr(lost_orders, "LOGON_WAIT_S", 0.3)
    async with venue(tmp_path, "fix", config=settings()) as v:
        fix = await trader(v)
        deliver = await crash_while_sending(v, power, monkeypatch, fix, ORDER + "b")
        await restart(v, power, fix)
        with pytest.raises(ConnectionRefusedError):
            await fix.logon()
        deliver()
        await eventually(lambda: is_logged(power))
        await fix.logon()
        await fix.expect("150=0|11=b")
        assert resend_requests(power) == ["5"]


async def test_an_order_session_may_have_closed_before_the_position(tmp_path, power, monkeypatch):
    monkeypatch.setattr(lost_orders, "CLOSE_WAIT_S", 0.05, raising=False)
    async with venue(tmp_path, "fix", config=settings()) as v:
        fix = await trader(v)
        power.points_left = 1
        fix.send(ORDER + "b")
        await eventually(lambda: power.is_off)
        await v.stop("fix")
        with failing_search(monkeypatch):
            await restart(v, power, fix)
            await v.client("bob").submit_order("ABC", "buy", 1, "90")
            journal = power.store.open("ALICE")
            journal.advance(0, v.node.core.last_seq)
            journal.log("event", "read past the close")
            journal.commit()
            await v.restart("fix")
        await fix.logon()
        await fix.expect("150=0|11=b")
        assert resend_requests(power) == ["4"]


@pytest.mark.parametrize("attempt", ["bad reset", "higher next_out", "lower next_out"])
async def test_the_doubt_stays_while_the_incoming_number_does(
    tmp_path, power, monkeypatch, attempt
):
    async with venue(tmp_path, "fix", config=settings()) as v:
        fix = await trader(v)
        await crash_after_sending(v, power, fix, ORDER + "b")
        with failing_search(monkeypatch):
            await restart(v, power, fix)
            if attempt == "bad reset":
                with pytest.raises(ConnectionRefusedError, match="it must be 1"):
                    await fix.logon((141, "Y"))
            else:
                fix.journal.next_in = next_out = 50 if attempt == "higher next_out" else 2
                await v.admin.call(ResetFixSessionRequest(comp_id="ALICE", next_out=next_out))
            with pytest.raises(ConnectionRefusedError):
                await fix.logon()
        await fix.logon()
        await fix.expect("150=0|11=b")
        assert resend_requests(power) == ["5"]


async def test_it_is_logged_and_rejected_after_a_torn_commit(tmp_path, power, monkeypatch):
    async with venue(tmp_path, "fix", config=settings()) as v:
        fix = await trader(v)
        await crash_after_sending(v, power, fix, f"{ORDER}b|59=2")
        with failing_search(monkeypatch):
            await restart(v, power, fix)
            power.store.mark_outdated()
        await v.restart("fix")
        await fix.logon(reset=True)
        await fix.expect("35=B|148=Reports may be repeated")
        await fix.expect("97=Y|150=8|11=b")
        await fix.expect_nothing_more()
        assert is_logged(power)


@pytest.mark.parametrize("restarts", [False, True])
async def test_the_search_goes_on_after_a_reset(tmp_path, power, monkeypatch, restarts):
    async with venue(tmp_path, "fix", config=settings()) as v:
        fix = await trader(v)
        await crash_after_sending(v, power, fix, f"{ORDER}b|59=2")
        with failing_search(monkeypatch):
            await restart(v, power, fix)
            await fix.logon(reset=True)
            await fix.ask(ORDER + "c", "150=0|11=c")
            if restarts:
                await fix.logout()
                await v.restart("fix")
            else:
                await fix.expect_nothing_more()
            assert power.store.session("ALICE").next_in == 4  # The lost order had that number.
        await eventually(lambda: is_logged(power))
        assert power.store.session("ALICE").next_in == 4
        if restarts:
            await fix.logon()
        await fix.expect("150=8|11=b")
        await fix.expect_nothing_more()


@pytest.mark.parametrize("copy", [ORDER + "a", ORDER.replace("38=10", "38=7") + "a"])
@pytest.mark.parametrize("logon", ["resend", "reset", "reset during the search"])
async def test_a_duplicate_gets_one_answer(tmp_path, power, monkeypatch, copy, logon):
    async with venue(tmp_path, "fix", config=settings()) as v:
        fix = await trader(v)
        await fix.logout()  # The original is of another order session.
        await fix.logon()
        await fix.ask(ORDER + "b", "150=0")
        await fix.ask(ORDER + "c", "150=0")
        await crash_after_sending(v, power, fix, copy)
        if logon == "reset during the search":
            with failing_search(monkeypatch):
                await restart(v, power, fix)
                await fix.logon(reset=True)
        else:
            await restart(v, power, fix)
            await fix.logon(reset=logon == "reset")
        is_retry = logon == "resend" and copy == ORDER + "a"
        await fix.expect(("150=I" if is_retry else "150=8|103=6") + "|11=a|39=0|38=10")
        assert len(resend_requests(power)) == (logon == "resend")
        await fix.logout()
        await fix.logon(reset=True)
        await fix.ask(ORDER + "d", "150=0|11=d")
        await fix.expect_nothing_more()


def keep_requests_queued_during_the_look_up(monkeypatch):
    start = FixOrderEntry.start

    async def slow_start(entry, *arguments):
        journal = entry.peer.journal
        await eventually(lambda: journal.unanswered and journal.unentered_orders)
        recovered = await start(entry, *arguments)
        await eventually(lambda: not journal.unentered_orders)
        return recovered

    monkeypatch.setattr(FixOrderEntry, "start", slow_start)


@pytest.mark.slow
@pytest.mark.parametrize(
    "logon",
    [
        "resend",
        "reset",
        "reset and enter again",
        "enter again during the look-up",
        "reset and queue",
    ],
)
async def test_one_for_a_moved_symbol_gets_one_answer(tmp_path, power, monkeypatch, logon):
    async with sharded(tmp_path, "fix", config=settings()) as v:
        fix = await trader(v)
        await fix.ask("35=F|11=x|41=a", "150=4")
        deliver = await crash_while_sending(v, power, monkeypatch, fix, ORDER + "b")
        arrive = symbol_move._SymbolMover._arrive  # noqa: SLF001

        async def deliver_in_transit(*arguments):  # A later one would leave no event.
            last_seq = v.node.core.last_seq
            deliver()
            await eventually(lambda: v.node.core.last_seq > last_seq)
            await arrive(*arguments)

        monkeypatch.setattr(symbol_move._SymbolMover, "_arrive", deliver_in_transit)  # noqa: SLF001
        await v.admin.move_symbol("ABC", "s2")
        if logon == "reset and enter again":
            with failing_search(monkeypatch):
                await restart(v, power, fix)
                await fix.logon(reset=True)
                await fix.ask(ORDER + "b", "150=0|11=b")
        elif logon == "enter again during the look-up":
            look_up = ExecutionTracker._order_with_id_of  # noqa: SLF001
            has_looked, may_return = asyncio.Event(), asyncio.Event()

            async def return_late(*arguments):
                order = await look_up(*arguments)
                has_looked.set()
                await may_return.wait()
                return order

            monkeypatch.setattr(ExecutionTracker, "_order_with_id_of", return_late)
            await restart(v, power, fix)
            await fix.logon(reset=True)
            await has_looked.wait()
            await fix.ask(ORDER + "b", "150=0|11=b")
            await fix.ask("35=F|11=y|41=b", "150=4")
            may_return.set()
        elif logon == "reset and queue":
            keep_requests_queued_during_the_look_up(monkeypatch)
            await restart(v, power, fix)
            await fix.logon(reset=True)
            await fix.ask(ORDER + "b", "150=0|11=b")
        else:
            await restart(v, power, fix)
            await fix.logon(reset=logon == "reset")
            rejection = "150=8|11=b|58=not entered: the symbol is moving to another shard"
            await fix.expect("150=0|11=b" if logon == "resend" else rejection)
        if logon != "resend":
            topics = (store.DOUBTS, store.UNENTERED)
            await eventually(lambda: not any(power.store.has_note("ALICE", x) for x in topics))
        await fix.expect_nothing_more()


async def test_a_failed_search_is_repeated_without_a_logon(tmp_path, power, monkeypatch, caplog):
    async with venue(tmp_path, "fix", config=settings()) as v:
        fix = await trader(v)
        await crash_after_sending(v, power, fix, ORDER + "b")
        with failing_search(monkeypatch):
            await restart(v, power, fix)
            await eventually(lambda: "whether ALICE has lost an order" in caplog.text)
        await eventually(lambda: is_logged(power))


@pytest.mark.slow
async def test_a_dead_shard_of_an_earlier_connection_is_not_searched(tmp_path, power):
    async with sharded(tmp_path, "fix", config=settings()) as v:
        fix = await trader(v)
        await fix.ask(ORDER.replace("ABC", "XYZ") + "x", "150=0")
        await fix.logout()
        await fix.logon()
        await fix.ask(ORDER + "c", "150=0")
        await fix.ask(ORDER + "d", "150=0")
        await v.stop_shard("s2")
        await eventually(lambda: v.context("fix").shard_of("XYZ").is_down)
        power.is_off = True
        fix.session.send("0", "")
        await restart(v, power, fix)
        await fix.logon()
        await fix.ask(ORDER + "e", "150=0|11=e")


async def test_after_a_restore_without_a_fork_its_outcome_is_unknown(tmp_path, power, monkeypatch):
    async with venue(tmp_path, "fix", config=settings()) as v:
        fix = await trader(v)
        await crash_after_sending(v, power, fix, ORDER + "b")
        with failing_search(monkeypatch):
            await restart(v, power, fix)
            power.store.note_for_all(restores.TOPIC, 0)
            await v.restart("fix")
        await fix.logon()
        await fix.expect("35=B|148=Outcome unknown|58=check message 4, if it was a request")
        await fix.expect("35=B|148=Reports may be missing")
        assert not resend_requests(power)
        assert "message 4, if it was sent, may be an order" in "".join(events_in_log(power))


@pytest.mark.parametrize("side", "56")
async def test_its_rejection_has_the_fields_of_any_other(tmp_path, power, side):
    order = f"35=D|50=desk|142=NY|55=ABC|54={side}|40=2|38=10|44=99|59=2|5001=a,b|11="
    async with venue(tmp_path, "fix", config=settings(routing_ids=True, echo_tags=[5001])) as v:
        fix = await trader(v)
        usual = await fix.ask(order + "usual", f"150=8|54={side}|57=desk|143=NY|5001=a,b")
        await crash_after_sending(v, power, fix, order + "b")
        await restart(v, power, fix)
        await fix.logon()
        lost = await fix.expect("150=8|11=b")
        assert lost.tags == usual.tags
        assert {tag for tag in lost if lost[tag] != usual[tag]} <= {9, 10, 11, 17, 34, 52, 60}
        assert any(f"|54={side}|" in text for text in events_in_log(power))


async def test_one_that_a_restore_has_voided_is_asked_for(tmp_path, power):
    async with venue(tmp_path, "fix", config=settings()) as v:
        fix = await trader(v)
        point = v.fork_point()
        await fix.ask(ORDER + "void", "150=0")
        await crash_after_sending(v, power, fix, ORDER + "b")
        await v.stop("fix")
        await v.fork(point)
        await v.rewound()
        await restart(v, power, fix)
        await fix.logon()
        await fix.expect("35=B|148=History forked")
        await fix.expect("150=0|11=b")
        assert resend_requests(power) == ["5"]


async def test_it_is_rejected_if_a_restore_voids_it_once_it_is_found(tmp_path, power):
    async with venue(tmp_path, "fix", config=settings()) as v:
        fix = await trader(v)
        point = v.fork_point()
        await crash_after_sending(v, power, fix, ORDER + "b")
        await restart(v, power, fix)
        await eventually(lambda: events_in_log(power)[-1].startswith("message 4"))
        await v.fork(point)
        await v.rewound()
        await fix.logon()
        await fix.expect("35=B|148=History forked")
        await fix.expect("150=8|11=b|38=10|58=not entered: lost when the exchange was restored")
        await fix.expect_nothing_more()


@pytest.mark.slow
async def test_an_order_that_has_moved_back_is_not_taken_for_it(tmp_path, power):
    async with sharded(tmp_path, "fix", config=settings()) as v:
        fix = await trader(v)
        power.points_left = 1
        fix.send(ORDER + "b")
        await eventually(lambda: power.crashed_at == {"before a command": 1})
        await v.stop("fix")
        for shard in ("s2", "s1"):
            await v.admin.move_symbol("ABC", shard)
        await restart(v, power, fix)
        await fix.logon()
        for answer in ("150=D|11=a", "150=D|11=a", "150=0|11=b"):
            await fix.expect(answer)
        assert resend_requests(power) == ["4"]


@pytest.mark.parametrize(
    ("edition", "text"),
    [("0.4", ORDER + "b"), ("0.5", "35=F|11=b|41=a"), ("0.5", "35=G|41=a" + ORDER[4:] + "b")],
)
async def test_other_requests_are_stored_first(tmp_path, power, edition, text):
    async with venue(tmp_path, "fix", config=settings(), edition=edition) as v:
        fix = await trader(v)
        power.points_left = 1
        fix.send(text)
        await fix.ended()
        assert power.crashed_at == {"before a commit": 1}
        assert [order.cl_ord_id for order in await v.client("alice").list_orders()] == ["a"]
