"""Debian's QuickFIX, as examples/quickfix configures it, and jspurefix; both validate messages."""

from __future__ import annotations

import asyncio
import re
import shutil
import subprocess
import time
from collections import Counter
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial
from pathlib import Path

import pytest

from chaos.rig.cluster import Cluster
from cli.local.demo.starter_market import set_up
from cli.local.ports import free_port
from exchange.api.v1.fix_service_pb2 import ResetFixSessionRequest
from exchange.client import AsyncClient
from exchange.protocols.fix.codec import FIX42, FIX44, FIXT11, frame, parse, timestamp
from tests.conformance.judges import JUDGES, missing, program, public_data
from tests.conformance.postgres import postgres
from tests.exchange.services.fix.dialogues import (
    BUY,
    DIALOGUES,
    fix42_executions,
    instrument_block,
    list_options,
    market_data,
    parent_orders,
    play,
    statistics_and_orders,
)
from tests.exchange.services.fix.perpetual_dialogue import perpetuals
from tests.exchange.services.fix.rig import Counterparty, Trader, gateway_process
from tests.service_rig import venue
from tests.waiting import eventually

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(300)]

EXAMPLE = Path(__file__).parents[2] / "examples/quickfix"
BEGUN = time.time()


@pytest.fixture(scope="module")
def client(tmp_path_factory):
    if not Path("/usr/include/quickfix").exists():
        missing("libquickfix-dev is not installed")
    built = tmp_path_factory.mktemp("quickfix") / "client"
    flags = ["-std=c++14", "-w", "-lquickfix", "-lpthread"]
    subprocess.run([program("g++"), EXAMPLE / "client.cpp", "-o", built, *flags], check=True)
    return built


class Engine(Counterparty):
    def __init__(self, process, name, version):
        super().__init__(name, version)
        self.process, self.logons, self.logouts, self.rejects = process, 0, 0, []

    def write(self, text):
        self.process.stdin.write(f"{self.name} {text}\n".encode())

    def take(self, kind, text=""):
        self.logons += kind == "logon"
        self.logouts += kind == "logout"
        if text:
            message = parse(text.replace("|", "\x01"))
            if message[35] == "3":
                self.rejects.append(text)
            if kind == "in" and message[35] not in {*"01245A"}:
                self.inbox.put_nowait(message)


@asynccontextmanager
async def engine(command, path, key, versions, *, logs_on=True):
    """The sessions of a client program. A Reject in either direction fails the test."""
    env = {"FIX_KEY": key[0], "FIX_SECRET": key[1], "NODE_PATH": JUDGES / "node_modules"}
    process = await asyncio.create_subprocess_exec(
        *command, cwd=path, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE
    )
    sessions = {name: Engine(process, name, version) for name, version in versions.items()}

    async def read():
        async for line in process.stdout:
            name, *rest = line.decode().strip().split(" ", 2)
            sessions[name].take(*rest)

    reading = asyncio.create_task(read())
    try:
        if logs_on:
            await eventually(lambda: reading.done() or all(x.logons for x in sessions.values()))
            assert not reading.done()
        yield list(sessions.values())
    finally:
        if process.returncode is None:
            process.kill()
        await reading
        await process.wait()
        assert not [text for fix in sessions.values() for text in fix.rejects]


def quickfix(client, path, port, key, *, count=3, **options):
    """The example's first sessions: FIX 4.4, 5.0 SP2 and 4.2."""
    config = (EXAMPLE / "client.cfg").read_text().replace("9878", str(port))
    config += "".join((EXAMPLE / "client42.cfg").read_text().partition("[SESSION]")[1:])
    config = "[SESSION]".join(config.split("[SESSION]")[: count + 1])
    # The example's sequences reset at midnight; keep that moment away from the test.
    start, end = (time.strftime("%H:%M:%S", time.gmtime(BEGUN + s)) for s in (-3600, 3 * 3600))
    (path / "client.cfg").write_text(config.replace("00:00:00", start, 1).replace("00:00:00", end))
    if not (path / "spec").exists():
        (path / "spec").symlink_to(public_data("fix"))
    versions = dict([("CLIENT44", FIX44), ("CLIENT50", FIXT11), ("CLIENT42", FIX42)][:count])
    return engine([client, "client.cfg"], path, key, versions, **options)


def jspurefix(path, port, key):
    """A FIX 4.4 session that starts with a reset, as on a new day."""
    if not (JUDGES / "node_modules/jspurefix").exists():
        missing("jspurefix is not installed: run make conformance")
    command = [program("node"), Path(__file__).with_name("jspurefix_client.js"), str(port)]
    return engine(command, path, key, {"NODE44": FIX44})


def next_day(path):
    """Date QuickFIX's store to yesterday, so that it does what it does after midnight."""
    for created in path.glob("store/*.session"):
        created.write_text(timestamp(time.time() - 86_400)[:17])


