"""Run trading programs against a four-node cluster whose primary is killed, frozen and cut off.

    python -m tests.conformance.client_faults --faults 20 "node examples/javascript/trade.mjs"

The cluster has TLS, API keys and the newest edition. Each program gets a member and a symbol of
its own, and another member sells into its bids. It is started as `PROGRAM SYMBOL 0`, with the
variables ENDPOINTS (all four nodes), CA_FILE and API_KEY. Until SIGTERM it must place bids below
the reference price, several a second, and cancel older ones. It prints and flushes these lines:

    answer CL_ORD_ID EXEC_TYPE [TEXT]               the first report of each command's answer
    report EXEC_ID EXEC_TYPE CL_ORD_ID LEAVES_QTY   each report of its stream without poss_dup
    ask PRICE QTY, bid PRICE QTY                    each level of its book, after SIGTERM

Numbers are in the API's units, and EXEC_TYPE is a name such as EXEC_TYPE_NEW. After SIGTERM it
finishes its command, lets both streams reach that command's exec_id, prints the book and exits
with 0. The lines are then compared with the venue's own reports and book.
"""

from __future__ import annotations

import argparse
import asyncio
import itertools
import os
import shlex
import tempfile
import time
from collections import Counter
from contextlib import AsyncExitStack, aclosing, asynccontextmanager
from pathlib import Path
from typing import NamedTuple

from chaos.rig.access import ClientAccess, draw_tokens
from chaos.rig.cluster import Cluster
from chaos.rig.site import loopback
from cli.local.demo.starter_market import equity
from exchange.api.v1.common_pb2 import ExecType
from exchange.client import Tls
from exchange.model.venue.editions import NEWEST_EDITION
from tests.waiting import TIMEOUT_S, eventually

FAULTS = ("kill", "freeze", "partition")
SELLER = "seller"
RETRIED_ID = "retried"
REFERENCE_PRICE = 100 * 10**9
SELL_PAUSE_S = 0.2
PROGRESS = 4
"""So many more answers show that a program trades: the first may have been on its way."""


class Outcome(NamedTuple):
    """The words of each line that a program printed, and of those that it should have."""

    printed: list[list[str]]
    reports: list[list[str]]
    book: list[list[str]]


class Program:
    """A running client, and the lines that it has printed."""

    def __init__(self, member, symbol, process, log):
        self.member = member
        self.symbol = symbol
        self.process = process
        self.log = log
        self.lines = []
        self.times = {"answer": [], "report": []}
        self._reading = asyncio.create_task(self._read())

    async def _read(self):
        async for line in self.process.stdout:
            if words := line.decode().split():
                self.lines.append(words)
                self.times.setdefault(words[0], []).append(time.monotonic())

    def last_errors(self):
        return f"{self.member}: {self.log.read_text()[-3000:]}"

    async def wait_trading(self):
        """Return once it has had more answers, and the stream has brought a new order's report."""
        answers = len(self.times["answer"])

        def trades():
            assert self.process.returncode is None, self.last_errors()
            later = of_kind(self.lines, "answer")[answers + PROGRESS - 1 :]
            reported = {words[3] for words in of_kind(self.lines, "report")}
            return any(words[1] in reported for words in later)

        await eventually(trades, self.last_errors, every=0.05)

    def longest_gap(self, kind, since):
        """The longest time without a line of this kind."""
        times = [since, *(one for one in self.times[kind] if one > since)]
        return max(later - earlier for earlier, later in itertools.pairwise(times))

    async def stop(self):
        self.process.terminate()
        async with asyncio.timeout(TIMEOUT_S):
            await self._reading
            assert await self.process.wait() == 0, self.last_errors()

    async def kill(self):
        if self.process.returncode is None:
            self.process.kill()
        await self.process.wait()
        await self._reading


def of_kind(lines, *kinds):
    return [words for words in lines if words[0] in kinds]


