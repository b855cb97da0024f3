"""The native path gives the bytes and the stored journal that the Python path gives."""

from __future__ import annotations

import asyncio
import itertools
import random
import re
import time
from contextlib import AsyncExitStack
from types import SimpleNamespace

import pytest

from exchange.client.channel.order_channel import OrderChannel
from exchange.errors import OperatorFault
from exchange.native.loop import LOOP
from exchange.native.topics import FIX as NATIVE
from exchange.protocols.fix.codec import (
    FIX42,
    FIX44,
    FIXT11,
    SOH,
    FixDecoder,
    frame,
    timestamp,
    to_wire,
)
from exchange.protocols.fix.connection import FixConnection
from exchange.protocols.gateway_link.reports import PlainReport
from exchange.services.fix import gateway
from exchange.services.fix.application import dispatcher, peer
from exchange.services.fix.application.execution_reports import rejects, report_pages
from exchange.services.fix.application.execution_reports.report_writer import ExecutionReportWriter
from exchange.services.fix.application.native_path import shared
from exchange.services.fix.application.native_path.session import NativeSession
from exchange.services.fix.application.orders import shard_sender
from exchange.services.runtime.state import commit_reports
from tests.exchange.services.fix.random_requests import RandomRequests
from tests.exchange.services.fix.rig import Trader
from tests.exchange.services.fix.test_many_sessions import calls  # noqa: F401 - a fixture
from tests.service_rig import venue
from tests.waiting import eventually

# ruff: noqa: F811 - the fixture

pytestmark = pytest.mark.skipif(not (NATIVE and LOOP), reason="the native modules are not built")

ORDER = "35=D|55=@|54=1|40=2|38=10|44=99|11="
SESSIONS = {
    "OLD": (FIX42, {"member": "alice", "time_precision": "s"}),
    "PLAIN": (FIX44, {"member": "bob"}),
    "NEW": (
        FIXT11,
        {"member": "alice", "time_precision": "us", "echo_tags": [77], "check_transact_time": True},
    ),
}
CHANGES = (
    *(("44=", "44=-"), ("44=", "44=x"), ("44=", "44=99999999999999999999"), ("38=", "38=0.")),
    *(("|44=", "|44=0|58="), ("|44=", "|44=99.999|58="), ("|38=", "|38=0|58="), ("11=", "11=é")),
    *(("55=ABC", "55=NONE"), ("40=2", "40=2|59=3"), ("40=2", "40=2|111=1"), ("40=2", "40=2|58=")),
    *(("40=2", "40=2|9999=1"), ("40=2", "40=2|40=2"), ("40=2", "40=2|1=nobody"), ("54=1", "54=2")),
    *(("40=2", f"40=2|58={'x' * 1000}"), ("40=2", "40=2|354=3|355=a|b"), ("|41=", "|41=unknown")),
    *(("|41=", "|37=NONE|41="), ("|41=", "|37=999999|41="), ("40=2", "40=2|60=20200101-00:00:00")),
)
"""Each makes a request unusual or faulty, or leaves it as it is."""


def count(v, name, path):
    return v.context("fix").metrics.get_sample_value(f"lockstep_fix_{name}_total", {"path": path})


class Clock:
    """Stands for the `time` module in the gateway, and for the exchange's time in its reports."""

    def __init__(self, start_s, monkeypatch):
        self.now_ns = start_s * 10**9
        for module in (gateway, dispatcher, peer, shard_sender):
            monkeypatch.setattr(module, "time", self)
        make_stretch, take_reports = report_pages.ReportStretch, NATIVE.take_reports

        def stretch(rows, *rest):
            for row in rows:
                if isinstance(row, PlainReport):
                    row.ts_ns = self.now_ns
                else:
                    row.transact_time.FromNanoseconds(self.now_ns)
            return make_stretch(rows, *rest)

        def take(path, feed, records):
            records, at = bytearray(records), 2
            while at < len(records):
                records[at + 42 : at + 50] = self.now_ns.to_bytes(8, "little")
                at += int.from_bytes(records[at : at + 2], "little")
            return take_reports(path, feed, bytes(records))

        def status(writer, order, *rest, **options):
            order.transact_time.FromNanoseconds(self.now_ns)
            send_status(writer, order, *rest, **options)

        send_status = ExecutionReportWriter.status
        monkeypatch.setattr(ExecutionReportWriter, "status", status)
        monkeypatch.setattr(report_pages, "ReportStretch", stretch)
        monkeypatch.setattr(shared, "NATIVE", SimpleNamespace(take_reports=take))

    def time(self):
        return self.now_ns / 1e9

    def time_ns(self):
        return self.now_ns


