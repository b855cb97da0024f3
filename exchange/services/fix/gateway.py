"""FIX logons: authentication, ownership of SenderCompIDs, schedules and sequence number checks."""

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
from exchange.services.fix.application.checkpoints import STAFF, SessionCheckpoints
from exchange.services.fix.application.dispatcher import FixRequestDispatcher
from exchange.services.fix.application.execution_reports.shared_feeds import MemberFeedRegistry
from exchange.services.fix.application.instruments.listings import ListingResolver
from exchange.services.fix.application.native_path.shared import NativePath
from exchange.services.fix.application.peer import FixLogin, FixPeer, newest_seq
from exchange.services.fix.config import Config, SessionConfig
from exchange.services.fix.lost_orders import LostOrderFinder, settle_gap
from exchange.services.fix.schedule import FixSessionSchedule
from exchange.services.fix.store import (
    NUMBERS_SET,
    OUTDATED,
    RECOVER,
    TOO_LOW,
    SessionStore,
    StoredJournal,
)
from exchange.services.runtime import Context, Permission, Principal, Shard, require
from exchange.services.runtime.peers.margin_feed import MarginFeed

PRUNE_EVERY_S = 3600


class FixGateway:
    """The FIX gateway: admits logons, opens their stored sessions and starts their applications.

    The acceptor calls `authenticate`, `journal` and `application` for each Logon, in that order.
    """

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
        self.lost_orders = LostOrderFinder(ctx, store, self.acceptor.connections)
        self._listings = ListingResolver(ctx)
        self.native = NativePath(ctx)
        ctx.metrics.register(self.native)
        self._members = MemberFeedRegistry(ctx, self.native.take_reports)
        self._margins = MarginFeed(ctx)
        sessions = Gauge("lockstep_fix_sessions", "FIX sessions logged on.", registry=ctx.metrics)
        sessions.set_function(lambda: len(self.acceptor.connections))
        self._logons = Counter("lockstep_fix_logons", "FIX logons admitted.", registry=ctx.metrics)

    async def authenticate(self, logon: FixMessage, connection: FixConnection) -> FixLogin:
        """Check a Logon's credentials and the session's schedule. Raises LogonRefusedError."""
        ctx = self._ctx
        try:
            principal = await self._principal(logon, connection)
            require(principal, Permission.MEMBER_READ)
            copied_member = "" if principal.member else self._copied_member(logon)
            event_seqs = {}
            for shard in ctx.shards:
                event_seqs[shard.number] = await _newest_event_seq(shard, principal, copied_member)
        except (ClientFault, Overloaded, ClientError, LogonRefusedError) as error:
            raise self._logon_error(logon, str(error)) from error
        settings = ctx.config.sessions.get(logon[49], SessionConfig(principal.member))
        schedule = settings.schedule or ctx.config.schedule
        window = None
        if schedule:
            window = FixSessionSchedule(schedule).window(time.time())
            if window is None:
                raise self._logon_error(logon, f"the session is closed; its schedule is {schedule}")
        await self.lost_orders.wait_for(logon[49])
        return FixLogin(
            principal,
            event_seqs,
            window,
            drop_copy=settings.drop_copy or bool(copied_member) or logon.get(9406) == "Y",
            cancel_on_disconnect=settings.cancel_on_disconnect or logon.get(8013) == "Y",
            copied_member=copied_member,
        )

    def journal(self, user: FixLogin, logon: FixMessage) -> StoredJournal:
        """Open the session, claiming its SenderCompID at first use. Raises LogonRefusedError."""
        try:
            return self._open_journal(user, logon)
        except self.store.outages as error:
            text = "the gateway's database is unavailable; try again shortly"
            raise LogonRefusedError(text, silent=not self._always_explains(logon)) from error

    def _open_journal(self, user: FixLogin, logon: FixMessage) -> StoredJournal:
        comp_id = logon[49]
        begin_string = logon[8]
        resets = logon.get(141) == "Y"  # ResetSeqNumFlag
        row = self.store.session(comp_id)
        member = user.principal.member or STAFF + user.copied_member
        problem = self._admission_problem(comp_id, member, owner=row.member if row else "")
        if problem:
            self._ctx.audit("refusal", user.principal, action="FIX Logon", detail=problem)
            raise self._logon_error(logon, problem)
        if row is None:
            resumes = not resets and whole_number(logon.get(34, "")) != 1
            self.store.create(comp_id, member, begin_string, user.event_seqs[0], resumes=resumes)
        elif row.begin_string != begin_string and row.next_out > 1 and not resets:
            raise LogonRefusedError(
                f"{comp_id} is a {row.begin_string} session; to change that send ResetSeqNumFlag=Y"
            )
        journal = self.lost_orders.open(comp_id)
        journal.begin_string = begin_string
        # On a shard that the session has never read, its reports start at this logon.
        for shard_number, seq in user.event_seqs.items():
            if shard_number and seq and not journal.position(shard_number):
                journal.advance(shard_number, seq)
        seq = whole_number(logon.get(34, "")) or 0
        if set_by_operator := journal.notes(NUMBERS_SET):
            set_by_operator.put(0, None)
            is_behind = False
        else:
            is_behind = self._is_behind(journal, member, seq)
        if _is_first_logon_of_window(journal.reset_s, user):
            journal.reset()
        elif not resets and (journal.notes(OUTDATED) or is_behind):
            # Going on would ask for lost orders again, and would give new reports sequence numbers
            # that the client has already read.
            raise LogonRefusedError(
                f"the sequence numbers of {comp_id} were lost or restored from a backup; "
                "log on with ResetSeqNumFlag=Y"
            )
        elif not resets and self._ctx.config.of(comp_id).guard_resets:
            _guard_reset(journal, seq)
        return journal

    def _is_behind(self, journal: StoredJournal, owner: str, logon_seq: int) -> bool:
        """Whether a Logon continues a sequence that the log knows of, and the store lacks."""
        if logon_seq <= journal.next_in:
            return False
        checkpoints = self.checkpoints(owner, journal.comp_id)
        if journal.notes(RECOVER) and checkpoints.traces():
            return True
        return any(checkpoints.is_ahead_of(journal, shard) for shard in self._ctx.shards)

    def checkpoints(self, owner: str, comp_id: str) -> SessionCheckpoints:
        """A stored session's checkpoints in the log."""
        return SessionCheckpoints(self._ctx, self.store.id, owner, comp_id)

    def application(
        self, user: FixLogin, session: FixSession, connection: FixConnection
    ) -> FixRequestDispatcher:
        """Create the dispatcher that handles an admitted session's application messages."""
        journal = cast("StoredJournal", session.journal)
        if problem := settle_gap(journal, cast("FixMessage", connection.first.result())):
            session.abort(problem)  # This Logout is in sequence, so the client may count it.
        else:
            self._logons.inc()
        peer = FixPeer(self._ctx, user, session, connection, journal, listings=self._listings)
        return FixRequestDispatcher(peer, self._members, self._margins, self.native)

    async def prune(self) -> None:
        """Delete stored messages older than `keep_days`, for as long as the service runs."""
        while True:
            before_ns = time.time_ns() - self._ctx.config.keep_days * DAY_NS
            for row in self.store.sessions():
                has_more = True
                while has_more:
                    has_more = self.store.prune(row.comp_id, before_ns)
                    await asyncio.sleep(0)
            await asyncio.sleep(PRUNE_EVERY_S)

    def _tolerance(self, comp_id: str) -> TagTolerance:
        config = self._ctx.config.of(comp_id)
        listed_tags = frozenset((*config.ignore_tags, *config.echo_tags))
        return TagTolerance(config.unknown_tags == "ignore", listed_tags)

    def _logon_error(self, logon: FixMessage, text: str) -> LogonRefusedError:
        """Build the error that refuses a Logon.

        A client that continues a sequence gets no Logout: it would count that message, and so skip
        a report.
        """
        comp_id = logon[49]
        if self._always_explains(logon):
            return LogonRefusedError(text)
        row = self.store.session(comp_id)
        if row is None or row.next_out == 1:
            return LogonRefusedError(text)
        return LogonRefusedError(f"{comp_id}: {text}", silent=True)

    def _always_explains(self, logon: FixMessage) -> bool:
        return logon.get(141) == "Y" or bool(self._ctx.config.of(logon[49]).explain_refusals)

    def _copied_member(self, logon: FixMessage) -> str:
        """The member whose drop copy a staff Logon asks for. Raises LogonRefusedError."""
        settings = self._ctx.config.sessions.get(logon[49])
        if settings is not None and settings.staff:
            return settings.member
        on_behalf_of = logon.get(115)
        if logon.get(9406) == "Y" and on_behalf_of:
            return on_behalf_of
        raise LogonRefusedError(
            "staff can have only a drop copy: send DropCopy (9406) Y, and the member's name in "
            "OnBehalfOfCompID (115)"
        )

    async def _principal(self, logon: FixMessage, connection: FixConnection) -> Principal:
        """Authenticate by API key, or else by TLS client certificate."""
        address, _, _ = connection.peer.rpartition(":")
        self._ctx.auth.admit(connection.transport, address)
        key = logon.get(553)
        secret = logon.get(554)
        # FIX 4.2 defines neither Username (553) nor Password (554), so its clients use RawData.
        if not key and ":" in logon.get(96, ""):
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

    def _admission_problem(self, comp_id: str, member: str, owner: str) -> str:
        """Why a member may not log on under a SenderCompID, or "" if it may.

        `owner` is the member in the stored session, or "" if the SenderCompID is new.
        """
        config = self._ctx.config
        settings = config.sessions.get(comp_id)
        if settings is None and config.configured_only:
            return f"SenderCompID {comp_id} is not configured; ask the operator to add it"
        if settings is None:
            allowed_member = owner or member
        elif settings.staff:
            allowed_member = STAFF + settings.member
        else:
            allowed_member = settings.member
        if member != allowed_member:
            return f"SenderCompID {comp_id} belongs to another member; choose another"
        if owner and owner != member:
            return (
                f"another member has used {comp_id}; it needs `exctl fix reset {comp_id} --forget`"
            )
        is_new_claim = not (owner or settings)
        if is_new_claim and self.store.count(member) >= config.member_sessions_max:
            return f"{member} has {config.member_sessions_max} SenderCompIDs; reuse one of them"
        if len(self.acceptor.connections) >= config.connections_max:
            return f"the gateway is at its limit of {config.connections_max} sessions"
        return ""


