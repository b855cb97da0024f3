"""Webhooks with a durable queue and retries, signed as the Standard Webhooks specification says."""

from __future__ import annotations

import asyncio
import base64
import binascii
import hmac
import re
import time
from collections import Counter
from collections.abc import Mapping
from functools import partial
from typing import Any
from urllib.parse import urlsplit

import aiohttp
import msgspec
import sqlalchemy as sa
from alembic.operations import Operations

from exchange.client.transport.backoff import Backoff
from exchange.config.address import is_loopback
from exchange.errors import ClientFault, OperatorFault, Overloaded
from exchange.files.postgres import is_postgres
from exchange.redaction import conceal
from exchange.services.runtime.context import Context
from exchange.services.runtime.state.shared_outbox import (
    QUEUE_FILE,
    create_outbox,
    outbox_of,
    set_queue_aside,
)
from exchange.services.runtime.state.store import Store, sqlite_url
from exchange.tls_trust import system_context

SECRET_BYTES_MIN = 16
BODY_BYTES_MAX = 1 << 20
QUEUE_MAX = 100_000
TOLERANCE_S = 300
TIMEOUT_S = 10.0
BACKOFF_S_FIRST = 0.5
BACKOFF_S_MAX = 300.0

OUTBOX = sa.Table(
    "outbox",
    sa.MetaData(),
    sa.Column("number", sa.Integer, primary_key=True),
    sa.Column("url", sa.Text, index=True),
    sa.Column("event_id", sa.Text),
    sa.Column("body", sa.LargeBinary),
    sa.UniqueConstraint("event_id", "url"),
)


def _v1(op: Operations) -> None:
    if sa.inspect(op.get_bind()).has_table("outbox"):  # release 0.2.0 noted no version
        return
    op.create_table(
        "outbox",
        sa.Column("number", sa.Integer, primary_key=True),
        sa.Column("url", sa.Text, index=True),
        sa.Column("event_id", sa.Text),
        sa.Column("body", sa.LargeBinary),
        sa.UniqueConstraint("event_id", "url"),
    )


MIGRATIONS = [_v1]


class Signer:
    """Signs and verifies webhooks with HMAC-SHA256, under a plain or `whsec_` secret.

    It raises OperatorFault for a weak one.
    """

    def __init__(self, secret: str, *, is_users: bool = False) -> None:
        # Every log line is searched for each concealed secret, and users have too many for that.
        self._key = (secret if is_users else conceal(secret.strip())).encode()
        if self._key.startswith(b"whsec_"):
            try:
                self._key = base64.b64decode(self._key.removeprefix(b"whsec_") + b"==")
            except binascii.Error:
                raise OperatorFault("a webhook secret must be base64 after whsec_") from None
        if len(self._key) < SECRET_BYTES_MIN:
            raise OperatorFault(f"a webhook secret needs at least {SECRET_BYTES_MIN} bytes")

    def headers(self, event_id: str, body: bytes, timestamp: str = "") -> dict[str, str]:
        """The three headers that authenticate a body."""
        timestamp = timestamp or str(int(time.time()))
        digest = hmac.digest(self._key, f"{event_id}.{timestamp}.".encode() + body, "sha256")
        return {
            "webhook-id": event_id,
            "webhook-timestamp": timestamp,
            "webhook-signature": f"v1,{base64.b64encode(digest).decode()}",
        }

    def verify(self, event_id: str, timestamp: str, signatures: str, body: bytes) -> None:
        """Raise ClientFault unless an incoming webhook is authentic and recent."""
        sent = int(timestamp) if re.fullmatch(r"[0-9]{1,12}", timestamp) else 0
        if abs(time.time() - sent) > TOLERANCE_S:
            message = f"webhook-timestamp must be Unix seconds within {TOLERANCE_S} s of now"
            raise ClientFault("INVALID_TOKEN", message)
        expected = self.headers(event_id, body, timestamp)["webhook-signature"].encode()
        if not any(hmac.compare_digest(expected, one) for one in signatures.encode().split()):
            raise ClientFault("INVALID_TOKEN", "webhook-signature does not match the body")


def check_url(url: str) -> None:
    """Raise OperatorFault unless a URL is https, or http on loopback.

    Its path may be a secret, so no message shows more than its host.
    """
    try:
        parts = urlsplit(url)
    except ValueError:
        raise OperatorFault("a webhook is not a URL; write https://HOST/PATH") from None
    is_local = parts.scheme == "http" and is_loopback(parts.hostname or "")
    if not (parts.hostname and (parts.scheme == "https" or is_local)):
        which = f"the webhook to {parts.hostname}" if parts.hostname else "a webhook"
        raise OperatorFault(f"{which} must start with https://, or with http:// on loopback")


