"""`exchange certify ouch` with a correct client, and with one that makes usual mistakes."""

from __future__ import annotations

import asyncio
import json
import sys
from contextlib import suppress
from itertools import count

import pytest
from click.testing import CliRunner

from cli.certify.run import certify
from cli.exchange import main
from tests.ouch_rig import OuchClient, cancel, enter, frame, replace
from tests.waiting import eventually


class Member:
    """Follows the steps. Its `mistakes` are named after the cases that must notice them."""

    def __init__(self, *mistakes):
        self.mistakes, self.tokens = mistakes, map(str, count())
        self.results, self.reasons, self.reading, self.token = {}, {}, None, ""

    async def follow(self, next_line):
        self.venue = await next_line()
        try:
            while (line := await next_line())["event"] != "summary":
                if line["event"] == "step":
                    price = round(float(line.get("price", 0)) * 10_000)
                    await getattr(self, line["action"])(line, price)
                else:
                    self.results[line["case"]] = line["result"]
                    self.reasons[line["case"]] = line["reason"]
        finally:
            if self.reading:
                self.reading.cancel()
                self.link.close()
        return line

    async def login(self, *_, **position):
        venue = self.venue
        self.link = await OuchClient.connect(
            venue["endpoint"], venue["username"], venue["password"], **position
        )
        self.reading = asyncio.create_task(self.read())

    async def read(self):
        with suppress(OSError, EOFError):
            while report := await self.link.next():
                if getattr(report, "token", None) != self.token:
                    continue
                if report.kind == "E":
                    self.fills[report.match] = report.shares
                elif report.kind == "B" and "bust" not in self.mistakes:
                    del self.fills[report.match]
                self.has_ended = report.kind == "C"

    async def reconnect(self, *_):
        await self.reading
        sequence = self.link.sequence + len(self.link.received)
        await self.login(
            session=self.link.session, sequence=sequence * ("reconnect" not in self.mistakes)
        )

    async def wait(self, *_):
        self.link.send(frame(b"", b"R"))

    async def buy(self, step, price):
        self.token, self.fills, self.has_ended = next(self.tokens), {}, False
        self.link.send(enter(self.token, "B", step["qty"], price, stock=step["symbol"]))

    async def cancel(self, *_):
        self.link.send(cancel(self.token))

    async def replace(self, step, price):
        await eventually(lambda: self.fills)
        total = step["qty"] + sum(self.fills.values()) * ("replace" not in self.mistakes)
        former, self.token = self.token, next(self.tokens)
        self.link.send(replace(former, self.token, total, price))

    async def sell_bought(self, _, price):
        await eventually(lambda: self.has_ended)
        self.link.send(enter(next(self.tokens), "S", sum(self.fills.values()), price))

    async def logout(self, *_):
        self.link.send(frame(b"", b"O"))


async def examine(member, **options):
    lines = asyncio.Queue()
    return await asyncio.gather(
        certify("ouch", lines.put_nowait, **options), member.follow(lines.get)
    )


@pytest.mark.slow
async def test_a_correct_client_is_certified():
    process = await asyncio.create_subprocess_exec(
        *(sys.executable, "-m", "cli.exchange", "certify", "OUCH", "--json"),
        stdout=asyncio.subprocess.PIPE,
    )

    async def next_line():
        return json.loads(await process.stdout.readline())

    try:
        summary = await (member := Member()).follow(next_line)
        assert summary["certified"], str(member.reasons)
        assert (summary["passed"], await process.wait()) == (8, 0)
    finally:
        with suppress(ProcessLookupError):
            process.kill()


async def test_each_mistake_fails_its_own_case():
    member = Member("replace", "bust", "reconnect")
    passed, summary = await examine(member)
    reasons = str(member.reasons)
    failed = tuple(case for case, result in member.results.items() if result != "passed")
    assert (failed, passed, summary["certified"]) == (member.mistakes, False, False), reasons
    assert "expected an open order to buy 50 ABC at 98.5" in member.reasons["replace"]
    assert "asks for sequence number '0'" in member.reasons["reconnect"]


async def test_a_wrong_password_fails_the_login_and_skips_the_rest():
    class Forgetful(Member):
        async def login(self, *_):
            await OuchClient.connect(self.venue["endpoint"], self.venue["username"], "wrong")

    passed, summary = await examine(member := Forgetful(), only={"order"})
    assert (passed, summary["failed"], summary["skipped"]) == (False, 1, 7)
    assert "wrong username or password" in member.reasons["login"]


async def test_a_connection_that_sends_nothing_is_ignored():
    class Probing(Member):
        async def login(self, *_, **position):
            _, probe = await asyncio.open_connection(*self.venue["endpoint"].split(":"))
            probe.close()
            await super().login(**position)

    passed, _ = await examine(member := Probing(), only={"reconnect"})
    assert passed, str(member.reasons)


@pytest.mark.parametrize(
    ("sent", "reason"), [(b"8=FIX.4.4", "this is FIX"), (b"\0\x09L", "within its first packet")]
)
async def test_a_bad_first_packet_fails_the_login(sent, reason):
    class Garbled(Member):
        async def login(self, *_):
            _, writer = await asyncio.open_connection(*self.venue["endpoint"].split(":"))
            writer.write(sent)
            writer.close()

    await examine(member := Garbled())
    assert reason in member.reasons["login"]


def test_an_unknown_case_is_refused():
    result = CliRunner().invoke(main, ["certify", "ouch", "--case", "gap"])
    assert (result.exit_code, "choose from login, heartbeat" in result.stderr) == (2, True)
