"""Who may log on to which session, and when."""

from __future__ import annotations

import asyncio
import time
from typing import cast

from prometheus_client import Counter, Gauge

from exchange.client import ClientError
from exchange.errors import ClientFault, Overloaded
from exchange.model.units import DAY_NS
from exchange.protocols.fix.acceptor import Acceptor, LogonRefusedError
from exchange.protocols.fix.codec import FixMessage, whole_number
from exchange.protocols.fix.connection import FixConnection
from exchange.protocols.fix.session import FixSession
from exchange.protocols.fix.validation import TagTolerance
from exchange.services.fix.application.dispatcher import Dispatcher
from exchange.services.fix.application.listings import Listings
from exchange.services.fix.application.member_reports import MemberReports
from exchange.services.fix.application.peer import Login, Peer, newest_seq
from exchange.services.fix.config import Config, SessionConfig
from exchange.services.fix.schedule import Schedule
from exchange.services.fix.store import OUTDATED, TOO_LOW, SessionStore, StoredJournal
from exchange.services.runtime import Context, Permission, Principal, Shard, require
from exchange.services.runtime.peers.margin_feed import MarginFeed

PRUNE_EVERY_S = 3600
STAFF = "staff:"
"""Before a member's name: the owner of a staff drop copy. No member has such a name."""