class Webhooks:
    """A service's durable queue of webhooks, delivered at least once and in order per URL.

    The queue is in the service's database if that is PostgreSQL; take the lease first.
    URLs must come from the operator: the sender can reach whatever its host can.

    Args:
        secret: one for all URLs, or one per URL. In the second form, deliveries to a URL that is
            no longer listed stay queued.
    """

    def __init__(self, ctx: Context[Any], secret: str | Mapping[str, str]) -> None:
        secrets = {"": secret} if isinstance(secret, str) else secret
        self._signers = {url: Signer(one) for url, one in secrets.items()}
        self._ctx = ctx
        database = getattr(ctx.config, "database", "")
        if is_postgres(database):
            timeout_s = ctx.settings.database_timeout_s
            self._store = Store(ctx.name, database, timeout_s=timeout_s)
            self._outbox = outbox_of(ctx.name)
        else:
            self._store = Store("webhooks", sqlite_url(ctx.data_dir / QUEUE_FILE))
            self._outbox = OUTBOX
        ctx.cleanup.push_async_callback(self._store.close)
        self._wake: dict[str, asyncio.Event] = {}
        self._queued: Counter[str] = Counter()
        self._opened = ctx.spawn(self._open())

    async def send(self, url: str, event_id: str, payload: object) -> None:
        """Queue a JSON payload durably. Receivers drop repeats by `event_id`.

        Raises Overloaded while QUEUE_MAX deliveries to this URL wait.
        """
        check_url(url)
        body = msgspec.json.encode(payload)
        if len(body) > BODY_BYTES_MAX or not re.fullmatch(r"[!-~]{1,200}", event_id):
            raise ValueError(f"webhook {event_id!r} needs a printable id and at most 1 MiB")

        await asyncio.shield(self._opened)
        if self._queued[url] >= QUEUE_MAX:
            host = urlsplit(url).hostname
            raise Overloaded("QUEUE_FULL", f"{QUEUE_MAX} webhooks wait for delivery to {host}")
        insert = sa.text(
            f"INSERT INTO {self._outbox.name} (url, event_id, body) "  # noqa: S608 - our name
            "VALUES (:url, :event_id, :body) ON CONFLICT DO NOTHING"
        )
        added = await self._store.execute(insert.bindparams(url=url, event_id=event_id, body=body))
        self._queued[url] += added
        self._notify(url)

    async def _open(self) -> None:
        ctx, outbox = self._ctx, self._outbox
        if self._store.is_shared:
            self._store.on_failure = ctx.fail
            await self._store.write(partial(create_outbox, service=ctx.name, folder=ctx.data_dir))
            await asyncio.to_thread(set_queue_aside, ctx.data_dir)
        else:
            await self._store.migrate(MIGRATIONS)
        counts = sa.select(outbox.c.url, sa.func.count()).group_by(outbox.c.url)
        for url, count in await self._store.read(lambda db: db.execute(counts).all()):
            self._queued[url] = count
            self._notify(url)

    def _notify(self, url: str) -> None:
        signer = self._signers.get(url) or self._signers.get("")
        if signer is None:
            self._ctx.log.warning("webhooks for %s have no secret", urlsplit(url).hostname)
        elif url in self._wake:
            self._wake[url].set()
        else:
            self._wake[url] = asyncio.Event()
            self._ctx.spawn(self._deliver(url, signer, f"webhook-{len(self._wake)}"))

    async def _deliver(self, url: str, signer: Signer, alarm: str) -> None:
        outbox = self._outbox
        oldest = outbox.select().filter_by(url=url).order_by(outbox.c.number).limit(1)
        wake, backoff = self._wake[url], Backoff(BACKOFF_S_FIRST, BACKOFF_S_MAX)
        connector = aiohttp.TCPConnector(ssl=system_context())
        timeout = aiohttp.ClientTimeout(TIMEOUT_S)
        async with aiohttp.ClientSession(connector=connector, timeout=timeout) as http:
            while True:
                wake.clear()
                row = await self._store.read(lambda db: db.execute(oldest).first())
                if row is None:
                    await wake.wait()
                elif why := await post(http, url, row.body, signer.headers(row.event_id, row.body)):
                    self._ctx.alarm(alarm, f"webhook to {urlsplit(url).hostname} fails: {why}")
                    await asyncio.sleep(backoff.next_s())
                else:
                    await self._store.execute(outbox.delete().filter_by(number=row.number))
                    self._queued[url] -= 1
                    self._ctx.alarm(alarm, "")
                    backoff.reset()


async def post(http: aiohttp.ClientSession, url: str, body: bytes, signed: dict[str, str]) -> str:
    """Why a delivery failed; "" if it succeeded."""
    headers = {"content-type": "application/json", **signed}
    try:
        async with http.post(url, data=body, headers=headers, allow_redirects=False) as response:
            return "" if response.status in range(200, 300) else f"HTTP {response.status}"
    except (aiohttp.ClientError, OSError, ValueError) as error:  # also a URL that cannot be encoded
        return type(error).__name__  # its text may hold a URL with a token
