"""An order that reached the exchange, and that a crash kept out of the gateway's store."""

from __future__ import annotations

import pytest

from exchange.client import UnavailableError
from exchange.client.errors import Fault
from exchange.native.loop import LOOP
from exchange.native.topics import FIX as NATIVE
from exchange.protocols.fix.codec import SOH
from exchange.services.fix import lost_orders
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
    return PowerSwitch(monkeypatch, BufferedStore)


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


def events_in_log(power):
    return [text.replace(SOH, "|") for kind, text in fix_log(power.store) if kind == "event"]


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
    async def fail(*_):
        raise UnavailableError(Fault("UNAVAILABLE", "NO_PRIMARY", "an outage"))

    async with venue(tmp_path, "fix", config=settings()) as v:
        fix = await trader(v)
        await crash_after_sending(v, power, fix, ORDER + "b")
        with monkeypatch.context() as outage:
            outage.setattr(lost_orders, "newest_seq", fail)
            await restart(v, power, fix)
            with pytest.raises(ConnectionRefusedError):
                await fix.logon()
            if resets:
                await fix.logon(reset=True)
        if not resets:
            await fix.logon()
        await fix.expect("150=0|11=b")
        await fix.expect_nothing_more()
        assert resend_requests(power) == ([] if resets else ["5"])
        assert any(text.startswith("message 4") for text in events_in_log(power))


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
