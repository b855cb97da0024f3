"""Delivers queued notices at least once. A failing recipient delays no other for long."""

from __future__ import annotations

import asyncio
import ipaddress
import smtplib
import socket
import time
from collections.abc import Awaitable, Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from typing import Any

import aiohttp
import msgspec
import sqlalchemy as sa

from exchange.api.v1.customer_service_pb2 import LocalMail
from exchange.errors import OperatorFault
from exchange.services.identity.config import Config
from exchange.services.identity.notices.outbox import MAIL, SMS, WEBHOOK, Notice, Outbox
from exchange.services.identity.notices.phone_servicer import CODE_NOTICE
from exchange.services.identity.notices.sms_provider import SmsProvider
from exchange.services.identity.schema import DELIVERIES, PHONE_CODES
from exchange.services.identity.venue import mail_footer, venue_name
from exchange.services.runtime import Context
from exchange.services.runtime.outbound.mail import Mail, send_mail
from exchange.services.runtime.outbound.webhooks import TIMEOUT_S, Signer, post
from exchange.services.runtime.state.store import Store
from exchange.tls_trust import system_context

AT_ONCE = {MAIL: 4, WEBHOOK: 64, SMS: 4}
POLL_S = 2.0
BACKOFF_S_MAX = 3600
SMTP_PERMANENT = 500
SMS_CHARS_MAX, SMS_ATTEMPTS_MAX, SMS_FRESH_S = 160, 6, 3600
"""A provider may bill an attempt whose answer was lost, so there are few."""

SMS_LIMIT_POLL_S = 10.0
SMS_ALARM_USERS = 2
"""Apprise gives no reason for a failure, and that of one user may be due to the number."""

_NAT64 = ipaddress.ip_network("64:ff9b::/96")


def is_allowed(address: str, networks: Sequence[str]) -> bool:
    """Whether a user's webhook may go to an IP address. Raises ValueError for a name."""
    host = ipaddress.ip_address(address)
    if host in _NAT64:
        host = ipaddress.ip_address(host.packed[-4:])
    host = getattr(host, "ipv4_mapped", None) or host
    is_listed = any(host in ipaddress.ip_network(network) for network in networks)
    return is_listed or (host.is_global and not host.is_multicast)


