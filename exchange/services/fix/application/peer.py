"""The state of a logged-on FIX counterparty, and the base class of its request handlers."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Coroutine, Iterable, Mapping
from contextlib import aclosing, suppress
from typing import Any, ClassVar, NamedTuple

from exchange.api.v1.common_pb2 import (
    REJECT_REASON_DUPLICATE_REQUEST_ID,
    REJECT_REASON_LIMIT_REACHED,
    REJECT_REASON_UNKNOWN_SYMBOL,
)
from exchange.cancellation import cancel_until_done
from exchange.client import AsyncClient, ClientError
from exchange.feeds.refdata.records import UnreadableRecord
from exchange.model.market.instrument import Instrument
from exchange.protocols.fix.codec import FIX42, FIXT11, Field, FixMessage, fields, precise_timestamp
from exchange.protocols.fix.connection import FixConnection
from exchange.protocols.fix.session import CLOSED, FULL_ROUTE, FixSession, reverse_route
from exchange.services.fix.application.fields import fix42
from exchange.services.fix.application.fields.field_policy import FieldPolicy
from exchange.services.fix.application.fields.parties import PartyFields, decode_parties
from exchange.services.fix.application.fields.values import RefusalError, required
from exchange.services.fix.application.instruments.listings import Block, ListingResolver, block_of
from exchange.services.fix.config import Config
from exchange.services.fix.store import StoredJournal
from exchange.services.runtime import Context, Permission, Principal, Shard

SUBSCRIPTIONS_MAX = 100
"""Per session. Each symbol of a market data request counts as one."""

_DIGITS_BY_PRECISION = {"s": 0, "ms": 3, "us": 6, "ns": 9}
# Values of BusinessRejectReason (380).
_OTHER_REASON = 0
_UNKNOWN_SECURITY = 2

Work = Coroutine[Any, Any, object]


class FixLogin(NamedTuple):
    """An authenticated FIX Logon: who logged on, and with which options.

    Attributes:
        event_seqs: each shard's newest event at the logon, by shard number.
        window: the start and end of the schedule's current window in Unix seconds, if there is one.
        copied_member: set if staff log on to that member's drop copy.
    """

    principal: Principal
    event_seqs: dict[int, int]
    window: tuple[float, float] | None
    drop_copy: bool
    cancel_on_disconnect: bool
    copied_member: str = ""


class _Subscription(NamedTuple):
    """A FIX session's running subscription, and how much it counts toward SUBSCRIPTIONS_MAX."""

    task: asyncio.Task[object]
    weight: int


