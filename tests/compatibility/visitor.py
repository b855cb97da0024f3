"""A client of every protocol of a local venue. It runs on this build and on a release."""

from __future__ import annotations

import asyncio
import base64
import hmac
import json
import os
import queue
import re
import shlex
import shutil
import socket
import sqlite3
import subprocess
import sys
import tarfile
import threading
import time
import tomllib
from contextlib import ExitStack, closing, contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from unittest import mock

import aiohttp
import psycopg
import tomli_w
from click.testing import CliRunner
from cryptography.hazmat.primitives.hashes import SHA1
from cryptography.hazmat.primitives.twofactor.totp import TOTP

from cli.exctl import main as exctl
from cli.local.local_exchange import home_endpoint
from cli.local.ports import free_ports
from exchange.config import NodeConfig
from exchange.model.codec import encode_command
from exchange.model.record_store import PutRecord
from exchange.node.composition import Node
from exchange.services.runtime import Service
from exchange.services.runtime.host import ServiceHost
from exchange.services.runtime.settings import make_plan
from tests.conformance.judges import program
from tests.conformance.postgres import postgres

TIMEOUT_S = 60
SERVICES = """
web = {{ listen = "127.0.0.1:0", read_rate = 10000 }}
fix.listen = "127.0.0.1:0"
fix.keep_days = 36500
itch = {{ replay_listen = "127.0.0.1:0", snapshot_listen = "127.0.0.1:0" }}
marketdata.tape_days = 3650
identity.aml.thresholds.USD = "50000"
surveillance.webhook_urls = ["{0}"]
surveillance.webhook_secret_file = "{1}"
"""
SERVICES_SINCE_0_3 = """
orders.unfilled_days = 0
consolidator.keep_days = 10000
consolidator.feeds = [{{ name = "east", address = "{0}", symbols = ["ABC"] }}]
"""
SERVICES_ON_S3 = """
history = {{ store = "s3://lockstep/history", s3_endpoint = "{0}" }}
cold_storage = {{ url = "s3://lockstep/cold", s3_endpoint = "{0}", after_days = {1} }}
"""
NEVER_DAYS = 9000
"""An age that no recorded data reaches."""

ONE_PROCESS = "split = false\n"
"""For services.toml: a start then imports the libraries once."""

SQL_STORES = "algos audit clearing consolidator fix funding identity orders surveillance"
FEEDS = ("marketdata/tape.sqlite", "itch/feed.sqlite")


def exchange(words, python=(sys.executable,)):
    command = [*python, "-m", "cli.exchange", *words.split()]
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=180)
    assert done.returncode == 0, done.stdout + done.stderr


def offline(words):
    """Run `exctl -o json`; returns the documents that it printed, or the only one."""
    result = CliRunner().invoke(exctl, ["-o", "json", *shlex.split(words)], catch_exceptions=False)
    documents, rest = [], result.stdout
    while rest := rest.lstrip():
        document, end = json.JSONDecoder().raw_decode(rest)
        documents.append(document)
        rest = rest[end:]
    if result.exit_code:
        return {"exit": result.exit_code, "output": documents, "message": result.stderr}
    return documents[0] if len(documents) == 1 else documents


def service_rows(answer):
    """The services in the answer of `exctl service list`, whatever its exit status."""
    return [one for part in answer.get("output", [answer]) for one in part.get("services", ())]


def closed_port(cleanup):
    """An address of ours that refuses connections."""
    bound = cleanup.enter_context(socket.socket())
    bound.bind(("127.0.0.1", 0))
    return f"127.0.0.1:{bound.getsockname()[1]}"


def _read_only(path):
    return closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True))


def part_kinds(path):
    """The kinds of image parts that a feed's checkpoint has."""
    with _read_only(path) as db:
        return {kind for (kind,) in db.execute("SELECT kind FROM image_parts")}


def run_postgres_tool(name, url, *arguments):
    tool = program(name, *Path("/usr/lib/postgresql").glob("*/bin"))
    subprocess.run([tool, "--dbname", url, *arguments], check=True, stdout=subprocess.DEVNULL)