class NoticeSender:
    """Delivers the queued notices to users by mail, webhook and SMS."""

    def __init__(self, ctx: Context[Config], store: Store, outbox: Outbox) -> None:
        self._ctx, self._store, self._outbox = ctx, store, outbox
        self._untexted: set[str] = set()  # the users with a failure since the last SMS went out
        # Waiting for a dead mail server must not take the threads that the services share.
        self._mailers = ThreadPoolExecutor(AT_ONCE[MAIL], "mail")
        ctx.cleanup.callback(self._mailers.shutdown, wait=False, cancel_futures=True)

    def start(self) -> None:
        """Deliver on the configured channels until the service stops."""
        if self._ctx.config.sends_mail:
            self._ctx.spawn(self._deliver(MAIL, self._mail))
        if self._ctx.config.webhooks:
            self._ctx.spawn(self._deliver(WEBHOOK, self._post))

    async def start_sms(self) -> None:
        """Also deliver by SMS, if that is configured. Raises OperatorFault for a wrong URL."""
        if sms := self._ctx.config.sms:
            provider = await asyncio.to_thread(SmsProvider, self._ctx.path(sms.url_file))
            threads = ThreadPoolExecutor(AT_ONCE[SMS], "sms")  # a dead provider takes no mail's
            self._ctx.cleanup.callback(threads.shutdown, wait=False, cancel_futures=True)
            self._ctx.spawn(self._deliver(SMS, partial(self._text, provider, threads)))
            self._ctx.spawn(self._watch_sms_limit())

    async def _watch_sms_limit(self) -> None:
        while True:
            await self._outbox.check_sms_limit()
            await asyncio.sleep(SMS_LIMIT_POLL_S)

    async def _deliver(self, channel: str, send: Callable[[Any], Awaitable[str]]) -> None:
        queued, column = self._outbox.queued[channel], DELIVERIES.c
        busy: set[str] = set()  # one delivery at a time per user

        async def attempt(row: sa.Row[Any]) -> None:
            result: dict[str, object] = {"due": None, "target": "", "body": b""}
            if problem := await send(row):
                growth = 6 if channel == SMS else 2
                due = time.time() + min(growth**row.attempts, BACKOFF_S_MAX)
                result = {"due": due, "attempts": row.attempts + 1}
            done = DELIVERIES.update().filter_by(id=row.id).values(problem=problem, **result)
            await self._store.execute(done)
            busy.remove(row.uid)
            queued.set()

        while True:
            queued.clear()
            ready = DELIVERIES.select().filter_by(channel=channel).where(column.due <= time.time())
            oldest = ready.where(column.uid.not_in(list(busy))).order_by("due", "created").limit(1)
            if len(busy) < AT_ONCE[channel] and (rows := await self._store.rows(oldest)):
                busy.add(rows[0].uid)
                self._ctx.spawn(attempt(rows[0]))
            else:
                with suppress(TimeoutError):
                    async with asyncio.timeout(POLL_S):
                        await queued.wait()

    async def _mail(self, row: sa.Row[Any]) -> str:
        """Why it must be tried again. A server's text may quote the address, so it is left out."""
        ctx, notice, problem = self._ctx, msgspec.json.decode(row.body, type=Notice), ""
        subject, text = f"{venue_name(ctx)}: {notice.subject}", notice.text + mail_footer(ctx)
        if ctx.config.mailbox:
            kept = LocalMail(recipient=row.target, subject=subject, text=text)
            kept.time.FromDatetime(notice.timestamp)
            self._outbox.mailbox.appendleft(kept)
            return ""
        mail = Mail(row.id, row.target, subject, text)
        try:
            await asyncio.get_running_loop().run_in_executor(
                self._mailers, send_mail, ctx.config.smtp, ctx.path, mail
            )
        except smtplib.SMTPRecipientsRefused as error:
            ((code, _),) = error.recipients.values()
            ctx.log.warning("the mail server refused the recipient of %s with %s", row.id, code)
            return f"SMTP {code}" if code < SMTP_PERMANENT else ""
        except smtplib.SMTPResponseException as error:
            problem = f"{type(error).__name__} {error.smtp_code}"
        except (OSError, OperatorFault) as error:
            problem = f"{type(error).__name__}: {error}"
        ctx.alarm("mail", problem and f"mail to users is not being delivered: {problem}")
        return problem

    async def _text(self, provider: SmsProvider, threads: ThreadPoolExecutor, row: Any) -> str:
        """Why it must be tried again. An SMS has only the subject, and never a link."""
        ctx, notice = self._ctx, msgspec.json.decode(row.body, type=Notice)
        if row.attempts >= SMS_ATTEMPTS_MAX or row.created + SMS_FRESH_S < time.time():
            ctx.log.warning("the SMS %s is given up after %s attempts", row.id, row.attempts)
            return ""
        if not await self._is_still_wanted(row, notice):
            return ""
        text = f"{venue_name(ctx)}: {notice.subject}"[:SMS_CHARS_MAX]
        loop = asyncio.get_running_loop()
        is_sent = await loop.run_in_executor(threads, provider.send, row.target, text)
        problem = "" if is_sent else "the provider refused a message or cannot be reached"
        if is_sent:
            self._untexted.clear()
        elif len(self._untexted) < SMS_ALARM_USERS:
            self._untexted.add(row.uid)
        is_outage = len(self._untexted) >= SMS_ALARM_USERS
        ctx.alarm("sms", f"SMS to users is not being delivered: {problem}" if is_outage else "")
        return problem

    async def _is_still_wanted(self, row: sa.Row[Any], notice: Notice) -> bool:
        if notice.type == CODE_NOTICE:
            own = PHONE_CODES.select().filter_by(uid=row.uid, phone=row.target)
            pending = await self._store.rows(own.where(PHONE_CODES.c.expires > time.time()))
            return any(one.code in notice.subject for one in pending)
        contact = await self._outbox.contact(uid=row.uid)
        return contact is not None and contact.phone == row.target

    async def _post(self, row: sa.Row[Any]) -> str:
        contact = await self._outbox.contact(uid=row.uid)
        if contact is None or contact.webhook_url != row.target:
            return ""  # the user has withdrawn that URL
        headers = Signer(contact.webhook_secret, is_users=True).headers(row.id, row.body)
        async with aiohttp.ClientSession(
            connector=aiohttp.TCPConnector(socket_factory=self._socket, ssl=system_context()),
            timeout=aiohttp.ClientTimeout(TIMEOUT_S),
        ) as http:
            return await post(http, row.target, row.body, headers)

    def _socket(self, info: aiohttp.AddrInfoType) -> socket.socket:
        """Judges the address that is being connected, so a name cannot resolve to another later."""
        family, kind, protocol, _, address = info
        if not is_allowed(address[0], self._ctx.config.webhook_networks):
            raise PermissionError("not a public address")
        return socket.socket(family, kind, protocol)
