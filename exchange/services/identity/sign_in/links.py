"""One-time links that prove control of a mail address. A token is @PURPOSE:SECRET."""

from __future__ import annotations

import re
import secrets
import time
from contextlib import suppress
from typing import Any

import sqlalchemy as sa

from exchange.client import ClientError
from exchange.errors import ClientFault, invalid
from exchange.rpc.access.identities import hash_secret, invalid_token
from exchange.services.identity.config import Config
from exchange.services.identity.notices.outbox import SECURITY, Notice, Outbox
from exchange.services.identity.schema import CONTACTS, LINKS
from exchange.services.identity.throttle import HOUR_S, Throttle, client_address
from exchange.services.identity.venue import console_url
from exchange.services.runtime import Context
from exchange.services.runtime.state.store import Store

SIGN_UP, RESET, EMAIL = "invitation", "reset", "email"
"""The purposes, named as in the console's address."""

RECOVERY = "recovery"
"""From the support desk. The console opens it as an invitation."""

SUBJECTS = {
    RECOVERY: "Set up your login again",
    SIGN_UP: "Finish opening your account",
    RESET: "Reset your password",
    EMAIL: "Confirm your mail address",
}
HOURLY_PER_RECIPIENT, HOURLY_PER_CLIENT = 3, 20
EMAIL_CHARS_MAX = 254
_EMAIL = re.compile(r"[\w%+'=-]+(\.[\w%+'=-]+)*@[a-z0-9-]+(\.[a-z0-9-]+)+", re.ASCII)


def normal_email(text: str) -> str:
    """The stored form of a mail address; "" if it is none."""
    local, _, domain = text.strip()[: EMAIL_CHARS_MAX + 1].lower().partition("@")
    with suppress(UnicodeError):  # the pattern then refuses it
        domain = domain.encode("idna").decode()
    email = f"{local}@{domain}"
    return email if len(email) <= EMAIL_CHARS_MAX and _EMAIL.fullmatch(email) else ""


def use_link(db: sa.Connection, link: sa.Row[Any]) -> None:
    """Use up a link, with all others to its address. Raises ClientFault if it has been used."""
    if not db.execute(LINKS.delete().filter_by(token_hash=link.token_hash)).rowcount:
        raise _dead_link()
    db.execute(LINKS.delete().filter_by(email=link.email))


class MailLinks:
    """Sends and checks the one-time links by which a user proves control of a mail address."""

    def __init__(self, ctx: Context[Config], store: Store, outbox: Outbox) -> None:
        self._ctx, self._store, self._outbox = ctx, store, outbox
        self._throttle = Throttle("requests for mail", HOUR_S)

    def checked(self, text: str) -> str:
        """The address to which a link is to go. The refusal is audited, so it does not quote it."""
        if not self._ctx.config.sends_mail:
            message = "this venue sends no mail; ask your broker or the venue for an invitation"
            raise ClientFault("FAILED_PRECONDITION", message)
        if not (email := normal_email(text)):
            raise invalid("email", "must be one address, such as name@example.com")
        return email

    async def request_or_refuse(
        self, purpose: str, email: str, user: str = "", uid: str = ""
    ) -> None:
        """As `request`, but raises StoreUnavailable if the database is down.

        The caller is then not promised a mail that would be lost, and the limits do not count it.
        """
        await self._store.rows(sa.select(1))
        self.request(purpose, email, user, uid)

    def request(self, purpose: str, email: str, user: str = "", uid: str = "") -> None:
        """Send a link in the background, so that timing does not show who has an account."""
        self._throttle.count(
            {
                (purpose, email): HOURLY_PER_RECIPIENT,
                client_address(): HOURLY_PER_CLIENT,
                purpose: self._ctx.config.hourly_links_max,
            }
        )
        self._ctx.spawn(self._send(purpose, email, user, uid))

    async def find(self, purpose: str, token: str) -> sa.Row[Any]:
        """A valid link. Raises ClientFault."""
        rows = await self._store.rows(LINKS.select().filter_by(token_hash=hash_secret(token)))
        if not (rows and token.startswith(f"@{purpose}:") and time.time() < rows[0].expires):
            raise _dead_link()
        if purpose not in {RESET, RECOVERY} and await self.owner(rows[0].email):
            raise _dead_link()
        return rows[0]

    async def owner(self, email: str) -> sa.Row[Any] | None:
        """The contact with an address. That of a removed user is deleted, which frees it."""
        contact = await self._outbox.contact(email=email)
        if contact and self._outbox.user_of(contact) is None:
            await self._store.execute(CONTACTS.delete().filter_by(uid=contact.uid))
            return None
        return contact

    async def _send(self, purpose: str, email: str, user: str, uid: str) -> None:
        try:
            await self.send(purpose, email, user, uid)
        except (ClientFault, ClientError) as fault:
            self._ctx.log.warning("a link was not sent: %s", fault)

    async def send(
        self, purpose: str, email: str, user: str, uid: str, *, by_staff: bool = False
    ) -> None:
        """Queue the mail with a link. Nobody waits for one from staff, so that lasts longer."""
        url, owner = await console_url(self._ctx), await self.owner(email)
        if purpose == RESET:
            if owner is None:
                return
            user, uid = owner.user, owner.uid
        elif owner and purpose != RECOVERY:
            text = f"This address already has an account. Sign in or reset your password at {url}/"
            notice = Notice(SECURITY, "You already have an account", text)
            await self._outbox.to_address(email, notice, owner.uid)
            return
        hours, within = (24, "a day") if by_staff else (1, "an hour")
        page = SIGN_UP if purpose == RECOVERY else purpose
        token = f"@{purpose}:{secrets.token_hex(32)}"
        row = LINKS.insert().values(
            token_hash=hash_secret(token), expires=time.time() + hours * HOUR_S
        )
        await self._store.execute(row.values(email=email, user=user, uid=uid))
        text = (
            f"{SUBJECTS[purpose]} within {within}:\n\n{url}/#{page}={token}\n\n"
            "If you did not ask for this, ignore this mail."
        )
        await self._outbox.to_address(email, Notice(SECURITY, SUBJECTS[purpose], text), uid)


def _dead_link() -> ClientFault:
    return invalid_token("the link is unknown, used or expired; ask for a new one")