class Gateway:
    """The exchange's side of the acceptor."""

    def __init__(self, ctx: Context[Config], store: SessionStore) -> None:
        self._ctx = ctx
        self.store = store
        self.acceptor = Acceptor(
            ctx.config.comp_id,
            self,
            tls=ctx.tls(),
            clock=time.time,
            commit=store.commit,
            tolerance=self._tolerance,
        )
        self._listings = Listings(ctx)
        self._members = MemberReports(ctx)
        self._margins = MarginFeed(ctx)
        sessions = Gauge("lockstep_fix_sessions", "FIX sessions logged on.", registry=ctx.metrics)
        sessions.set_function(lambda: len(self.acceptor.connections))
        self._logons = Counter("lockstep_fix_logons", "FIX logons admitted.", registry=ctx.metrics)

    async def authenticate(self, logon: FixMessage, connection: FixConnection) -> Login:
        """Check credentials and schedule. Raises LogonRefusedError."""
        ctx = self._ctx
        try:
            principal = await self._principal(logon, connection)
            require(principal, Permission.MEMBER_READ)
            copied = "" if principal.member else self._copied_member(logon)
            event_seqs = {s.number: await _present(s, principal, copied) for s in ctx.shards}
        except (ClientFault, Overloaded, ClientError, LogonRefusedError) as error:
            raise self._refused(logon, str(error)) from error
        settings = ctx.config.sessions.get(logon[49], SessionConfig(principal.member))
        window = None
        if schedule := settings.schedule or ctx.config.schedule:
            window = Schedule(schedule).window(time.time())
            if window is None:
                raise self._refused(logon, f"the session is closed; its schedule is {schedule}")
        return Login(
            principal,
            event_seqs,
            window,
            drop_copy=settings.drop_copy or bool(copied) or logon.get(9406) == "Y",
            cancel_on_disconnect=settings.cancel_on_disconnect or logon.get(8013) == "Y",
            copied_member=copied,
        )

    def journal(self, user: Login, logon: FixMessage) -> StoredJournal:
        """Open the session, claiming its SenderCompID at first use. Raises LogonRefusedError."""
        name, row = logon[49], self.store.session(logon[49])
        member = user.principal.member or STAFF + user.copied_member
        if problem := self._refusal(name, member, row.member if row else ""):
            self._ctx.audit("refusal", user.principal, action="FIX Logon", detail=problem)
            raise self._refused(logon, problem)
        if row is None:
            resumes = logon.get(141) != "Y" and whole_number(logon.get(34, "")) != 1
            self.store.create(name, member, logon[8], user.event_seqs[0], resumes=resumes)
        elif row.begin_string != logon[8] and row.next_out > 1 and logon.get(141) != "Y":
            raise LogonRefusedError(
                f"{name} is a {row.begin_string} session; to change that send ResetSeqNumFlag=Y"
            )
        journal = self.store.open(name)
        journal.begin_string = logon[8]
        for shard, seq in user.event_seqs.items():
            if shard and seq and not journal.position(shard):
                journal.advance(shard, seq)
        if user.window and journal.reset_s < user.window[0]:
            journal.reset()
        elif logon.get(141) != "Y" and journal.notes(OUTDATED):
            # Going on would ask for lost orders again, and number reports as ones already read.
            raise LogonRefusedError(
                f"the sequence numbers of {name} were lost or restored from a backup; "
                "log on with ResetSeqNumFlag=Y"
            )
        elif logon.get(141) != "Y" and self._ctx.config.of(name).guard_resets:
            _guard_reset(journal, whole_number(logon.get(34, "")) or 0)
        self._logons.inc()
        return journal

    def application(
        self, user: Login, session: FixSession, connection: FixConnection
    ) -> Dispatcher:
        """The application of an admitted session."""
        journal = cast("StoredJournal", session.journal)
        peer = Peer(self._ctx, user, session, connection, journal, listings=self._listings)
        return Dispatcher(peer, self._members, self._margins)

    async def prune(self) -> None:
        """Delete old messages for as long as the service runs."""
        while True:
            before_ns = time.time_ns() - self._ctx.config.keep_days * DAY_NS
            for row in self.store.sessions():
                has_more = True
                while has_more:
                    has_more = self.store.prune(row.comp_id, before_ns)
                    await asyncio.sleep(0)
            await asyncio.sleep(PRUNE_EVERY_S)

    def _tolerance(self, name: str) -> TagTolerance:
        config = self._ctx.config.of(name)
        listed = frozenset((*config.ignore_tags, *config.echo_tags))
        return TagTolerance(config.unknown_tags == "ignore", listed)

    def _refused(self, logon: FixMessage, text: str) -> LogonRefusedError:
        """Silent for a running sequence: the client would count a Logout, and so skip a report."""
        name = logon[49]
        if logon.get(141) == "Y" or self._ctx.config.of(name).explain_refusals:
            return LogonRefusedError(text)
        row = self.store.session(name)
        if row is None or row.next_out == 1:
            return LogonRefusedError(text)
        return LogonRefusedError(f"{name}: {text}", silent=True)

    def _copied_member(self, logon: FixMessage) -> str:
        """Whose drop copy a member of staff logs on to."""
        settings = self._ctx.config.sessions.get(logon[49])
        if settings is not None and settings.staff:
            return settings.member
        if logon.get(9406) == "Y" and (member := logon.get(115)):
            return member
        raise LogonRefusedError(
            "staff can have only a drop copy: send DropCopy (9406) Y, and the member's name in "
            "OnBehalfOfCompID (115)"
        )

    async def _principal(self, logon: FixMessage, connection: FixConnection) -> Principal:
        address = connection.peer.rpartition(":")[0]
        self._ctx.auth.admit(connection.transport, address)
        key, secret = logon.get(553), logon.get(554)
        if not key and ":" in logon.get(96, ""):  # FIX 4.2 defines neither of those tags
            key, _, secret = logon[96].partition(":")
        if key and secret:
            return await self._ctx.auth.bearer(f"{key}:{secret}", address)
        tls = connection.transport.get_extra_info("ssl_object")
        if tls is not None and tls.getpeercert():
            return self._ctx.auth.certificate(tls, address)
        raise LogonRefusedError(
            "send an API key in Username (553) and its secret in Password (554), "
            "or KEY:SECRET in RawData (96); "
            "`exctl apikey create --member NAME` makes one"
        )

    def _refusal(self, name: str, member: str, owner: str) -> str:
        config = self._ctx.config
        settings = config.sessions.get(name)
        if settings is None and config.configured_only:
            return f"SenderCompID {name} is not configured; ask the operator to add it"
        if member != (STAFF * settings.staff + settings.member if settings else owner or member):
            return f"SenderCompID {name} belongs to another member; choose another"
        if owner and owner != member:
            return f"another member has used {name}; it needs `exctl fix reset {name} --forget`"
        if not (owner or settings) and self.store.count(member) >= config.member_sessions_max:
            return f"{member} has {config.member_sessions_max} SenderCompIDs; reuse one of them"
        if len(self.acceptor.connections) >= config.connections_max:
            return f"the gateway is at its limit of {config.connections_max} sessions"
        return ""


def _guard_reset(journal: StoredJournal, seq: int) -> None:
    """Refuse a client that has reset alone, also once its retries reach the expected number.

    It would get all kept reports again, and what it sent under lower numbers would be lost.
    """
    refused = journal.notes(TOO_LOW)
    if seq >= journal.next_in and seq - 1 != refused.get(0):
        if refused:
            refused.put(0, None)
        return
    text = (
        f"MsgSeqNum too low, expecting {journal.next_in} but received {seq}"
        if seq < journal.next_in
        else f"MsgSeqNum {seq} continues a sequence that was too low"
    ) + "; log on with ResetSeqNumFlag=Y, or have the operator set the numbers"
    refused.put(0, seq)
    journal.log("event", f"logon refused: {text}")
    journal.commit()
    raise LogonRefusedError(text, silent=seq != 1)


async def _present(shard: Shard, principal: Principal, member: str) -> int:
    if shard.number:  # which may not have the credentials yet
        status = await shard.if_up(shard.client.status())
        return status.last_seq if status else shard.heard_seq
    seq = await shard.if_up(newest_seq(shard.client_for(principal), member))
    return shard.heard_seq if seq is None else seq