@pytest.mark.covers("libquickfix-dev")
async def test_every_dialogue_in_each_version(client, tmp_path):
    async with venue(tmp_path, "fix", "algos", "orders", "marketdata") as v:
        port = v.endpoints["fix"].split(":")[1]
        async with quickfix(client, tmp_path, port, await v.api_key("alice")) as (*later, oldest):
            for fix in later:
                for dialogue in (*DIALOGUES, parent_orders, statistics_and_orders):
                    await play(dialogue, fix, v)
            for dialogue in (fix42_executions, instrument_block, statistics_and_orders):
                await play(dialogue, oldest, v)
            await play(market_data, oldest, v)


@pytest.mark.parametrize("number", [0, 1])
async def test_perpetuals_pass_the_unchanged_dictionaries(client, tmp_path, number):
    async with venue(tmp_path, "fix", "orders") as v:
        port = v.endpoints["fix"].split(":")[1]
        async with quickfix(client, tmp_path, port, await v.api_key("alice")) as sessions:
            await perpetuals(fix := sessions.pop(number), v)
            for other in sessions:
                await other.expect("39=0|58=LIQUIDATION")
                await other.expect("39=2|58=LIQUIDATION")
                await other.ask(f"35=c|320=d|321=1|55={fix.symbol}", "35=d|167=FUT")
                request = f"35=V|262=m|263=0|264=0|267=1|269=6|146=1|55={fix.symbol}"
                await other.ask(request, "35=W|270=70")


async def test_refused_logons_and_one_sided_resets_lose_and_repeat_nothing(client, tmp_path):
    async with venue(tmp_path, "fix") as v:
        key, bob = await v.api_key("alice"), v.client("bob")
        start = partial(quickfix, client, tmp_path, v.endpoints["fix"].split(":")[1], count=1)
        async with start(key) as (fix,):
            await fix.ask(f"35=D|11=a|{BUY}|38=5|44=99", "150=0")
            for _ in range(5):
                await bob.submit_order("ABC", "sell", 1, "99")
            fills = [(await fix.expect("150=F"))[17] for _ in range(5)]
        (numbers,) = tmp_path.glob("store/*.seqnums")
        numbers.write_text(f"{numbers.read_text()[:13]}{3:010}")  # as if no fill had been read
        async with start((key[0], "outdated"), logs_on=False) as (fix,):
            await eventually(lambda: fix.logouts >= 2)
        async with start(key) as (fix,):
            assert [(await fix.expect("150=F|43=Y"))[17] for _ in range(5)] == fills

        (body,) = tmp_path.glob("store/*.body")
        (order,) = re.findall(r"8=FIX.4.4\x019=\d+\x01(35=D.*?\x01)10=", body.read_text())
        aged = re.sub(r"\x0152=\d{8}", "\x0152=20200101", order)
        body.write_text(body.read_text().replace(frame(FIX44, order), frame(FIX44, aged)))
        await bob.submit_order("ABC", "sell", 5, "99")
        numbers.write_text(f"{numbers.read_text()[:13]}{2:010}")
        await v.admin.call(ResetFixSessionRequest(comp_id="CLIENT44", next_in=1, next_out=2))
        async with start(key) as (fix,):
            await fix.expect("11=a|150=I|39=2|14=5")
            await fix.expect_nothing_more()
        assert [level.qty for level in (await bob.order_book("ABC")).asks] == [5]

        next_day(tmp_path)
        async with start((key[0], "outdated"), logs_on=False) as (fix,):
            await eventually(lambda: fix.logouts >= 3)
            fix.process.stdin.close()  # a kill could come between a Logout and its handling
            await fix.process.wait()
        async with start(key) as (fix,):
            await fix.ask(f"35=D|11=b|{BUY}|38=1|44=90", "150=0|34=2")
            assert not fix.logouts


async def test_a_new_disk_repeats_reports_in_each_version(client, tmp_path):
    async with venue(tmp_path, "fix") as v:
        key = await v.api_key("alice")
        async with quickfix(client, tmp_path, v.endpoints["fix"].split(":")[1], key) as sessions:
            for fix in sessions:
                await fix.ask(f"35=D|11=a|{BUY}|38=5|44=99", "150=0")
        await v.host.stop()
        await v.client("bob").submit_order("ABC", "sell", 15, "99")
        v.host = await v.start_services("fix", config={"data_dir": "new-disk"})
        next_day(tmp_path)
        async with quickfix(client, tmp_path, v.endpoints["fix"].split(":")[1], key) as sessions:
            for number, fix in enumerate(sessions, 1):
                await fix.expect("35=B|148=Reports may be repeated")
                await fix.expect(f"97=Y|37={number}|39=0")
                await fix.expect(f"97=Y|37={number}|39=2")


