"""FIX clients and gateway processes for tests. Messages are written as `35=D|11=a|...`."""

from __future__ import annotations

import asyncio
import socket
import subprocess
import sys
import time
from contextlib import asynccontextmanager

from exchange.protocols.fix.codec import FIX42, FIX44, frame, timestamp, to_wire
from exchange.protocols.fix.initiator import connect
from exchange.protocols.fix.journal import MemoryJournal
from exchange.protocols.fix.session import FixSession, SessionId
from tests.waiting import TIMEOUT_S, eventually


def pairs(text):
    return [(int(tag), value) for tag, value in (pair.split("=", 1) for pair in text.split("|"))]


class Counterparty:
    """Sends with `write` and finds application messages in `inbox`. `@` stands for `symbol`."""

    def __init__(self, name, version):
        self.name, self.version, self.symbol = name, version, "ABC"
        self.inbox = asyncio.Queue()
        self.exec_ids = set()

    def send(self, text):
        if pairs(text)[0][1] in {"D", "F", "G", "q"} and "|60=" not in text:
            text += f"|60={timestamp(time.time())}"
        self.write(text.replace("@", self.symbol))

    async def expect(self, text):
        """The next message, which must have these values. Commas join those of a repeated tag."""
        message = await asyncio.wait_for(self.inbox.get(), TIMEOUT_S)
        wanted = pairs(text.replace("@", self.symbol))
        found = [(tag, ",".join(message.every(tag))) for tag, _ in wanted]
        assert found == wanted, f"{text} is not in {message.raw}".replace("\x01", "|")
        if message[35] == "8" and message.get(20) != "3":
            assert message[17] not in self.exec_ids
            self.exec_ids.add(message[17])
        return message

    async def ask(self, request, answer):
        self.send(request)
        return await self.expect(answer)

    async def expect_nothing_more(self):
        status = "20=3|150=8" if self.version == FIX42 else "150=I"
        await self.ask("35=H|11=no-such-order|55=@|54=1", f"{status}|39=8|103=5")


class Trader(Counterparty):
    def __init__(self, address, key, name="ALICE", version=FIX44):
        super().__init__(name, version)
        self.address, self.key, self.journal = address, key, MemoryJournal()

    async def logon(self, *extra, tls=None, **options):
        identity = SessionId(self.version, self.name, "LOCKSTEP")
        self.session = FixSession(identity, self.journal, time.time)
        self.session.on_message = self.inbox.put_nowait
        self.session.logon(*zip((553, 554), self.key, strict=False), *extra, **options)
        host, port = self.address.split(":")
        self.connection = await connect(host, int(port), self.session, tls=tls)
        return self

    def write(self, text):
        kind, body = text.split("|", 1)
        self.session.send(kind[3:], body.replace("|", "\x01") + "\x01")

    def send_again(self, text, *, age_s):
        """As a resend of a message that was first sent exactly `age_s` earlier."""
        kind, body = text.replace("@", self.symbol).split("|", 1)
        now, seq = int(time.time()), self.journal.next_out
        self.connection.flush()
        self.journal.next_out += 1
        header = f"34={seq}|43=Y|49={self.name}|52={timestamp(now)}|56=LOCKSTEP"
        content = f"{kind}|{header}|122={timestamp(now - age_s)}|{body}|".replace("|", "\x01")
        self.connection.transport.write(to_wire(frame(self.version, content)))

    async def ended(self):
        await asyncio.wait_for(self.connection.closed.wait(), TIMEOUT_S)
        return self.session.close_reason

    async def logout(self):
        self.session.logout()
        await self.ended()


@asynccontextmanager
async def gateway_process(path, endpoints, port, *settings, python=(sys.executable,)):
    """`exchange service run fix` on a loopback port; ends by SIGKILL."""
    command = [*python, "-m", "cli.exchange", "service", "run", "fix"]
    command += ["--endpoints", endpoints, "--data", str(path)]
    command += [f"--set={each}" for each in (f"fix.listen=127.0.0.1:{port}", *settings)]

    def listens():
        assert process.poll() is None
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    with subprocess.Popen(command) as process:  # noqa: ASYNC220 - returns at once
        try:
            await eventually(listens)
            yield process
        finally:
            process.kill()
