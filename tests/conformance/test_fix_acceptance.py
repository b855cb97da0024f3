"""QuickFIX's acceptance definitions against the acceptor, over TCP, with an echo application.

Fields are compared in order. The wording of tag 58 is ignored, and with it BodyLength, which is
checked against the bytes instead. Time jumps ahead while the runner waits for a timer.

This product includes software developed by quickfixengine.org (http://www.quickfixengine.org/).
"""

from __future__ import annotations

import asyncio
import re
import socket
import time

import pytest

from exchange.protocols.fix.acceptor import Acceptor, LogonRefusedError
from exchange.protocols.fix.codec import fields
from exchange.protocols.fix.journal import MemoryJournal
from exchange.protocols.fix.validation import HEADER, TRAILER
from tests.conformance.judges import public_data

pytestmark = pytest.mark.conformance


class Echo:
    def __init__(self, session, connection):
        self.session, self.run, self.seen = session, connection.closed.wait, set()

    def on_message(self, message):
        if message[35] in "Dd":
            if message.get(97) != "Y" or message[11] not in self.seen:
                self.seen.add(message.get(11))
                body = sorted(pair for pair in message.items() if pair[0] not in HEADER | TRAILER)
                self.session.send(message[35], fields((97, message.get(97)), *body))
        elif message[35] != "3":
            self.session.business_reject(message, 3, "unsupported")


class EchoHost:
    async def authenticate(self, logon, _connection):
        if logon[49] not in {"TW42", "TW44", "TW50SP2"}:
            raise LogonRefusedError("unknown", silent=True)

    def journal(self, *_):
        return MemoryJournal()

    def application(self, _user, session, connection):
        return Echo(session, connection)


def comparable(text):
    text = re.sub(r"\x01(52|60|122)=(\d{8}-\d\d:\d\d:\d\d(\.\d{3})?|<TIME>)", "\x01\\1=T", text)
    text = re.sub(r"\x0158=[^\x01]+", "\x0158=", text)
    return [field for field in text.split("\x01") if field and not re.match(r"9=|10=", field)]


class Runner:
    def __init__(self):
        self.now = 1_800_000_000.0
        self.acceptor = Acceptor("ISLD", EchoHost(), clock=lambda: self.now)

    def encode(self, text):
        def moment(found):
            return time.strftime("%Y%m%d-%H:%M:%S", time.gmtime(self.now + int(found[1] or 0)))

        text = re.sub(r"<TIME([+-]\d+)?>", moment, text)
        if "\x019=" not in text:
            begin, rest = text.split("\x01", 1)
            length = len(re.sub(r"(?<=\x01)10=\d+\x01$", "", rest))
            text = f"{begin}\x019={length}\x01{rest}"
        if "\x0110=" not in text:
            text += f"10={sum(text.encode()) % 256:03}\x01"
        return text.encode()

    async def wait(self, reading):
        task = asyncio.ensure_future(reading)
        for _ in range(60):
            for _ in range(20):  # counts turns of the loop, so that load cannot move the clock
                if (await asyncio.wait([task], timeout=0.0001))[0]:
                    return task.result()
            self.now += 0.5
            for connection in self.acceptor.connections.values():
                connection.session.tick()
        task.cancel()
        raise AssertionError("nothing arrived")

    async def play(self, lines, address):
        peers = {}
        for line in lines:
            verb, name, text = re.fullmatch(r"([iIeE])(?:(\d),)?(.*)", line).groups()
            if text == "CONNECT":
                peers[name] = await asyncio.open_connection(*address)
                continue
            reader, writer = peers[name]
            if verb == "I":
                writer.write(self.encode(text))
            elif verb == "E":
                data = await self.wait(reader.readuntil(b"\x0110="))
                assert await reader.readexactly(4) == b"%03d\x01" % (sum(data[:-3]) % 256)
                _, length, body = data[:-3].split(b"\x01", 2)
                assert length == b"9=%d" % len(body)
                assert comparable(data.decode()) == comparable(text)
            else:
                assert verb == "i" or await self.wait(reader.read()) == b""
                writer.close()


@pytest.mark.parametrize(
    ("folder", "number"),
    [
        (name, n)
        for name, count in (("fix42", 58), ("fix44", 59), ("fix50sp2", 60))
        for n in range(count)
    ],
)
async def test_definition(folder, number):
    path = sorted(public_data(f"fix/{folder}").glob("*.def"))[number]
    print(path.name)
    lines = [line for line in path.read_text().splitlines() if line.strip() and line[0] != "#"]
    if path.name == "2r_UnregisteredMsgType.def":
        # The one deviation: FIX 5.0 SP2 does not define tag 1137 for BusinessMessageReject.
        lines = [line.replace("380=3\x011137=9", "380=3") for line in lines]
    runner = Runner()
    with socket.create_server(("127.0.0.1", 0)) as listener:
        serving = asyncio.create_task(runner.acceptor.serve(listener))
        try:
            await runner.play(lines, listener.getsockname())
        finally:
            serving.cancel()
            await asyncio.wait([serving])