class RawClient(asyncio.Protocol):
    """A counterparty that writes any bytes, and keeps all that it receives."""

    def __init__(self, name, clock, chance):
        self.name, self.clock, self.chance = name, clock, chance
        self.version, settings = SESSIONS[name]
        self.requests = RandomRequests(chance, name, settings["member"])
        self.received, self.decoder, self.order_ids = b"", FixDecoder(), {}
        self.next_out = self.next_in = 1
        self.bought = self.written = 0

    def connection_made(self, transport):
        self.transport = transport

    def data_received(self, data):
        self.received += data
        self.decoder.feed(data)
        while (message := self.decoder.next_message()) is not None:
            self.next_in = max(self.next_in, int(message[34]) + 1)
            if message[35] == "8" and 43 not in message:
                self.order_ids[message[11]] = message[37]
                self.bought += int(message.get(32, 0)) * (1 if message[54] == "1" else -1)

    def encode(self, text, header="", *, skew_s=0):
        kind, _, body = text.partition("|")
        now = timestamp(self.clock.time() + skew_s)
        head = f"{kind}|34={self.next_out}|49={self.name}|52={now}|56=LOCKSTEP{header}|"
        self.next_out += 1
        return to_wire(frame(self.version, f"{head}{body}{'|' * bool(body)}".replace("|", SOH)))

    def request(self):
        text, chance = self.requests.next(), self.chance
        former = re.search(r"\|41=(\w+)", text)
        if former and former[1] in self.order_ids and chance.random() < 0.3:
            text += f"|37={self.order_ids[former[1]]}"
        text += chance.choice(("", f"|60={timestamp(self.clock.time() - 1.5)}"))
        return self.encode(text, chance.choice(("", "", "|50=JOE", f"|369={self.next_in}")))

    def step(self):
        """The writes of one random step."""
        chance, roll = self.chance, self.chance.random()
        if roll < 0.6:
            return [self.request()]
        if roll < 0.68:
            return [b"".join(self.encode(self.requests.order()) for _ in range(5))]
        if roll < 0.72:
            data = self.request()
            cut = chance.randrange(1, len(data))
            return [data[:cut], data[cut:]]
        if roll < 0.9:
            return [self.encode(self.requests.next().replace(*chance.choice(CHANGES), 1))]
        return [chance.choice((self.session_message, self.garbled, self.repeated, self.gap))()]

    def session_message(self):
        resend = f"35=2|7={max(1, self.next_in - 5)}|16=0"
        mass_cancel = f"35=q|11={self.requests.new_id()}|530=1|55=XYZ"
        return self.encode(self.chance.choice(("35=0", "35=1|112=x", resend, mass_cancel)))

    def garbled(self):
        data = self.request()
        self.next_out -= 1
        return data.replace(b"11=", b"12=") + self.encode("35=0")

    def repeated(self):
        text = f"{ORDER}{self.name}1".replace("@", "ABC")
        return self.encode(text, self.chance.choice(("", "|97=Y")))

    def gap(self):
        first, second = (self.encode(self.requests.order()) for _ in range(2))
        return second + first


async def play(path, order_path, seed, steps, *, edition, start_s):
    """What the clients receive and the store keeps, and the shares of the native path."""
    chance, numbers, read = random.Random(seed), itertools.count(), []
    sessions = {name: settings for name, (_, settings) in SESSIONS.items()}
    config = {"fix": {"order_path": order_path, "sessions": sessions, "fsync": False}}
    config["fix"]["overlap_commit"] = seed % 2 == 1
    path.mkdir()
    async with AsyncExitStack() as stack:
        patch = stack.enter_context(pytest.MonkeyPatch.context())
        clock, data_received = Clock(start_s, patch), FixConnection.data_received
        ids = SimpleNamespace(uuid4=lambda: SimpleNamespace(hex=f"0{next(numbers)}"))
        patch.setattr(rejects, "uuid", ids)
        patch.setattr(commit_reports, "PERIOD_S", 3600)  # Its records would shift the ExecIDs.
        patch.setattr(
            FixConnection, "data_received", lambda *x: read.append(len(x[1])) or data_received(*x)
        )
        made, application = [], gateway.FixGateway.application
        patch.setattr(
            gateway.FixGateway, "application", lambda *x: made.append(x) or application(*x)
        )
        v = await stack.enter_async_context(venue(path, "fix", config=config, edition=edition))
        clients = []

        def is_quiet():
            journals = [session.journal for _, _, session, _ in made]
            return (
                sum(read) == sum(client.written for client in clients)
                and not any(journal.unanswered for journal in journals)
                and [x.next_out for x in journals] == [client.next_in for client in clients]
                and not any(session.backlog for _, _, session, _ in made)
                and not sum(client.bought for client in clients)
            )

        async def write(client, data):
            client.written += len(data)
            client.transport.write(data)
            await eventually(is_quiet, every=0.002)

        for name, settings in sessions.items():
            key, secret = await v.api_key(settings["member"])
            client = RawClient(name, clock, chance)
            host, port = v.endpoints["fix"].split(":")
            await asyncio.get_running_loop().create_connection(lambda x=client: x, host, port)
            stack.callback(client.transport.close)
            clients.append(client)
            logon = f"35=A|98=0|108=0|553={key}|554={secret}" + "|1137=9" * (name == "NEW")
            await write(client, client.encode(logon))
            await write(client, client.encode(client.requests.order()))
        for _ in range(steps):
            clock.now_ns += chance.choice((0, 400_000, 1_234_567, 250_000_001))
            client = chance.choice(clients)
            for data in client.step():
                await write(client, data)
        for client in clients:
            await write(client, client.encode("35=5"))
        await eventually(lambda: not made[0][0].acceptor.connections)
        found = [(client.received, stored(made[0][0].store, client.name)) for client in clients]
        shares = [
            count(v, name, "native") / (count(v, name, "native") + count(v, name, "python"))
            for name in ("requests", "reports")
        ]
        return found, shares