def configure(folder, webhook_url, feed="", database="", first=""):
    """Put the services on ports of their own, and keep data of any age."""
    secret = folder / "webhook.secret"
    secret.write_text("a secret for this test only")
    (folder / "data").mkdir(exist_ok=True)
    text = first + SERVICES.format(webhook_url, secret)
    for place in folder.glob("data/shards/s2"):
        (place / "services.toml").write_text(text)
    if feed:
        text += SERVICES_SINCE_0_3.format(feed)
    if database:
        text += "".join(f'{name}.database = "{database}"\n' for name in SQL_STORES.split())
    if (key := folder / "personal.key").exists():
        text += f'personal_data_key_file = "{key}"\n'
    (folder / "data/services.toml").write_text(text)


def configure_s3(data, endpoint, after_days=NEVER_DAYS):
    """Keep the history in a bucket, and move old rows and log entries there."""
    with (data / "services.toml").open("a") as file:
        file.write(SERVICES_ON_S3.format(endpoint, after_days))
    for path in data.glob("nodes/n[12]/node.toml"):
        config = tomllib.loads(path.read_text())
        config["snapshots"] = {"keep": 1}
        config["retention"] = {
            "days": after_days,
            "archive_url": "s3://lockstep/archive",
            "archive_endpoint": endpoint,
        }
        path.write_text(tomli_w.dumps(config))


class Fix:
    """A FIX 4.4 initiator. Messages go out as `35=D|11=a` and come in as values by tag."""

    def __init__(self, connection, next_out):
        self.next_out, self._connection, self._received = next_out, connection, ""

    def ask(self, text, count=1):
        now = time.strftime("%Y%m%d-%H:%M:%S", time.gmtime(time.time()))
        kind, _, fields = text.replace("NOW", now).partition("|")
        body = f"{kind}|49=MM2|56=LOCKSTEP|34={self.next_out}|52={now}|{fields}|"
        frame = f"8=FIX.4.4|9={len(body)}|{body}".replace("|", "\x01").encode()
        self._connection.sendall(frame + b"10=%03d\x01" % (sum(frame) % 256))
        self.next_out += 1
        return [self.read() for _ in range(count)]

    def read(self):
        while not (end := re.search(r"\x0110=\d{3}\x01", self._received)):
            part = self._connection.recv(1 << 16)
            assert part, "the gateway closed the connection"
            self._received += part.decode()
        frame, self._received = self._received[: end.start()], self._received[end.end() :]
        message = {}
        for tag, _, value in (field.partition("=") for field in frame.split("\x01")):
            message[tag] = f"{message[tag]},{value}" if tag in message else value
        del message["9"]
        if message["35"] == "r":  # its id derives from a position in the log
            message["37"] = message["37"][0]
        return message