async def trade_through(failure, sessions, bob, count=300):
    """Stream orders across a failure; each must be acknowledged once and filled once."""
    names = [f"{failure.__name__}{number}" for number in range(count)]

    async def stream():
        for name in names:
            for fix in sessions:
                fix.send(f"35=D|11={fix.name}-{name}|{BUY}|38=1|44=100")
            await asyncio.sleep(0.002)

    async def fill():
        await bob.submit_order("ABC", "sell", count * len(sessions), "100")

    streaming = asyncio.create_task(stream())
    await eventually(lambda: all(fix.inbox.qsize() > 10 for fix in sessions))
    await failure(fill)
    await streaming
    for fix in sessions:
        reports = [await fix.expect("35=8|103=") for _ in range(2 * count)]
        seen = Counter((report[11], report[150]) for report in reports)
        assert seen == {(f"{fix.name}-{name}", kind): 1 for name in names for kind in "0F"}
        await fix.expect_nothing_more()
    book = await bob.order_book("ABC")
    assert not [*book.bids, *book.asks]


class Portfolio:
    """Each session buys a share, an option by its series, and a coin from bob."""

    def __init__(self, bob, option):
        self.bob = bob
        self.orders = [
            ("XYZ", "55=XYZ|167=CS", "2", "25"),
            (option, "55=XYZ|167=OPT|200=21000319|201=1|202=95", "1", "4.5"),
            ("BTC-USD", "55=BTC-USD|167=FOR", "0.25", "60000"),
        ]

    async def bid(self, sessions, name, time_in_force):
        for fix in sessions:
            for number, (_, block, qty, price) in enumerate(self.orders):
                terms = f"54=1|40=2|38={qty}|44={price}|59={time_in_force}"
                await fix.ask(f"35=D|11={name}{number}|21=1|{block}|{terms}", f"39=0|{terms}")

    async def fill(self, sessions, name):
        for number, (symbol, block, qty, price) in enumerate(self.orders):
            for _ in sessions:
                await self.bob.submit_order(symbol, "sell", qty, price)
            for fix in sessions:
                named = block.split("|")[0]
                await fix.expect(f"11={name}{number}|39=2|{named}|32={qty}|31={price}")


@pytest.mark.covers("jspurefix")
async def test_failover_day_change_gateway_crash_and_move(client, tmp_path):
    async with AsyncExitStack() as stack:
        enter, port = stack.enter_async_context, free_port()
        cluster = stack.enter_context(Cluster(tmp_path / "cluster"))
        stack.push_async_callback(cluster.close)
        cluster.start()
        await cluster.wait_whole(120)
        admin = await enter(cluster.operator(60))
        bob = await enter(AsyncClient(cluster.endpoints, member="bob", timeout=60))
        await set_up(admin)
        key = await admin.create_api_key(member="alice")
        gateways = [await enter(gateway_process(tmp_path / "one", cluster.endpoints, port))]
        portfolio = Portfolio(bob, await list_options(admin, "XYZ"))
        three = await enter(quickfix(client, tmp_path, port, (key.key, key.secret)))
        a_day = partial(jspurefix, tmp_path, port, (key.key, key.secret))

        async def failover(fill):
            cluster.processes[primary].kill()
            await fill()

        async def crash(fill, folder="one"):
            gateways[-1].kill()
            gateways[-1].wait()
            await fill()
            if folder != "one":
                shutil.copytree(tmp_path / "one/fix", tmp_path / folder / "fix")
            gateways.append(
                await enter(gateway_process(tmp_path / folder, cluster.endpoints, port))
            )

        async def move(fill):
            await crash(fill, "two")

        primary = (await cluster.wait_whole(120)).primary
        async with a_day() as more:
            sessions = [*three, *more]
            await portfolio.bid(sessions, "before", 0)
            await trade_through(failover, sessions[:2], bob)
            await portfolio.fill(sessions, "before")
            await portfolio.bid(sessions, "day", 0)
            await portfolio.bid(sessions, "kept", 1)
            await admin.close_session()
            for fix in sessions:
                expired = {(await fix.expect("150=C|39=C"))[11] for _ in range(3)}
                assert expired == {"day0", "day1", "day2"}
            assert [(fix.logons, fix.logouts) for fix in sessions] == [(1, 0)] * 4
        await admin.open_session()
        async with a_day() as more:
            sessions = [*three, *more]
            await portfolio.fill(sessions, "kept")
            await portfolio.bid(sessions, "next", 0)
            await portfolio.fill(sessions, "next")
        for logons, failure in enumerate((crash, move), 2):
            await trade_through(failure, three[:2], bob)
            assert [fix.logons for fix in three[:2]] == [logons, logons]


async def test_a_second_gateway_takes_over_from_postgresql(tmp_path):
    async with AsyncExitStack() as stack:
        url, port = stack.enter_context(postgres()), free_port()
        v = await stack.enter_async_context(
            venue(tmp_path, "fix", config={"fix": {"database": url}})
        )
        first = await stack.enter_async_context(
            gateway_process(
                tmp_path / "one", v.endpoint, port, f"fix.database={url}", "companions=false"
            )
        )
        fix = await Trader(f"127.0.0.1:{port}", await v.api_key("alice")).logon()

        async def move(fill):
            first.kill()
            await fix.ended()
            await fill()
            fix.address = v.endpoints["fix"]
            await fix.logon()

        await trade_through(move, [fix], v.client("bob"))