def stored(store, name):
    """A session's numbers, notes and log, without the client's port and its random key."""
    row = store.session(name)
    entries = [entry[1:] for entry in store.log(name)][::-1][2:]
    notes = store.read("SELECT * FROM fix_notes WHERE comp_id = ? ORDER BY topic, id", name)
    return row.next_in, row.next_out, row.unanswered, notes, entries


@pytest.mark.parametrize(
    ("seed", "steps", "edition"),
    [
        (1, 250, "0.5"),
        pytest.param(2, 600, "0.2", marks=pytest.mark.slow),
        pytest.param(3, 1500, "0.5", marks=pytest.mark.slow),
    ],
)
async def test_random_sessions_give_the_same_bytes_and_journal(tmp_path, seed, steps, edition):
    options = {"edition": edition, "start_s": int(time.time())}
    native, shares = await play(tmp_path / "native", "native", seed, steps, **options)
    python, no_shares = await play(tmp_path / "python", "python", seed, steps, **options)
    for (received, journal), (wanted, wanted_journal) in zip(native, python, strict=True):
        for message, wanted_message in zip(
            *(x.split(b"\x018=") for x in (received, wanted)), strict=True
        ):
            assert message.decode("latin-1") == wanted_message.decode("latin-1")
        assert journal == wanted_journal
    assert min(shares) > 0.55
    assert no_shares == [0, 0]
    everything = b"".join(received for received, _ in native).decode("latin-1")
    for field in ("150=0", "150=F", "150=1", "150=4", "150=5", "150=8", "35=9", "35=3", "43=Y"):
        assert f"{SOH}{field}{SOH}" in everything


@pytest.fixture
async def v(tmp_path):
    async with venue(tmp_path, "fix") as running:
        yield running


async def trader(v, version=FIX44):
    fix = await Trader(v.endpoints["fix"], await v.api_key("alice"), version=version).logon()
    await fix.ask(ORDER + "first", "150=0")
    return fix


@pytest.mark.parametrize("version", [FIX42, FIX44, FIXT11])
async def test_what_clients_usually_send_is_ordinary(v, version):
    fix = await trader(v, version)
    before = count(v, "requests", "python"), count(v, "reports", "python")
    terms = "1=alice|21=1|55=ABC|54=1|40=2|59=0|58=note"
    order_id = (await fix.ask(f"35=D|11=a|{terms}|38=10|44=100", "150=0"))[37]
    await fix.ask(f"35=G|11=b|41=a|37={order_id}|{terms}|38=9|44=100.5", "150=5|44=100.5")
    await v.client("bob").submit_order("ABC", "sell", 2, "100")
    await fix.expect("11=b|32=2|31=100.5|151=7")
    await fix.ask("35=F|11=c|41=b|55=ABC|54=1|38=9", "150=4|41=b")
    assert (count(v, "requests", "python"), count(v, "reports", "python")) == before


