"""Find the order that a FIX session had sent to the exchange, and not stored, before a crash.

With `overlap_commit`, a session sends a new order ahead of its store only if everything before it
is stored, including the note SENDS_AHEAD. So the store lacks at most one request that the exchange
has. Its MsgSeqNum is the stored `next_in`, and its answer lies after the stored stream position.

If the stream has an order of the session that no stored request explains, that number counts as
received. The counterparty is then never asked for it, just as if it had been stored first.
"""

from __future__ import annotations

import asyncio
from collections.abc import Container
from contextlib import aclosing, suppress

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1.order_service_pb2 import ExecutionReport
from exchange.cancellation import cancel_until_done
from exchange.client import ClientError, HistoryDivergedError
from exchange.client.errors import Fault
from exchange.model.store.namespaces import SESSION_SCOPES
from exchange.protocols.fix.codec import Field, fields, parse
from exchange.services.fix import restores
from exchange.services.fix.application.execution_reports.tracker import is_session_of
from exchange.services.fix.application.fields.values import decimal, price_text, scales
from exchange.services.fix.application.peer import newest_seq
from exchange.services.fix.application.translation.quotes import QUOTE_TYPES, QuoteRequest
from exchange.services.fix.config import Config
from exchange.services.fix.store import (
    LOST_ORDERS,
    OUTDATED,
    SENDS_AHEAD,
    SessionStore,
    StoredJournal,
    TakenOverError,
)
from exchange.services.runtime import Context, Shard

SEARCHES_MAX = 16
"""Sessions whose streams are read at once."""
LOGON_WAIT_S = 5.0
"""A Logon waits this long for its session's search, which then goes on without it."""

_RESENT_INSTEAD = frozenset({api.REJECT_REASON_DUPLICATE_CL_ORD_ID, api.REJECT_REASON_SYMBOL_MOVED})
"""An order with such a rejection has changed nothing, and its answer takes the request itself."""
_RESTORED = Fault("FAILED_PRECONDITION", "HISTORY_DIVERGED", "the log went back without a fork")


class LostOrderFinder:
    """Completes the stored FIX sessions that may lack an order. `connected` names those in use."""

    def __init__(
        self, ctx: Context[Config], store: SessionStore, connected: Container[str]
    ) -> None:
        self._ctx, self._store, self._connected = ctx, store, connected
        self._searches: dict[str, asyncio.Task[None]] = {}
        self._turns = asyncio.Semaphore(SEARCHES_MAX)

    def start(self) -> None:
        """Search for all sessions, so that the log is complete also if one never logs on again."""
        for comp_id in self._store.sessions_with_note(SENDS_AHEAD):
            self._search_of(comp_id)

    async def wait_for(self, comp_id: str) -> None:
        """Wait a while for a session's search, if it needs one. One that failed is repeated."""
        with suppress(*self._store.outages):  # The logon meets the outage too, and reports it.
            if comp_id not in self._connected and self._store.has_note(comp_id, SENDS_AHEAD):
                await asyncio.wait([self._search_of(comp_id)], timeout=LOGON_WAIT_S)

    def give_up(self, journal: StoredJournal) -> None:
        """End the search of a session whose Logon leads to no ResendRequest."""
        if (search := self._searches.pop(journal.comp_id, None)) is not None:
            cancel_until_done(search)
        text = f"message {journal.next_in}, if it was sent, may be an order that this log lacks"
        journal.log("event", text)
        journal.set_sends_ahead(sends_ahead=False)

    def _search_of(self, comp_id: str) -> asyncio.Task[None]:
        search = self._searches.get(comp_id)
        if search is None or search.done():
            search = self._searches[comp_id] = self._ctx.spawn(self._search(comp_id))
        return search

    async def _search(self, comp_id: str) -> None:
        try:
            async with self._turns:
                row = self._store.session(comp_id)
                if row is not None and comp_id not in self._connected:
                    await self._complete(self._store.open(comp_id), row.member)
        except (ClientError, TakenOverError, *self._store.outages) as error:
            self._ctx.log.warning("cannot tell whether %s has lost an order: %s", comp_id, error)
        except Exception:  # outermost: one session's fault must not restart the gateway
            self._ctx.log.exception("the search for a lost order of %s failed", comp_id)

    async def _complete(self, journal: StoredJournal, member: str) -> None:
        """Add the lost order, if there is one, and drop the note. Raises ClientError."""
        if not journal.sends_ahead:
            return
        order = None
        if not journal.notes(OUTDATED):  # Such a session must reset its numbers anyway.
            order = await self._find(journal, member)
        if order is not None:
            request = self._main_fields(order)
            answer = (17, order.exec_id), (37, order.order_id or "NONE")
            text = f"message {journal.next_in} was not stored, but reached the exchange: "
            journal.log("event", text + fields(*request, *answer))
            journal.next_in += 1
            journal.notes(LOST_ORDERS).put(order.exec_id, request)
        journal.set_sends_ahead(sends_ahead=False)
        journal.commit()

    async def _find(self, journal: StoredJournal, member: str) -> ExecutionReport | None:
        """The answer to the lost order. Raises the first error if a shard may hide one."""
        errors: list[ClientError] = []
        for shard in self._ctx.shards:
            try:
                if answer := await _unexplained_answer(shard, journal, member):
                    return answer
            except ClientError as error:
                errors.append(error)
        if errors:
            raise errors[0]
        return None

    def _main_fields(self, order: ExecutionReport) -> list[Field]:
        """The main fields of a NewOrderSingle, from the exchange's answer to it."""
        quantity = price = None
        if instrument := self._ctx.instrument_at(order.symbol, order.exec_id):
            price_scale, qty_decimals = scales(instrument)
            quantity = decimal(order.order_qty, qty_decimals)
            price = price_text(order.price, price_scale) if order.price else None
        names = (11, order.cl_ord_id), (1, order.account), (55, order.symbol)
        return [*names, (54, str(order.side)), (38, quantity), (44, price)]


