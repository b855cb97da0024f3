"""Deliver queued confirmations and margin calls by webhook and mail, at least once."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import msgspec
import sqlalchemy as sa

from exchange.client.transport.backoff import Backoff
from exchange.config.address import is_loopback
from exchange.errors import OperatorFault
from exchange.files.text import read_secret
from exchange.redaction import describe
from exchange.services.clearing.bookkeeper import Bookkeeper
from exchange.services.clearing.books.tables import NOTICES
from exchange.services.clearing.config import Config
from exchange.services.runtime import Context
from exchange.services.runtime.outbound.mail import Mail, send_mail
from exchange.services.runtime.outbound.webhooks import Signer, Webhooks, check_url

BATCH = 500
BACKOFF_S_MAX = 300
MAIL_THREADS = 4


class NoticeQueues:
    """Delivers clearing's confirmations and margin calls, with a queue per webhook or address.

    It raises OperatorFault for a bad configuration.

    Whatever goes wrong with a delivery or a secret's file raises an alarm, and the notices wait.
    """

    def __init__(self, ctx: Context[Config]) -> None:
        self._ctx, smtp = ctx, ctx.config.smtp
        self.channels: dict[str, list[str]] = {}
        self._secrets: dict[str, str] = {}
        self._unsigned: dict[str, str] = {}
        for one in ctx.config.notify:
            if not (one.email or one.webhook) or bool(one.webhook) != bool(one.secret_file):
                raise OperatorFault(
                    f"clearing.notify for {one.member} needs email, or webhook and secret_file"
                )
            if one.email and not (smtp.host and smtp.sender):
                raise OperatorFault(f"mail to {one.email} needs clearing.smtp.host and sender")
            if one.webhook:
                check_url(one.webhook)
                try:
                    Signer(secret := read_secret(ctx.path(one.secret_file)))
                    self._secrets[one.webhook] = secret
                except OperatorFault as fault:
                    self._unsigned[one.webhook] = f"the webhooks of {one.member} wait: {fault}"
            if not ctx.directory.member_by_name(one.member):
                ctx.log.warning("clearing.notify names %r, which is not a member yet", one.member)
            self.channels.setdefault(one.member, []).extend(filter(None, (one.email, one.webhook)))
        if smtp.security == "none" and not is_loopback(smtp.host):
            raise OperatorFault(f"clearing.smtp.security must be starttls or tls for {smtp.host}")
        self._webhooks: Webhooks | None = None
        # Waiting for a dead mail server must not take the threads that the services share.
        self._mailers = ThreadPoolExecutor(MAIL_THREADS, "mail")
        ctx.cleanup.callback(self._mailers.shutdown, wait=False, cancel_futures=True)

    def start(self, keeper: Bookkeeper) -> None:
        """Deliver until the service stops. Hold the lease: copies may share the queue."""
        if self._secrets:
            self._webhooks = Webhooks(self._ctx, self._secrets)
        for number, channel in enumerate(
            sorted({c for own in self.channels.values() for c in own})
        ):
            alarm = f"notices-{number}"
            if problem := self._unsigned.get(channel):
                self._ctx.alarm(alarm, f"{problem}; then restart the service")
            else:
                self._ctx.spawn(self._deliver(keeper, channel, alarm))

    async def _deliver(self, keeper: Bookkeeper, channel: str, alarm: str) -> None:
        own, backoff = NOTICES.c.channel == channel, Backoff(1, BACKOFF_S_MAX)
        while True:
            positions = keeper.positions
            rows = await keeper.store.rows(NOTICES.select().where(own).order_by("id").limit(BATCH))
            if not rows:
                await keeper.moved_on(positions)
                continue
            try:
                if self._webhooks and channel in self._secrets:
                    for row in rows:
                        await self._webhooks.send(channel, row.event_id, msgspec.Raw(row.body))
                else:
                    loop = asyncio.get_running_loop()
                    await loop.run_in_executor(self._mailers, self._mail, channel, rows)
            except Exception as error:  # outermost: settlement must go on
                self._ctx.alarm(alarm, f"notices are not being delivered: {describe(error)}")
                await asyncio.sleep(backoff.next_s())
            else:
                await keeper.store.execute(NOTICES.delete().where(own, NOTICES.c.id <= rows[-1].id))
                self._ctx.alarm(alarm, "")
                backoff.reset()

    def _mail(self, address: str, rows: Sequence[sa.Row[Any]]) -> None:
        lines = []
        titles: Counter[str] = Counter()
        for row in rows:
            notice = msgspec.json.decode(row.body)
            titles[title := _words(notice["type"])] += 1
            lines += [title, *(f"  {_words(k)}: {v}" for k, v in notice["data"].items()), ""]
        subject = ", ".join(f"{title} ({count})" for title, count in titles.items())
        mail = Mail(f"{rows[0].event_id}.{len(rows)}", address, subject, "\n".join(lines))
        send_mail(self._ctx.config.smtp, self._ctx.path, mail)


def _words(name: str) -> str:
    return name.replace(".", " ").replace("_", " ").capitalize()