async def test_templates_follow_the_reference_data(v):
    fix = await trader(v)
    await fix.ask(f"{ORDER}a|48=ABC|22=8", "150=0")
    listed = next(row for row in await v.admin.list_instruments() if row.symbol == "ABC")
    listed.isin = "US0378331005"
    await v.admin.update_instrument(listed, ["isin"])
    await v.context("fix").sync()
    await fix.ask(f"{ORDER}b|48=ABC|22=8", "150=0")
    await fix.ask(f"{ORDER}c|48=US0378331005|22=4".replace("55=@", "55=[N/A]"), "48=US0378331005")
    listed.isin = "US5949181045"
    await v.admin.update_instrument(listed, ["isin"])
    await v.context("fix").sync()
    await fix.ask(f"{ORDER}d|48=US0378331005|22=4".replace("55=@", "55=[N/A]"), "150=8")
    await fix.ask(f"{ORDER}e|48=ABC|22=8".replace("55=@", "55=[N/A]"), "48=US5949181045")


async def test_templates_are_bounded(v, calls, monkeypatch):
    monkeypatch.setattr(shared, "TEMPLATES_MAX", 6)
    applications = calls(gateway.FixGateway, "application")
    fix = await trader(v)
    native, before = applications[0][-1].fast_path, count(v, "requests", "native")
    for number in range(20):
        await fix.ask(f"{ORDER}{number}|526=s{number}", f"150=0|526=s{number}")
        assert len(native.request_templates) + len(native.report_templates) <= 6
    assert count(v, "requests", "native") == before + 20


async def test_a_session_of_ever_new_shapes_evicts_only_its_own_templates(v, calls, monkeypatch):
    monkeypatch.setattr(shared, "TEMPLATES_MAX", 12)
    steady = await trader(v)
    await steady.ask(ORDER + "a", "150=0")
    varying = await Trader(v.endpoints["fix"], await v.api_key("bob"), "BOB").logon()
    for number in range(20):
        await varying.ask(f"{ORDER}{number}|526=s{number}", "150=0")
    learned = [calls(NativeSession, name) for name in ("learn_request", "learn_report")]
    before = count(v, "requests", "native"), count(v, "reports", "native")
    await steady.ask(ORDER + "b", "150=0")
    assert learned == [[], []]
    assert (count(v, "requests", "native") - 1, count(v, "reports", "native") - 1) == before


@pytest.mark.parametrize("reports_written", [0, 1, 2])
async def test_a_failure_in_the_report_step_ends_only_its_feed(v, calls, reports_written):
    fix = await trader(v)
    other = await Trader(v.endpoints["fix"], await v.api_key("bob"), "BOB").logon()
    await other.ask(ORDER.replace("54=1", "54=2").replace("38=10", "38=15") + "ask", "150=0")
    await fix.expect("150=F|11=first")
    await other.expect("150=F|151=5")
    ended_links = calls(OrderChannel, "end")
    gateways = calls(gateway.FixGateway, "application")
    await fix.logout()
    await fix.logon()
    await fix.ask(ORDER.replace("54=1", "54=1|59=3").replace("38=10", "38=1") + "a", "150=0")
    await fix.expect("150=F|11=a")
    await other.expect("150=F|151=4")
    session = gateways[0][2]
    clock = session._clock  # noqa: SLF001
    first_seq = session.journal.next_out

    def failing_clock():  # The step reads it for each report, after it has answered the request.
        is_entered = "b" in gateways[0][3].fast_path.live or reports_written
        if is_entered and session.journal.next_out == first_seq + reports_written:
            session._clock = clock  # noqa: SLF001
            raise MemoryError
        return clock()

    session._clock = failing_clock  # noqa: SLF001
    fix.send(ORDER.replace("54=1", "54=1|59=3") + "b")
    await fix.ended()
    await other.expect("150=F|151=0")
    await fix.logon()
    for answer in ("150=0|11=b", "150=F|11=b|32=4", "150=4|11=b"):
        await fix.expect(answer)
    await fix.expect_nothing_more()
    await other.expect_nothing_more()
    assert not ended_links


async def test_reports_resume_after_those_that_the_native_path_has_sent(v, calls):
    fix = await trader(v)
    for number in range(5):
        await fix.ask(f"{ORDER}{number}", "150=0")
    read = calls(report_pages, "ReportStretch")
    await v.restart_node()
    await fix.ask(ORDER + "next", "150=0|11=next")
    assert {row.cl_ord_id for rows, *_ in read for row in rows} <= {"next"}


async def test_without_the_module_python_serves_unless_the_setting_forbids_it(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(shared, "NATIVE", None)
    async with venue(tmp_path, "fix") as v:
        await trader(v)
        assert (count(v, "requests", "native"), count(v, "requests", "python")) == (0, 1)
        ctx = SimpleNamespace(config=SimpleNamespace(order_path="native"))
        with pytest.raises(OperatorFault, match="make setup"):
            shared.NativePath(ctx)