async def _unexplained_answer(
    shard: Shard, journal: StoredJournal, member: str
) -> ExecutionReport | None:
    """A shard's answer to an order of the session that the store lacks. Raises ClientError."""
    order_sessions = journal.notes("order_sessions").items()
    opened = [(seq, number) for number, seq in order_sessions if is_session_of(shard, number)]
    if not opened:
        return None
    opened_seq, session_id = max(opened)  # Only the newest was open.
    if shard.is_down:
        raise shard.outage()
    # This write commits after every order that the shard has taken, so their answers are known.
    await shard.client.put_record(SESSION_SCOPES, "barrier", b"{}")
    end_seq = await newest_seq(shard.client, member)
    if shard.number in journal.notes(restores.TOPIC):  # The position and the ids mean nothing.
        raise ClientError(_RESTORED)
    stored_ids = _stored_ids(journal)
    start_seq = max(journal.position(shard.number) + 1, opened_seq)
    try:
        async with aclosing(shard.client.execution_pages(start_seq, member=member)) as pages:
            async for page in pages:
                for row in page.reports:
                    is_own = row.session_id == session_id
                    if is_own and _answers_new_order(row) and row.cl_ord_id not in stored_ids:
                        row.exec_id += shard.id_base
                        return row
                if page.seq >= end_seq:
                    break
    except HistoryDivergedError as error:
        if not error.fork_seq:
            raise
        # The position lies after a fork, so every later order is void.
    return None


def _stored_ids(journal: StoredJournal) -> set[str]:
    """The client order ids of the commands that the stored, unanswered requests lead to."""
    ids: set[str] = set()
    for request in map(parse, journal.unanswered):
        ids.update(QuoteRequest(request).open if request[35] in QUOTE_TYPES else [request[11]])
    return ids


def _answers_new_order(report: ExecutionReport) -> bool:
    has_moved_here = bool(report.first_order_id)
    if has_moved_here or report.poss_dup or report.reject_reason in _RESENT_INSTEAD:
        return False
    return report.exec_type in {api.EXEC_TYPE_NEW, api.EXEC_TYPE_REJECTED}
