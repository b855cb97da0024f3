"""Follow a page of docs/trading as a reader does, but on free ports.

Blocks of `sh`, `console` and `python` run in order, and `toml` is validated. A `text` or `json`
block is what the last command printed, unless its lines start with `>` and `<`: then it is a FIX or
WebSocket dialogue. Text matches as in `transcripts`, and JSON exactly but for times and positions.
"""

from __future__ import annotations

import asyncio
import io
import itertools
import json
import re
import socket
import sys
import time
import tomllib
from contextlib import ExitStack, chdir, contextmanager, redirect_stdout, suppress
from pathlib import Path
from typing import NamedTuple

import aiohttp
import msgspec
import psutil

from cli.local.local_exchange import read_endpoint
from exchange.client import Client
from exchange.config.node_config import OuchConfig
from exchange.protocols.fix.codec import FIX44, frame, timestamp
from tests.manual.shell import Shell
from tests.manual.transcripts import agrees, shown
from tests.tidy_source import ROOT
from tests.waiting import TIMEOUT_S, until

PAGES = {path.stem: path for path in sorted(ROOT.glob("docs/trading/*.md"))}
PAGES["bots"] = ROOT / "examples/bots/README.md"

FENCED = re.compile(r"^```(\w*)\n(.*?)^```$", re.MULTILINE | re.DOTALL)
VARYING_KEY = re.compile(r"seq|prevSeq|ts_ns|time|updatedAt|\w+Time")
VARYING_TAG = re.compile(r"\|(17|52|60|75)=[^|]*")
USUAL_PORTS = {"http": "8080", "fix": "9878", "ouch": "7201"}


class Block(NamedTuple):
    language: str
    text: str


def blocks(page):
    return [Block(*found) for found in FENCED.findall(PAGES[page].read_text("utf-8"))]


def block_with(page, words):
    [found] = [block for block in blocks(page) if words in block.text]
    return found


def stable(document):
    """Parse JSON, and keep only the type of each value that differs between runs."""

    def masked(fields):
        return {k: type(v) if VARYING_KEY.fullmatch(k) else v for k, v in fields.items()}

    return json.loads(document, object_hook=masked)


@contextmanager
def reading(folder):
    """A reader in an empty folder. Fails at the end with every output that differed."""
    with ExitStack() as cleanup:
        reader = Reader(Shell(folder / "reader", Path(sys.executable).parent), cleanup)
        yield reader
    assert not reader.differences, "\n\n".join(reader.differences)