class FixPeer:
    """A logged-on FIX counterparty: the session, settings, clients and tasks its handlers share.

    Attributes:
        client: calls the node's API with the member's rights and rate limits.
        clients: such a client for each single shard, by shard number. Like `client`, each has a
            connection of its own for long subscriptions, which is opened at first use.
        failure: the first error of a spawned task.
        config: the gateway's settings, overridden by the session's own.
        is_fix44: messages are written as FIX 4.4. For FIX 4.2, `write` then converts them.
        write: sends a message whose fields are already encoded.
        before_repeat: set by `mark_repeats`.
        time_digits: the decimals of a timestamp.
    """

    def __init__(
        self,
        ctx: Context[Any],
        login: FixLogin,
        session: FixSession,
        connection: FixConnection,
        journal: StoredJournal,
        *,
        listings: ListingResolver,
    ) -> None:
        self.ctx = ctx
        self.login = login
        self.session = session
        self.connection = connection
        self.journal = journal
        self.listings = listings
        self.config: Config = ctx.config.of(session.identity.remote)
        self.policy = FieldPolicy(self.config.ignore_tags, is_strict=self.config.strict_fields)
        self.is_fix44 = session.identity.begin_string != FIXT11
        self.is_fix42 = session.identity.begin_string == FIX42
        self.write = self._write_once = self._write_fix42 if self.is_fix42 else session.send
        self.before_repeat: Callable[[], None] | None = None
        self.time_digits = _DIGITS_BY_PRECISION[self.config.time_precision]
        session.use_precision(self.time_digits)
        if self.config.routing_ids:
            session.route = FULL_ROUTE
        self.client = ctx.connect(login.principal)
        self.clients = {
            shard.number: shard.connect(login.principal) if ctx.is_sharded else self.client
            for shard in ctx.shards
        }
        self.failure: BaseException | None = None
        self._tasks: set[asyncio.Task[object]] = set()
        self._subscriptions: dict[tuple[str, str], _Subscription] = {}  # by MsgType and request id

    def shared(self, shard: Shard) -> AsyncClient:
        """A shard's client with the member's rights, on the connection that all sessions share."""
        return shard.client_for(self.login.principal)

    def send(self, msg_type: str, *pairs: Field, resend: bool = True) -> None:
        """Encode fields and send them as one message."""
        self.write(msg_type, fields(*pairs), resend=resend)

    def reply(self, request: Mapping[int, str], msg_type: str, *pairs: Field) -> None:
        """Send the answer to a request, addressed to its sender if the session has routing ids."""
        route = reverse_route(request, FULL_ROUTE) if self.config.routing_ids else ""
        self.write(msg_type, route + fields(*pairs))

    def converted(self, msg_type: str, body: str) -> str:
        """Encoded fields as `write` sends them."""
        if not self.is_fix42:
            return body
        is_copy, echoed = self.login.drop_copy, self.config.echo_tags
        return fix42.convert(msg_type, body, is_copy=is_copy, echoed=echoed)

    def _write_fix42(self, msg_type: str, body: str, *, resend: bool = True) -> None:
        self.session.send(msg_type, self.converted(msg_type, body), resend=resend)

    def mark_repeats(self, before: Callable[[], None] | None) -> None:
        """Give all messages but News PossResend (97), and call `before` first. None ends that."""
        self.before_repeat = before
        self.write = self._write_once if before is None else self._write_repeat

    def _write_repeat(self, msg_type: str, body: str, *, resend: bool = True) -> None:
        body = self.converted(msg_type, body)
        if msg_type != "B" and self.before_repeat:
            self.before_repeat()
            body = fields((97, "Y")) + body
        self.session.send(msg_type, body, resend=resend)

    @property
    def is_over(self) -> bool:
        """Whether the session has ended with all its requests answered.

        Further reports are then left for the next logon, which may reset the sequence.
        """
        return self.session.state is CLOSED and not self.journal.unanswered

    async def stop_if_over(self) -> None:
        """If the session `is_over`, wait until its tasks are cancelled."""
        if self.is_over:
            await asyncio.Future()

    def parties(self, tags: str, source: str, *, names_session: bool) -> PartyFields:
        """An order's party fields, as this session's FIX version and settings report them."""
        return decode_parties(
            tags,
            source,
            is_fix44=self.is_fix44,
            names_session=names_session,
            routing=self.config.routing_ids,
        )

    def timestamp(self, ns: int | None = None) -> str:
        """Format a time, by default the present, in the session's precision."""
        return precise_timestamp(time.time_ns() if ns is None else ns, self.time_digits)

    async def pace(self) -> None:
        """Let other tasks run, and wait until the counterparty has read what was sent."""
        await asyncio.sleep(0)
        await self.connection.writable.wait()

    async def instrument(self, message: Mapping[int, str]) -> Instrument:
        """The instrument that a request or a bare Symbol (55) names. Raises RefusalError."""
        if isinstance(message, FixMessage):
            block = self.block(message)
            if block:
                return await self.resolve(block)
        symbol = required(message, 55)
        instrument = self.ctx.directory.instrument_by_symbol(symbol)
        if instrument is None:  # It may have been listed a moment ago.
            await self.ctx.sync()
            instrument = self.ctx.directory.instrument_by_symbol(symbol)
        if instrument is None:
            text = f"unknown Symbol (55) {symbol[:50]!r}; a SecurityListRequest lists them"
            raise RefusalError(text, REJECT_REASON_UNKNOWN_SYMBOL)
        return instrument

    def block(self, message: FixMessage) -> Block:
        """A request's Instrument block; empty if it has no more than a symbol."""
        return block_of(zip(message.tags, message.texts, strict=True), self.policy.ignored)

    def resolve_now(self, block: Block) -> Instrument:
        """Resolve an Instrument block without updating the directory. Raises RefusalError."""
        return self.listings.resolve(block, is_strict=self.config.strict_fields)

    async def resolve(self, block: Block) -> Instrument:
        """The instrument that an Instrument block names. Raises RefusalError."""
        if not self.needs_sync(block):
            with suppress(RefusalError):
                return self.resolve_now(block)
        await self.ctx.sync()
        return self.resolve_now(block)

    def needs_sync(self, block: Block) -> bool:
        """Whether `resolve_now` might miss that a block is ambiguous."""
        return self.listings.needs_sync(block, is_strict=self.config.strict_fields)

    def first_account(self) -> str:
        """The name of the account that takes orders without an Account (1)."""
        member = self.ctx.directory.member_by_name(self.login.principal.member)
        account = self.ctx.directory.account_by_name(member.member_id, "") if member else None
        return account.name if account else ""

    async def know(self, symbols: Iterable[str]) -> None:
        """Wait until the directory has the instruments that the exchange has reported on."""
        if not all(self.ctx.directory.instrument_by_symbol(symbol) for symbol in symbols if symbol):
            await self.ctx.sync()

    def answered(self, request: FixMessage, problem: str = "") -> None:
        """Remove an order request from the store, because its answer is about to be sent."""
        arrived_s = self.journal.unanswered.pop(request.raw, None)
        if self.ctx.traces is not None and arrived_s is not None:
            member = self.login.principal.member
            start_ns = int(arrived_s * 1e9)
            span_name = f"fix {request[35]}"
            self.ctx.traces.gateway(span_name, member, request.get(11, ""), start_ns, problem)

    def spawn(self, work: Work) -> asyncio.Task[object]:
        """Run a task that ends with the session. If it fails, the session ends."""
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._on_task_done)
        return task

    def subscribe(
        self,
        desk: FixRequestHandler,
        request: FixMessage,
        name: str,
        work: Callable[[], Work],
        weight: int = 1,
    ) -> None:
        """Run a subscription under the request id `name`. Raises RefusalError.

        If the subscription fails later, the handler `desk` rejects its request then.
        """
        running = self._subscriptions
        ended_keys = [key for key, subscription in running.items() if subscription.task.done()]
        for ended_key in ended_keys:
            del running[ended_key]
        key = (request[35], name)
        if key in running:
            text = f"request id {name[:50]!r} is in use; unsubscribe or choose another"
            raise RefusalError(text, REJECT_REASON_DUPLICATE_REQUEST_ID)
        running_weight = sum(subscription.weight for subscription in running.values())
        if running_weight + weight > SUBSCRIPTIONS_MAX:
            text = f"a session may hold {SUBSCRIPTIONS_MAX} subscriptions; open another session"
            raise RefusalError(text, REJECT_REASON_LIMIT_REACHED)

        async def run_or_refuse() -> None:
            try:
                await work()
            except* (ClientError, UnreadableRecord) as errors:
                desk.refuse(request, RefusalError(f"the request ended: {errors.exceptions[0]}"))

        task = self.spawn(run_or_refuse())
        running[key] = _Subscription(task, weight)

    def unsubscribe(self, request: FixMessage, name: str) -> None:
        """End the subscription with the request id `name`. Raises RefusalError if there is none."""
        subscription = self._subscriptions.pop((request[35], name), None)
        if subscription is None:
            raise RefusalError(f"no subscription has the request id {name[:50]!r}")
        cancel_until_done(subscription.task)

    async def close(self) -> None:
        """End all tasks and the connection to the exchange."""
        while self._tasks:
            for task in self._tasks:
                task.cancel()  # cancellation: this loop repeats it, also for new tasks
            await asyncio.wait(self._tasks, timeout=1)
        clients = {self.client, *self.clients.values()}
        await asyncio.gather(*(client.close() for client in clients))

    def _on_task_done(self, task: asyncio.Task[object]) -> None:
        self._tasks.discard(task)
        if task.cancelled():
            return
        error = task.exception()
        if error is not None:
            self.fail(error)

    def fail(self, error: BaseException) -> None:
        """End the session because of an error."""
        if isinstance(error, ClientError):
            self.session.abort(str(error))
        else:
            self.failure = self.failure or error
            self.session.abort("the gateway failed; log on again")