class Visitor:
    """`notes` holds what the first visitor must pass on: keys, ids and sequence numbers."""

    def __init__(self, folder, notes, cleanup):
        self.folder, self.notes, self._cleanup = folder, notes, cleanup
        self.endpoint = json.loads((folder / "data/endpoint.json").read_text())["endpoint"]
        self._services = json.loads((folder / "data/services.json").read_text())
        self._run = cleanup.enter_context(asyncio.Runner()).run

        async def connect():
            return aiohttp.ClientSession(self._services["http"])

        self._http = self._run(connect())
        cleanup.callback(lambda: self._run(self._http.close()))

    def exctl(self, words):
        words = words.format(folder=self.folder, **self.notes)
        if "--shards" in self.notes["flags"] and words.startswith(("audit", "history", "itch")):
            words = f"--shard s1 {words}"
        return offline(f"--endpoints {self.endpoint} --timeout {TIMEOUT_S} {words}")

    def rest(self, user, request, body=None):
        method, path = request.format(**self.notes).split()
        headers = {"Authorization": f"Bearer {self.notes[user]}"} if user else {}
        return self._request(method, f"/api/v1{path}", json=body, headers=headers)

    def binance(self, user, request):
        method, path = request.format(**self.notes).split()
        path, _, query = path.partition("?")
        key, secret = self.notes[user].split(":") if user else ("", "")
        if user:
            query += f"&recvWindow=60000&timestamp={int(time.time() * 1000)}"
            query += f"&signature={hmac.digest(secret.encode(), query.encode(), 'sha256').hex()}"
        path = path if path.startswith("/") else f"/api/v3/{path}"
        return self._request(method, f"{path}?{query}", headers={"X-MBX-APIKEY": key})

    def _request(self, method, path, **options):
        async def send():
            async with self._http.request(method, path, **options) as response:
                return {"status": response.status, "body": await response.json()}

        return self._run(send())

    def websocket(self, path, *requests, user=""):
        """Connect and send; returns a function that gives the next wanted message."""
        headers = {"Authorization": f"Bearer {self.notes[user]}"} if user else {}

        async def connect():
            opened = await self._http.ws_connect(path, headers=headers)
            for request in requests:
                await opened.send_json(request)
            return opened

        def receive(wanted=lambda message: message.get("type") != "heartbeat"):
            deadline = time.monotonic() + TIMEOUT_S
            while not wanted(message := self._run(opened.receive_json(timeout=TIMEOUT_S))):
                assert time.monotonic() < deadline, message
            return message

        opened = self._run(connect())
        return receive

    def fix(self):
        """Connect the session of mm2, which goes on with its sequence numbers."""
        host, port = self._services["fix"].split(":")
        connection = socket.create_connection((host, int(port)), TIMEOUT_S)
        return Fix(self._cleanup.enter_context(connection), self.notes.get("fix_out", 1))

    def one_time_code(self):
        generator = TOTP(base64.b32decode(self.notes["totp"]), 6, SHA1(), 30)  # noqa: S303
        return generator.generate(time.time()).decode()

    def sign_in(self, request):
        """Keeps the token of the new session as the user "session"."""
        answer = self.rest("", "POST /auth/sign-in", request)
        assert answer["status"] == 200, answer
        self.notes["session"] = answer["body"]["session"]["accessToken"]
        return answer

    def swap_checkpoint(self, state):
        """Run a service of our own that saves a checkpoint; returns the one that it found."""
        found = []

        async def run(ctx):
            position, saved = ctx.load_checkpoint()
            found.extend((*position, saved.decode()))
            async for page in ctx.events(position):
                await ctx.save_checkpoint(page.position, state)
                if page.position.seq:
                    ctx.ready()

        async def serve():
            home = home_endpoint(self.folder / "data") or self.endpoint
            table = {"endpoints": home, "data_dir": "own-services"}
            host = ServiceHost(make_plan({"own": Service(run)}, table, self.folder))
            try:
                await host.start()
                await host.settle(TIMEOUT_S)
            finally:
                await host.stop()

        self._run(serve())
        return found


@contextmanager
def visit(folder, notes, flags, python=(sys.executable,)):
    """Start the venue in `folder/data` with its services."""
    with ExitStack() as cleanup:
        cleanup.callback(exchange, f"down --data {folder}/data")
        exchange(f"up --detach --data {folder}/data {flags}", python)
        yield Visitor(folder, notes, cleanup)


class _Webhook(BaseHTTPRequestHandler):
    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["content-length"])))
        self.server.received.put({"id": self.headers["webhook-id"], "body": body})
        self.send_response(204)
        self.end_headers()

    def log_request(self, *_):
        pass


async def _enter_in_directories(data, shards):
    """Shards find each other through records, so each must run alone for a moment."""
    for own in shards:
        config = NodeConfig(str(data / "shards" / own["name"]), listen="127.0.0.1:0")
        await (node := Node(config, on_fault=print)).start()
        try:
            for number, row in enumerate(shards):
                entry = json.dumps({"number": number, "endpoints": [f"127.0.0.1:{row['port']}"]})
                put = PutRecord(-1, "shard.map", row["name"], entry.encode(), f"port{number}", "op")
                await node.core.submit(encode_command(put), 1)
        finally:
            await node.stop()


