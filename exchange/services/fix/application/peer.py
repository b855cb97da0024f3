"""What the handlers of one logged-on session share."""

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
from exchange.protocols.fix.session import FULL_ROUTE, FixSession, reverse_route
from exchange.services.fix.application import fix42
from exchange.services.fix.application.field_policy import FieldPolicy
from exchange.services.fix.application.listings import Block, Listings, block_of
from exchange.services.fix.application.parties import Echo, echo
from exchange.services.fix.application.values import RefusalError, required
from exchange.services.fix.config import Config
from exchange.services.fix.store import StoredJournal
from exchange.services.runtime import Context, Permission, Principal, Shard

SUBSCRIPTIONS_MAX = 100
"""Per session. Each symbol of a market data request counts as one."""

_DIGITS = {"s": 0, "ms": 3, "us": 6, "ns": 9}

Work = Coroutine[Any, Any, object]


class Login(NamedTuple):
    """An authenticated Logon, with each shard's newest event then, and the schedule's window.

    `copied_member` is set if staff log on to that member's drop copy.
    """

    principal: Principal
    event_seqs: dict[int, int]
    window: tuple[float, float] | None
    drop_copy: bool
    cancel_on_disconnect: bool
    copied_member: str = ""


class Peer:
    """One counterparty.

    Attributes:
        client: acts with the member's rights and rate limits.
        clients: the same for each shard alone, by its number. Like `client`, they have a connection
            of their own for long subscriptions, which is opened at first use.
        failure: the first error of a spawned task.
        config: the gateway's settings, with the session's own in their place.
        is_fix44: messages are written as FIX 4.4. For FIX 4.2, `write` then converts them.
        write: sends encoded fields.
        time_digits: the decimals of a timestamp.
    """

    def __init__(
        self,
        ctx: Context[Any],
        login: Login,
        session: FixSession,
        connection: FixConnection,
        journal: StoredJournal,
        *,
        listings: Listings,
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
        self.write = self._write_fix42 if self.is_fix42 else session.send
        self.time_digits = _DIGITS[self.config.time_precision]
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
        self._subscriptions: dict[tuple[str, str], tuple[asyncio.Task[object], int]] = {}

    def shared(self, shard: Shard) -> AsyncClient:
        """As `clients`, on the connection that all sessions share."""
        return shard.client_for(self.login.principal)

    def send(self, msg_type: str, *pairs: Field, resend: bool = True) -> None:
        """Send a message of these fields."""
        self.write(msg_type, fields(*pairs), resend=resend)

    def reply(self, request: Mapping[int, str], msg_type: str, *pairs: Field) -> None:
        """As `send`, addressed to the request's sender if the session has routing ids."""
        route = reverse_route(request, FULL_ROUTE) if self.config.routing_ids else ""
        self.write(msg_type, route + fields(*pairs))

    def _write_fix42(self, msg_type: str, body: str, *, resend: bool = True) -> None:
        is_copy, echoed = self.login.drop_copy, self.config.echo_tags
        converted = fix42.convert(msg_type, body, is_copy=is_copy, echoed=echoed)
        self.session.send(msg_type, converted, resend=resend)

    def parties(self, tags: str, source: str, *, names_session: bool) -> Echo:
        """An order's parties as this session gets them."""
        is_fix44, routing = self.is_fix44, self.config.routing_ids
        return echo(tags, source, is_fix44=is_fix44, names_session=names_session, routing=routing)

    def timestamp(self, ns: int | None = None) -> str:
        """A time, by default the present, in the session's precision."""
        return precise_timestamp(time.time_ns() if ns is None else ns, self.time_digits)

    async def pace(self) -> None:
        """Let others run, and wait until the counterparty has read what was sent."""
        await asyncio.sleep(0)
        await self.connection.writable.wait()

    async def instrument(self, message: Mapping[int, str]) -> Instrument:
        """The instrument that a request or a bare Symbol (55) names. Raises RefusalError."""
        if isinstance(message, FixMessage) and (block := self.block(message)):
            return await self.resolve(block)
        symbol = required(message, 55)
        if (found := self.ctx.directory.instrument_by_symbol(symbol)) is None:
            await self.ctx.sync()
            if (found := self.ctx.directory.instrument_by_symbol(symbol)) is None:
                text = f"unknown Symbol (55) {symbol[:50]!r}; a SecurityListRequest lists them"
                raise RefusalError(text, REJECT_REASON_UNKNOWN_SYMBOL)
        return found

    def block(self, message: FixMessage) -> Block:
        """A request's Instrument block; empty if it has no more than a symbol."""
        return block_of(zip(message.tags, message.texts, strict=True), self.policy.ignored)

    def resolve_now(self, block: Block) -> Instrument:
        """As `resolve`, among the listings that the gateway has heard of."""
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
        """The name of the account that orders without one go to."""
        member = self.ctx.directory.member_by_name(self.login.principal.member)
        account = self.ctx.directory.account_by_name(member.member_id, "") if member else None
        return account.name if account else ""

    async def know(self, symbols: Iterable[str]) -> None:
        """Wait until the directory has the instruments that the exchange has reported on."""
        if not all(self.ctx.directory.instrument_by_symbol(name) for name in symbols if name):
            await self.ctx.sync()

    def answered(self, request: FixMessage, problem: str = "") -> None:
        """Stop keeping an order request, whose answer is about to be sent."""
        arrived_s = self.journal.unanswered.pop(request.raw, None)
        if self.ctx.traces is not None and arrived_s is not None:
            member, start_ns = self.login.principal.member, int(arrived_s * 1e9)
            name = f"fix {request[35]}"
            self.ctx.traces.gateway(name, member, request.get(11, ""), start_ns, problem)

    def spawn(self, work: Work) -> asyncio.Task[object]:
        """Run a task that ends with the session. If it fails, the session ends."""
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._on_done)
        return task

    def subscribe(
        self, desk: Desk, request: FixMessage, name: str, work: Callable[[], Work], weight: int = 1
    ) -> None:
        """Run a subscription under its request id. Raises RefusalError."""
        key, running = (request[35], name), self._subscriptions
        for ended in [key for key, (task, _) in running.items() if task.done()]:
            del running[ended]
        if key in running:
            text = f"request id {name[:50]!r} is in use; unsubscribe or choose another"
            raise RefusalError(text, REJECT_REASON_DUPLICATE_REQUEST_ID)
        if weight + sum(each for _, each in running.values()) > SUBSCRIPTIONS_MAX:
            text = f"a session may hold {SUBSCRIPTIONS_MAX} subscriptions; open another session"
            raise RefusalError(text, REJECT_REASON_LIMIT_REACHED)

        async def guarded() -> None:
            try:
                await work()
            except* (ClientError, UnreadableRecord) as errors:
                desk.refuse(request, RefusalError(f"the request ended: {errors.exceptions[0]}"))

        running[key] = self.spawn(guarded()), weight

    def unsubscribe(self, request: FixMessage, name: str) -> None:
        """End a subscription. Raises RefusalError if there is none."""
        if (found := self._subscriptions.pop((request[35], name), None)) is None:
            raise RefusalError(f"no subscription has the request id {name[:50]!r}")
        cancel_until_done(found[0])

    async def close(self) -> None:
        """End all tasks and the connection to the exchange."""
        while self._tasks:
            for task in self._tasks:
                task.cancel()  # cancellation: this loop repeats it, also for new tasks
            await asyncio.wait(self._tasks, timeout=1)
        await asyncio.gather(*(client.close() for client in {self.client, *self.clients.values()}))

    def _on_done(self, task: asyncio.Task[object]) -> None:
        self._tasks.discard(task)
        if not task.cancelled() and (error := task.exception()) is not None:
            self.fail(error)

    def fail(self, error: BaseException) -> None:
        """End the session because of an error."""
        if isinstance(error, ClientError):
            self.session.abort(str(error))
        else:
            self.failure = self.failure or error
            self.session.abort("the gateway failed; log on again")


class Desk:
    """Handles some message types for one session."""

    permissions: ClassVar[Mapping[str, Permission]]
    """Its message types, with the permission that each needs."""

    def __init__(self, peer: Peer) -> None:
        self.peer = peer

    def takes(self, message: FixMessage) -> bool:
        """Whether this desk wants a message. The first desk that does gets it."""
        return True

    async def handle(self, message: FixMessage) -> None:
        """Answer a message; later ones wait. May raise RefusalError or ClientError."""
        raise NotImplementedError

    def refuse(self, message: FixMessage, error: RefusalError) -> None:
        """Answer a message that was not carried out."""
        reason = 2 if error.reason == REJECT_REASON_UNKNOWN_SYMBOL else 0
        self.peer.session.business_reject(message, reason, str(error))


async def newest_seq(client: AsyncClient, member: str) -> int:
    """The sequence number of the exchange's newest event. Staff must name a member."""
    async with aclosing(client.execution_pages(member=member, shared=True)) as pages:
        return (await anext(pages)).seq
