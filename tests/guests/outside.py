"""The mail server and the custodian that the venue on the guests talks to. They run on the desk."""

from __future__ import annotations

import asyncio
import base64
import hmac
import json
import ssl
import time
import uuid
from decimal import Decimal
from pathlib import Path

from aiohttp import web
from aiosmtpd.smtp import SMTP

from tests.customer_rig import Mailbox

SMTP_PORT, CUSTODIAN_PORT = 587, 8444
SECRET_FILE = "prod/services/vault.secret"
EVERYWHERE = "0.0.0.0"  # noqa: S104 - in the desk's own namespace


def _server_tls():
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain("outside-pki/desk.pem", "outside-pki/desk.key")
    return context


async def start_mail_server():
    box, tls = Mailbox(), _server_tls()
    await asyncio.get_running_loop().create_server(
        lambda: SMTP(box, hostname="mail", tls_context=tls, require_starttls=True),
        EVERYWHERE,
        SMTP_PORT,
    )
    return box


class Custodian:
    """Pays each withdrawal id once, at once. `payouts` has what it has paid, by id."""

    def __init__(self):
        self.payouts, self.deposited, self._failed = {}, Decimal(), set()

    async def start(self):
        app = web.Application()
        app.router.add_post("/", self._handle)
        await (runner := web.AppRunner(app, access_log=None)).setup()
        await web.TCPSite(runner, EVERYWHERE, CUSTODIAN_PORT, ssl_context=_server_tls()).start()

    @property
    def balance(self):
        return self.deposited - sum(Decimal(payout["amount"]) for payout in self.payouts.values())

    def signed(self, message):
        """The body and headers of a callback."""
        body, name, now = json.dumps(message), uuid.uuid4().hex, str(int(time.time()))
        key = Path(SECRET_FILE).read_text().strip().encode()
        signature = base64.b64encode(hmac.digest(key, f"{name}.{now}.{body}".encode(), "sha256"))
        return body, {
            "webhook-id": name,
            "webhook-timestamp": now,
            "webhook-signature": f"v1,{signature.decode()}",
        }

    async def _handle(self, request):
        message = await request.json()
        kind, name = message["type"], message.get("id")
        if kind == "balance.get":
            return web.json_response({"balance": str(self.balance)})
        if kind == "withdrawal.send" and name not in self._failed:
            self.payouts.setdefault(name, message)
        if kind == "withdrawal.cancel" and name not in self.payouts:
            self._failed.add(name)
        answer = {"id": name, "status": "absent", "recent": [*reversed(self.payouts)][:50]}
        if name in self.payouts:
            answer |= {"status": "completed", "reference": f"tx-{name}"}
        elif name in self._failed:
            answer |= {"status": "failed", "reason": "canceled"}
        return web.json_response(answer)