def relocate(data):
    """Give a recorded cluster or recorded shards free ports and valid certificates."""
    if (layout := data / "shards.json").exists():
        shards = json.loads(layout.read_text())
        for row, port in zip(shards["shards"], free_ports(len(shards["shards"])), strict=True):
            row["port"] = port
        layout.write_text(json.dumps(shards))
        asyncio.run(_enter_in_directories(data, shards["shards"]))
    if configs := list(data.glob("nodes/*/node.toml")):
        port = re.compile(r"(?<=127\.0\.0\.1:)\d+")
        old = {number for config in configs for number in port.findall(config.read_text())}
        new = dict(zip(old, free_ports(len(old)), strict=True))
        for config in configs:
            config.write_text(port.sub(lambda found: str(new[found[0]]), config.read_text()))
        names = ",".join(config.parent.name for config in configs)
        assert "exit" not in offline(f"pki init {data}/certificates --nodes {names}")
        shutil.copytree(data / "certificates", data / "pki", dirs_exist_ok=True)
        shutil.rmtree(data / "certificates")


def extract(archive, folder, containing=""):
    """Unpack the files with this text in their names."""
    with tarfile.open(archive) as file:
        file.extractall(folder, [one for one in file if containing in one.name])  # noqa: S202


def adopt_stores(data):
    """Make unpacked stores the originals. From 0.5.0, a store notices a copy by its inode."""
    for path in data.rglob("store.sqlite"):
        # The reader closes last, so SQLite's write-ahead log stays as the kill left it.
        with _read_only(path) as reader:
            rows = reader.execute("SELECT service FROM service_state WHERE service LIKE '%#.inode'")
            for (row,) in rows.fetchall():
                with closing(sqlite3.connect(path)) as db, db:
                    inode = path.stat().st_ino % 2**63
                    db.execute("UPDATE service_state SET seq = ? WHERE service = ?", (inode, row))


def _redirect_webhooks(data, database, url):
    """From 0.5.0, a service on PostgreSQL keeps its queue there."""
    if (path := data / "services/surveillance/webhooks.sqlite").exists():
        with closing(sqlite3.connect(path)) as db, db:
            db.execute("UPDATE outbox SET url = ?", (url,))
    else:
        with psycopg.connect(database) as db:
            db.execute("UPDATE webhooks_surveillance SET url = %s", (url,))


@contextmanager
def reopen(archive, folder, settings=ONE_PROCESS, *, bucket=None, after_days=NEVER_DAYS):
    """Visit a recorded venue or backup. Its queued webhooks arrive in the visitor's `webhooks`."""
    extract(archive, folder)
    data, notes = folder / "data", json.loads((folder / "notes.json").read_text())
    if data.exists():
        adopt_stores(data)
    else:
        verb = "venue" if (folder / "backup/venue.json").exists() else "backup"
        done = offline(f"{verb} restore {folder}/backup --data {data}")
        assert "exit" not in done, done
    relocate(data)
    with ExitStack() as cleanup:
        if (key := folder / "master.key").exists():
            cleanup.enter_context(mock.patch.dict(os.environ, LOCKSTEP_ENCRYPTION_KEY=str(key)))
        server = cleanup.enter_context(HTTPServer(("127.0.0.1", 0), _Webhook))
        server.received, url = queue.Queue(), f"http://127.0.0.1:{server.server_port}/"
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        cleanup.callback(server.shutdown)
        database = ""
        if (dump := folder / "postgres.sql").exists():
            database = cleanup.enter_context(postgres())
            # Older versions of psql do not know these two commands.
            dump.write_text(re.sub(r"(?m)^\\(un)?restrict .*", "", dump.read_text()))
            run_postgres_tool("psql", database, "-X", "-v", "ON_ERROR_STOP=1", "-f", dump)
        has_feed = (data / "services/consolidator").exists()
        configure(folder, url, closed_port(cleanup) if has_feed else "", database, settings)
        if (folder / "bucket").exists():
            configure_s3(data, bucket.endpoint, after_days)
        _redirect_webhooks(data, database, url)
        flags = f"--port 0 {notes['flags']}" if notes["flags"] else ""
        visitor = cleanup.enter_context(visit(folder, notes, flags))
        visitor.webhooks = server.received
        yield visitor