class FixRequestHandler:
    """Base class of the handlers that answer one FIX session's requests of certain MsgTypes."""

    permissions: ClassVar[Mapping[str, Permission]]
    """The handler's MsgTypes, with the permission that each needs."""

    def __init__(self, peer: FixPeer) -> None:
        self.peer = peer

    def takes(self, message: FixMessage) -> bool:
        """Whether this handler wants a message. The first handler that does gets it."""
        return True

    async def handle(self, message: FixMessage) -> None:
        """Answer a message while later ones wait. May raise RefusalError or ClientError."""
        raise NotImplementedError

    def refuse(self, message: FixMessage, error: RefusalError) -> None:
        """Answer a request that was not carried out, by default with a BusinessMessageReject."""
        is_unknown_symbol = error.reason == REJECT_REASON_UNKNOWN_SYMBOL
        reason = _UNKNOWN_SECURITY if is_unknown_symbol else _OTHER_REASON
        self.peer.session.business_reject(message, reason, str(error))

    def refuse_for(self, message: FixMessage, error: Exception) -> None:
        """Answer a request whose handling has raised any error."""
        if isinstance(error, RefusalError):
            self.refuse(message, error)
        elif isinstance(error, ClientError):
            self.refuse(message, RefusalError(str(error)))
        else:
            # Even a bug gets an answer. Otherwise the request would stay stored, and would fail
            # again at every logon.
            self.peer.ctx.log.error("cannot handle %r", message.redacted(), exc_info=error)
            self.refuse(message, RefusalError("the gateway failed on this request"))


async def newest_seq(client: AsyncClient, member: str) -> int:
    """The sequence number of the exchange's newest event. Staff must name a member."""
    async with aclosing(client.execution_pages(member=member, shared=True)) as pages:
        first_page = await anext(pages)
        return first_page.seq