def differences(outcome):
    """What a program lost, doubled or got wrong; empty if nothing."""
    answered = Counter(
        words[1] for words in of_kind(outcome.printed, "answer") if words[2] != "EXEC_TYPE_REJECTED"
    )
    commands = {"EXEC_TYPE_NEW", "EXEC_TYPE_CANCELED", "EXEC_TYPE_CANCEL_REJECTED"}
    logged = Counter(words[3] for words in outcome.reports if words[2] in commands)
    del logged[RETRIED_ID]
    reports = of_kind(outcome.printed, "report")
    seen = Counter(map(" ".join, reports))
    sent = Counter(map(" ".join, outcome.reports))
    book = of_kind(outcome.printed, "ask", "bid")
    found = {
        "lost commands": list(answered - logged),
        "doubled commands": [name for name in logged if logged[name] > 1 or name not in answered],
        "lost reports": list(sent - seen),
        "doubled reports": list(seen - sent),
        "reports out of order": seen == sent and reports != outcome.reports,
        "wrong book": sorted(book) != sorted(outcome.book) and f"{book}, not {outcome.book}",
    }
    return {name: what for name, what in found.items() if what}


def secure_cluster(directory, members):
    """A cluster on loopback with TLS and tokens, whose links can be cut."""
    site = loopback(directory, relayed=True)
    tokens, text = draw_tokens([SELLER, *members])
    token_file = directory / "tokens.toml"
    token_file.write_text(text)

    def tables_of(node):
        identity = site.identities / node.name
        return {
            "tls": {"certificate_file": f"{identity}.pem", "key_file": f"{identity}.key"},
            "auth": {"mode": "token", "token_file": str(token_file)},
        }

    access = ClientAccess(Tls((site.identities / "ca.pem").read_bytes()), tokens)
    cluster = Cluster(directory, site=site._replace(access=access, tables_of=tables_of))
    for process in cluster.processes.values():
        process.keys["edition"] = NEWEST_EDITION
    return cluster


async def start_program(cluster, operator, member, command):
    symbol = member.upper()
    await operator.create_instrument(equity(symbol, "100"))
    await operator.open_session(symbol)
    await operator.create_member(member)
    await operator.adjust_cash(member, member, "USD", "1000000", reason="deposit")
    await operator.adjust_position(SELLER, SELLER, symbol, 10**6, price=100, reason="deposit")
    key = await operator.create_api_key(member=member)
    await cluster.wait_whole()
    variables = {
        "ENDPOINTS": ",".join(process.endpoint for process in cluster.processes.values()),
        "CA_FILE": str(cluster.directory / "pki/ca.pem"),
        "API_KEY": f"{key.key}:{key.secret}",
    }
    log = cluster.directory / f"{member}.log"
    with log.open("w") as errors:
        process = await asyncio.create_subprocess_exec(
            *command,
            symbol,
            "0",
            env=os.environ | variables,
            stdout=asyncio.subprocess.PIPE,
            stderr=errors,
        )
    return Program(member, symbol, process, log)


async def sell(seller, programs, stop):
    """Fill bids, which only the stream reports, and now and then change the asks."""
    for turn in itertools.count():
        for program in programs:
            await seller.submit_order(
                program.symbol, "sell", 1, REFERENCE_PRICE * 99 // 100, tif="ioc"
            )
            if turn % 5 == 0:
                await seller.submit_order(
                    program.symbol, "sell", 1, REFERENCE_PRICE + turn % 3 * 10**7
                )
        if stop.is_set():
            return
        await asyncio.sleep(SELL_PAUSE_S)


async def retry_a_cancel(cluster, program):
    """Put a report with poss_dup on the program's stream, as a fault does only by chance."""
    async with cluster.access.member(cluster.endpoints, program.member, TIMEOUT_S) as member:
        for _ in range(2):
            await member.cancel_order("no-such-order", cl_ord_id=RETRIED_ID)