class Reader:
    """One shell, Python session and connection, which last from block to block."""

    def __init__(self, shell, cleanup):
        self.shell, self._cleanup = shell, cleanup
        self.ports, self.key, self.differences, self.printed = {}, {}, [], ""
        self._names, self._peer = {}, None

    def follow(self, *steps):
        for block in steps:
            getattr(self, f"on_{block.language}")(block.text)

    def local(self, text):
        """Put in the test's own ports. Any other port is a KeyError, so nothing is sent there."""
        return re.sub(r'(127\.0\.0\.1(?::|", ))(\d+)', lambda m: m[1] + self.ports[m[2]], text)

    def run(self, command, status=0):
        assert "7001" in self.ports or "exctl" not in command, "the page has started no venue"
        ended, self.printed = self.shell.run(f"set -a; {self.local(command)}")  # keeps variables
        assert ended == status, f"$ {command}\n{self.printed}"
        return self.printed

    def on_sh(self, text):
        for command in text.replace("\\\n", "").splitlines():
            if command.startswith("exchange up"):
                self._start_venue(command)
            elif command.startswith("exchange service run"):
                self._start_service(command)
            elif command:
                self.run(command)
            if "# set KEY and SECRET" in command:
                found = re.findall(r"^(key|secret) +(\S+)", self.printed, re.MULTILINE)
                self.key = {name.upper(): value for name, value in found}
                self.run("export KEY={KEY} SECRET={SECRET}".format(**self.key))

    def on_console(self, text):
        for step in shown(f"```console\n{text}```"):
            self.run(step.command, step.status)
            self.on_text(step.output)

    def on_python(self, text):
        assert "ccxt" not in text, "an outside client must run isolated, in tests/conformance"
        with chdir(self.shell.folder), redirect_stdout(io.StringIO()) as output:
            exec(self.local(text), self._names)  # noqa: S102 - the manual's own code
        self.printed = output.getvalue()
        if isinstance(client := self._names.get("client"), Client):
            self._cleanup.callback(client.close)

    def on_toml(self, text):
        if ouch := tomllib.loads(text).get("ouch"):  # only a part of a node.toml
            msgspec.convert(ouch, OuchConfig)
            return
        (self.shell.folder / "services.toml").write_text(text)
        for name in re.findall(r'_file = "(.+?)"', text):
            self.run(f"(umask 077; echo KEY:SECRET > {name})")
        self.run("exchange config check services.toml")

    def on_json(self, text):
        self._note(text, is_same=stable(text) == stable(self.printed))

    def on_text(self, text):
        if not text.startswith(("> ", "< ")):
            self._note(text, is_same=agrees(text, self.printed))
            return
        is_fix = text[2:].startswith("35=")
        self._peer = self._peer or (FixPeer if is_fix else SocketPeer)(self, self._cleanup)
        for line in text.splitlines():
            direction, message = line.split(" ", 1)
            if direction == ">":
                self._peer.send(message)
            elif is_fix:
                self.printed = self._peer.receive()
                self.on_text(VARYING_TAG.sub(r"|\1=...", message))
            else:
                self.printed = self._peer.receive(skips_heartbeats="heartbeat" not in message)
                self.on_json(message)

    def _note(self, expected, *, is_same):
        if not is_same:
            self.differences.append(f"The page shows:\n{expected}\nbut got:\n{self.printed}")

    def _start_venue(self, command):
        assert "--edition 0.6" in command
        self._cleanup.callback(self.shell.run, "exchange down")
        self.run(f"{command} --port 0")
        data = self.shell.folder / "var/data"
        endpoints = read_endpoint(data).endpoint
        self.shell.run(f"export EXCTL_ENDPOINTS={endpoints}")
        services = json.loads((data / "services.json").read_text())
        addresses = dict(zip(("7001", "7002"), itertools.cycle(endpoints.split(","))))
        addresses |= {port: services[name] for name, port in USUAL_PORTS.items()}
        self.ports |= {port: own.rpartition(":")[2] for port, own in addresses.items()}

    def _start_service(self, command):
        """As in a second terminal."""
        name = command.split()[3]

        def running():
            return sum(x.name == name and x.state == "running" for x in client.services())

        with Client(self.local("127.0.0.1:7001,127.0.0.1:7002"), timeout=TIMEOUT_S) as client:
            before = running()
            pid = self.run(f"{command} --set free_ports=true > {name}.log 2>&1 & echo $!")
            self._cleanup.callback(_kill, psutil.Process(int(pid)))
            log = self.shell.folder / f"{name}.log"
            until(lambda: running() > before, log.read_text, every=0.2)


def _kill(process):
    with suppress(psutil.NoSuchProcess):
        process.kill()


class FixPeer:
    """Adds the framing, the present time, the key, and a header if the page leaves it out."""

    def __init__(self, reader, cleanup):
        address = "127.0.0.1", int(reader.ports["9878"])
        self._socket = cleanup.enter_context(socket.create_connection(address, TIMEOUT_S))
        self._key, self._numbers = reader.key, itertools.count(1)

    def send(self, message):
        if "|49=" not in message:
            header = f"|49=CLIENT|56=LOCKSTEP|34={next(self._numbers)}|52=|"
            message = message.replace("|", header, 1)
        message = re.sub(r"\|(52|60)=[^|]*", rf"|\1={timestamp(time.time())}", message)
        message = re.sub(r"KEY|SECRET", lambda name: self._key[name[0]], message)
        self._socket.sendall(frame(FIX44, message.replace("|", "\x01")).encode())

    def receive(self):
        message = ""
        while not message[-8:].startswith("|10="):
            byte = self._socket.recv(1)
            assert byte, "the gateway closed the connection"
            message += byte.decode("latin-1").replace("\x01", "|")
        return self.receive() if "|35=0|" in message else message[:-7].split("|", 2)[2]


class SocketPeer:
    """A blocking WebSocket client, at the address that the page names."""

    def __init__(self, reader, cleanup):
        self._run = cleanup.enter_context(asyncio.Runner()).run
        url = re.search(r"`(ws://127\.0\.0\.1:.+?)`", PAGES["websocket"].read_text("utf-8"))[1]

        async def connect():
            session = aiohttp.ClientSession()
            cleanup.callback(lambda: self._run(session.close()))
            return await session.ws_connect(reader.local(url))

        self._socket = self._run(connect())

    def send(self, message):
        self._run(self._socket.send_str(message))

    def receive(self, *, skips_heartbeats):
        def wanted():
            message = self._run(self._socket.receive_str(timeout=TIMEOUT_S))
            return None if skips_heartbeats and "heartbeat" in message else message

        return until(wanted)
