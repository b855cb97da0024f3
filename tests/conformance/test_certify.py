"""`exchange certify fix`, with Debian's QuickFIX as the member's engine."""

from __future__ import annotations

import asyncio
import subprocess
import time
from itertools import count

import pytest

from cli.certify.proxy import CertificationProxy
from cli.certify.run import certify
from tests.conformance.judges import public_data
from tests.conformance.test_fix_quickfix import client  # noqa: F401 - a fixture
from tests.waiting import eventually

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(300)]

CONFIG = """\
[SESSION]
ConnectionType=initiator
BeginString=FIX.4.4
SenderCompID=MEMBER
TargetCompID={target_comp_id}
SocketConnectHost=127.0.0.1
SocketConnectPort={port}
HeartBtInt=5
StartTime={start}
EndTime={end}
FileStorePath=store
DataDictionary={spec}/FIX44.xml
ResetOnDisconnect={resets}
ResetOnLogon={resets}
[DEFAULT]
ReconnectInterval=1
"""


class Member:
    """Types the steps into the example client. QuickFIX does all of the session layer."""

    def __init__(self, process):
        self.process, self.ids, self.reports = process, map(str, count()), {}
        self.logged_on = asyncio.Event()

    async def read(self):
        async for line in self.process.stdout:
            if line == b"MEMBER logon\n":
                self.logged_on.set()
            tags = dict(field.partition("=")[::2] for field in line.decode().split("|"))
            if tags.get("35") == "8":
                self.reports[tags["11"]] = tags

    def send(self, text):
        self.process.stdin.write(f"MEMBER {text}\n".encode())

    async def bought(self, *states):
        await eventually(lambda: self.reports.get(self.id, {}).get("39") in states)
        return int(self.reports[self.id]["14"])

    async def take(self, action, symbol="ABC", qty=0, price="", **_):
        new, terms = next(self.ids), f"55={symbol}|40=2|44={price}"
        if action == "buy":
            await self.logged_on.wait()  # with ResetOnLogon, QuickFIX drops an earlier order
            self.send(f"35=D|11={new}|54=1|38={qty}|{terms}")
            self.id = new
        elif action == "replace":
            self.send(f"35=G|11={new}|41={self.id}|54=1|38={qty + await self.bought('1')}|{terms}")
            self.id = new
        elif action == "cancel":
            self.send(f"35=F|11={new}|41={self.id}|54=1|55={symbol}")
        elif action == "sell_bought":
            self.send(f"35=D|11={new}|54=2|38={await self.bought('4')}|{terms}")
        elif action == "logout":
            self.process.stdin.close()


@pytest.fixture
def late_cut(monkeypatch):
    """Cut when a reconnect is due: QuickFIX then opens a connection and closes it unused."""
    cut = CertificationProxy.cut

    async def in_the_next_second(relay):
        await asyncio.sleep(1.02 - time.time() % 1)
        await cut(relay)

    monkeypatch.setattr(CertificationProxy, "cut", in_the_next_second)


@pytest.mark.usefixtures("late_cut")
@pytest.mark.parametrize(
    ("resets", "only", "failures"),
    [("N", (), {}), ("Y", {"reconnect"}, {"reconnect": "resets the sequence numbers"})],
)
async def test_quickfix_passes_unless_it_resets_at_each_logon(
    client,  # noqa: F811
    tmp_path,
    resets,
    only,
    failures,
):
    lines, found = asyncio.Queue(), {}
    async with asyncio.TaskGroup() as tasks:
        verdict = tasks.create_task(certify("fix", lines.put_nowait, timeout_s=60, only=only))
        venue = await lines.get()
        start, end = (time.strftime("%T", time.gmtime(time.time() + s)) for s in (-3600, 3600))
        more = {"port": venue["endpoint"].split(":")[1], "spec": public_data("fix")}
        config = CONFIG.format(start=start, end=end, resets=resets, **more, **venue)
        (tmp_path / "client.cfg").write_text(config)
        env, pipe = {"FIX_KEY": venue["username"], "FIX_SECRET": venue["password"]}, subprocess.PIPE
        process = await asyncio.create_subprocess_exec(
            client, "client.cfg", cwd=tmp_path, env=env, stdin=pipe, stdout=pipe
        )
        try:
            tasks.create_task((member := Member(process)).read())
            while (line := await lines.get())["event"] != "summary":
                if line["event"] == "step":
                    await member.take(**line)
                elif line["result"] == "failed":
                    found[line["case"]] = line["reason"]
        finally:
            if process.returncode is None:
                process.kill()
            await process.wait()
    assert found.keys() == failures.keys(), found
    assert all(text in found[case] for case, text in failures.items()), found
    assert verdict.result() == line["certified"] == (not failures)