def _is_first_logon_of_window(reset_s: int, login: FixLogin) -> bool:
    """Whether the sequence numbers were last reset before the schedule's current window began."""
    if login.window is None:
        return False
    start_s, _ = login.window
    return reset_s < start_s


def _guard_reset(journal: StoredJournal, seq: int) -> None:
    """Refuse a client that has reset its sequence numbers without ResetSeqNumFlag.

    It is still refused once its retries have counted up to the expected number. Otherwise it would
    get all stored reports again, and what it sent under lower numbers would be lost.
    """
    refusals = journal.notes(TOO_LOW)
    is_too_low = seq < journal.next_in
    follows_refused_logon = seq - 1 == refusals.get(0)
    if not (is_too_low or follows_refused_logon):
        if refusals:
            refusals.put(0, None)
        return
    if is_too_low:
        text = f"MsgSeqNum too low, expecting {journal.next_in} but received {seq}"
    else:
        text = f"MsgSeqNum {seq} continues a sequence that was too low"
    text += "; log on with ResetSeqNumFlag=Y, or have the operator set the numbers"
    refusals.put(0, seq)
    journal.log("event", f"logon refused: {text}")
    journal.commit()
    raise LogonRefusedError(text, silent=seq != 1)


async def _newest_event_seq(shard: Shard, principal: Principal, member: str) -> int:
    """A shard's newest event, or the last one that the gateway heard of if the shard is down."""
    # Only the home shard is asked with the client's credentials. Others may not have them yet.
    if shard.number:
        status = await shard.if_up(shard.client.status())
        return status.last_seq if status else shard.heard_seq
    seq = await shard.if_up(newest_seq(shard.client_for(principal), member))
    return shard.heard_seq if seq is None else seq