@asynccontextmanager
async def fault_on(cluster, name, fault):
    process = cluster.processes[name]
    begin, end = {
        "kill": (process.kill, process.start),
        "freeze": (process.pause, process.resume),
        "partition": (lambda: cluster.network.isolate(name), cluster.network.heal),
    }[fault]
    begin()
    yield
    end()


async def inject(cluster, programs, fault):
    """The fault lasts until every program trades again. Prints the longest gaps."""
    before = await cluster.wait_whole()
    start = time.monotonic()
    async with fault_on(cluster, before.primary, fault):
        await cluster.wait_primary(above=before.epoch)
        await asyncio.gather(*(program.wait_trading() for program in programs))
    await cluster.wait_whole()
    gaps = [
        f"{one.member} {one.longest_gap('answer', start):.2f} s without an answer,"
        f" {one.longest_gap('report', start):.2f} s without a report"
        for one in programs
    ]
    print(f"{fault:9} {before.primary}: {'; '.join(gaps)}", flush=True)


async def outcome_of(operator, program):
    """Read the venue's side from the primary, with the Python client."""
    book = await operator.order_book(program.symbol)
    reports = []
    async with aclosing(operator.execution_pages(1, member=program.member)) as pages:
        async for page in pages:
            reports += page.reports
            if page.seq >= book.seq:
                break
    rows = [
        ("report", one.exec_id, ExecType.Name(one.exec_type), one.cl_ord_id, one.leaves_qty)
        for one in reports
        if not one.poss_dup
    ]
    levels = [("ask", one.price, one.qty) for one in book.asks]
    levels += [("bid", one.price, one.qty) for one in book.bids]
    return Outcome(
        program.lines,
        [list(map(str, row)) for row in rows],
        [list(map(str, level)) for level in levels],
    )


async def run(directory, commands, fault_count):
    """Run the programs at the same time, through so many faults. Returns their outcomes."""
    members = {f"client{number}": command for number, command in enumerate(commands, 1)}
    async with AsyncExitStack() as stack:
        cluster = stack.enter_context(secure_cluster(directory, members))
        stack.push_async_callback(cluster.close)
        cluster.start()
        await cluster.wait_whole()
        operator = await stack.enter_async_context(cluster.operator(TIMEOUT_S))
        await operator.create_member(SELLER)
        programs = []
        for member, command in members.items():
            programs.append(await start_program(cluster, operator, member, command))
            stack.push_async_callback(programs[-1].kill)
            print(f"{member} is {shlex.join(map(str, command))}")
        seller = cluster.access.member(cluster.endpoints, SELLER, TIMEOUT_S)
        await stack.enter_async_context(seller)
        await asyncio.gather(*(program.wait_trading() for program in programs))
        await asyncio.gather(*(retry_a_cancel(cluster, program) for program in programs))
        stop = asyncio.Event()
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(sell(seller, programs, stop))
            for fault in itertools.islice(itertools.cycle(FAULTS), fault_count):
                await inject(cluster, programs, fault)
            stop.set()
        for program in programs:
            await program.wait_trading()  # its last command must come after the last sale
            await program.stop()
        return [await outcome_of(operator, program) for program in programs]


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("programs", nargs="+", type=shlex.split, help="a command line each")
    parser.add_argument("--faults", type=int, default=20)
    parser.add_argument("--data", type=Path, help="a new folder in which to keep data and logs")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch:
        directory = (options.data or Path(scratch, "cluster")).resolve()
        outcomes = asyncio.run(run(directory, options.programs, options.faults))
    for number, outcome in enumerate(outcomes, 1):
        verdict = differences(outcome) or "nothing lost or doubled, and the book is equal"
        print(f"client{number}: {len(outcome.reports)} reports; {verdict}")
    return any(map(differences, outcomes))


if __name__ == "__main__":
    raise SystemExit(main())
