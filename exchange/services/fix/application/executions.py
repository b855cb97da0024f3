"""Follow the member's execution stream, and report what belongs to this FIX session.

The stream is the only source of reports, so its position says what has been reported. An order
belongs to the FIX session if one of its order sessions at the exchange entered it. Reading stops
at a disconnect and resumes at the next logon. Each shard has its own stream and position. Live
reports come from a feed that the member's sessions share; earlier ones are read separately.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping, Sequence
from contextlib import aclosing, suppress

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1 import order_service_pb2 as pb
from exchange.client import (
    AuthenticationError,
    HistoryDivergedError,
    InvalidRequestError,
    OverloadedError,
    PermissionDeniedError,
    RefusedError,
    SeqNotAvailableError,
    UnavailableError,
)
from exchange.client.shards.arrivals import MovedOrderBarrier
from exchange.model.orders.forced import forced_cause
from exchange.model.store.histories import Fork
from exchange.model.store.shard_transfer import SESSION_BITS
from exchange.model.store.shards import shard_number
from exchange.model.units import NS_PER_S
from exchange.protocols.fix.codec import FixMessage, timestamp
from exchange.protocols.fix.session import CLOSED
from exchange.protocols.fix.tags import Tag
from exchange.protocols.gateway_link.reports import AnyReport, PlainReport
from exchange.services.fix import restores
from exchange.services.fix.application.commands import LiveOrder
from exchange.services.fix.application.mass_cancel_parts import MassCancelParts, Part
from exchange.services.fix.application.member_reports import RETRY_S, Follower, Member
from exchange.services.fix.application.naming import Naming, identity, stated_order_id
from exchange.services.fix.application.peer import Peer, newest_seq
from exchange.services.fix.application.quotes import QuoteRequest
from exchange.services.fix.application.rejects import reject
from exchange.services.fix.application.report_pages import Row, Stretch, stretches
from exchange.services.fix.application.reports import ORD_STATUS, Reporter
from exchange.services.runtime import Shard
from exchange.services.runtime.state.rewinding import known_forks, last_kept

LIVE_ORDERS_MAX = 50_000
"""Open orders cached per session. A replace of any other order asks the exchange first."""

_ACKNOWLEDGED = frozenset({api.EXEC_TYPE_NEW, api.EXEC_TYPE_REPLACED})
_REFUSED = frozenset({api.EXEC_TYPE_REJECTED, api.EXEC_TYPE_CANCEL_REJECTED})
_DUPLICATE = api.REJECT_REASON_DUPLICATE_CL_ORD_ID


class Executions:
    """See the module docstring.

    Attributes:
        waiting: requests whose answer is expected on the stream, by client order id.
        targets: on a sharded venue, the shards that each of those went to.
        answered: set when `waiting` has shrunk.
        order_sessions: the event at which each of its order sessions was opened, by id.
        queued: gives the client order ids that wait to be sent to a shard.
        live: its open orders by client order id.
    """

    def __init__(self, peer: Peer, member: Member) -> None:
        self.peer = peer
        self._member = member
        self._followers: dict[Shard, Follower] = {}
        self.reporter = Reporter(peer)
        self.naming = Naming(peer)
        self._arrivals = MovedOrderBarrier(
            peer.ctx.shards, lambda shard: peer.journal.position(shard.number), _present
        )
        self.waiting: dict[str, FixMessage] = {}
        self.targets: dict[str, Sequence[Shard]] = {}
        self.parts = MassCancelParts(peer.journal)
        self.answered = asyncio.Event()
        self.order_sessions = peer.journal.notes("order_sessions")
        self.live: dict[str, LiveOrder] = {}
        self.queued: dict[Shard, Callable[[], set[str]]] = {}
        self._quotes: dict[str, QuoteRequest] = {}
        self._epochs: dict[Shard, int] = {}
        self._crossed = peer.journal.notes("forks")
        self._restored = peer.journal.notes(restores.TOPIC)
        self._owned = set(self.order_sessions)
        for session_id in self._owned:
            member.owners.add(session_id, self)

    def own(self, logon: pb.LogonAck) -> None:
        """Report the orders of a new order session."""
        self.order_sessions.put(logon.session_id, max(logon.seq, 1))
        self._owned.add(logon.session_id)
        self._member.owners.add(logon.session_id, self)

    def close(self) -> None:
        """Leave the member's indexes, after all tasks have ended."""
        self.expect_nothing()
        while self._owned:
            self._member.owners.remove(self._owned.pop(), self)

    async def catch_up(self, shards: Sequence[Shard]) -> list[Shard]:
        """Report up to the present. Returns the shards that are left out because they are down."""
        return [s for s in shards if await s.if_up(self.read(s)) is None]

    async def follow(self, shard: Shard) -> None:
        """Report events for ever."""
        prefix = self.naming.source_prefix
        while True:
            follower = self._followers[shard] = self._member.join(shard, self, prefix)
            try:
                await follower.feed.started.wait()
                joined = follower.feed.seq
                if await self.read(shard, None if follower.is_dropped else joined) < joined:
                    follower.drop()  # the log has gone back, and the feed is about to learn it
                while (stretch := await follower.next()) is not None:
                    with suppress(UnavailableError, OverloadedError):
                        await self._take(shard, stretch)
                        await self.peer.connection.writable.wait()
                        continue
                    break  # the stretch is read again
            finally:
                follower.drop()
            await asyncio.sleep(RETRY_S / 10)

    def _leave_feed(self, shard: Shard) -> None:
        """The feed's position must not stand for this session's, which is about to go back."""
        if follower := self._followers.get(shard):
            follower.drop()

    async def read(self, shard: Shard, up_to: int | None = None) -> int:
        """Report up to an event or the present, on an own stream. Calls may run at once."""
        peer, journal, client = self.peer, self.peer.journal, self.peer.shared(shard)
        member = self._member.copied
        while True:
            start = journal.position(shard.number) + 1
            try:
                end = await newest_seq(client, member) if up_to is None else up_to
                if shard.number and not journal.position(shard.number):  # down at the first logon
                    journal.advance(shard.number, await newest_seq(client, member))
                if shard.number in self._restored:
                    await self._skip_restored(shard)
                    end = min(end, await newest_seq(client, member))
                start = journal.position(shard.number) + 1
                prefix = self.naming.source_prefix
                pages = client.execution_pages(
                    start, member=member, shared=True, source_prefix=prefix
                )
                async with aclosing(pages):
                    async for page in pages:
                        for stretch in stretches(shard, page):
                            await self._take(shard, stretch)
                        if page.seq >= end:
                            return end
                        await peer.connection.writable.wait()
            except (UnavailableError, OverloadedError):
                await asyncio.sleep(RETRY_S / 10)
            except (AuthenticationError, PermissionDeniedError):
                if not shard.number:
                    raise
                await asyncio.sleep(RETRY_S)  # the mirror is behind; a revocation ends the session
            except HistoryDivergedError:
                await self._rewind(shard)
            except SeqNotAvailableError as error:
                self._skip_missing(shard, start, error)
            up_to = None  # the log may have gone back

    async def _skip_restored(self, shard: Shard) -> None:
        newest = await newest_seq(self.peer.shared(shard), self._member.copied)
        if shard.number in self._restored:  # else another reader has announced it
            self._skip(shard, restored_to=newest)

    def _skip_missing(self, shard: Shard, start: int, error: SeqNotAvailableError) -> None:
        position = self.peer.journal.position(shard.number)
        if position < start - 1 or (position >= start and position >= error.oldest_seq - 1):
            return  # another reader has announced it
        if position > error.newest_seq:
            self._skip(shard, restored_to=error.newest_seq)
        else:
            self._skip(shard, oldest_seq=error.oldest_seq)

    def knows_forks(self, shard: Shard, epoch: int) -> bool:
        """Whether `forks_ahead` is complete while this primary leads, without asking it."""
        follower = self._followers.get(shard)
        return follower is not None and not follower.is_dropped and follower.feed.epoch == epoch

    def forks_ahead(self, shard: Shard) -> list[Fork]:
        """The forks that this session has not been told of."""
        position = self.peer.journal.position(shard.number)
        return [fork for fork in shard.forks if position < fork.first_seq]

    async def take_repeat(self, shard: Shard, result: pb.CommandResult) -> None:
        """Answer a request from a result that says that the exchange knew it already."""
        if result.reports:
            report = result.reports[0]
            report.id_scope = self.naming.scope  # it has the order's, which may have changed
            report.exec_id += shard.id_base
            self._on_refusal(report, (await self._originals(shard, [report])).get(report.exec_id))
        else:
            result.mass_cancel_report.id_scope = self.naming.scope
            self._on_mass_cancel(shard, result.mass_cancel_report)
        self.answered.set()

    async def _rewind(self, shard: Shard) -> None:
        """Go back to the last event that is still in the log. The fork is announced when read."""
        await asyncio.sleep(RETRY_S / 10)
        with suppress(UnavailableError, OverloadedError):  # the stream is refused again
            await shard.sync()
        self._leave_feed(shard)
        journal, base = self.peer.journal, shard.id_base
        if fork := shard.fork_of(journal.position(shard.number)):
            own = (key for key in self._crossed if shard_number(key) == shard.number)
            known = {key - base: self._crossed[key] for key in own}
            journal.advance(shard.number, last_kept(fork, known, shard.forks))
            for first_seq in known.keys() - known_forks(shard.forks).keys():
                self._crossed.put(first_seq + base, None)
            self.reporter.forget(with_terms=False)

    def _cross(self, shard: Shard, fork: Fork) -> None:
        """Every kept event has been reported, so a request that was sent and waits is lost."""
        peer, base = self.peer, shard.id_base
        self._crossed.put(fork.first_seq + base, fork.fork_seq)
        self.live.clear()
        for session_id, opened in list(self.order_sessions.items()):
            if _is_of(shard, session_id) and fork.fork_seq < opened < fork.first_seq:
                self.order_sessions.put(session_id, None)
        moment = timestamp(*divmod(fork.fork_ts_ns, NS_PER_S))
        text = (
            f"{f'shard {shard.name}' if shard.name else 'the exchange'} was restored to "
            f"{moment}; reports of later events are void and the next ones follow; "
            f"fork_seq={fork.fork_seq + base} first_seq={fork.first_seq + base} "
            f"last_order_id={fork.last_order_id} last_trade_id={fork.last_trade_id}"
        )
        peer.send("B", (148, "History forked"), (33, 1), (58, text))
        unsent, text = self.queued[shard](), "not entered: lost when the exchange was restored"
        for key in [key for key in self.waiting if shard in self.targets.get(key, [shard])]:
            if key not in unsent and (request := self.answer(key, text)):
                reject(peer, request, 0, text)

    def _skip(self, shard: Shard, *, restored_to: int | None = None, oldest_seq: int = 0) -> None:
        self._leave_feed(shard)
        peer, journal = self.peer, self.peer.journal
        position = journal.position(shard.number)
        if restored_to is not None:
            text = "the exchange was restored to an earlier state"
            journal.advance(shard.number, min(position, restored_to))
            self._restored.put(shard.number, None)
            self.live.clear()
            self.reporter.forget()
            for session_id in list(self.order_sessions):
                if _is_of(shard, session_id):
                    self.order_sessions.put(session_id, None)
        else:
            text = "the exchange no longer keeps all events since this session's last report"
            journal.advance(shard.number, max(position, oldest_seq - 1))
        text += "; reconcile with OrderMassStatusRequest and TradeCaptureReportRequest"
        peer.send("B", (148, "Reports may be missing"), (33, 1), (58, text))
        for key in [key for key in self.waiting if shard in self.targets.get(key, [shard])]:
            self.answer(key, "outcome unknown")
            peer.send("B", (148, "Outcome unknown"), (33, 1), (58, f"check request {key}"))
        self.answered.set()

    def take_now(self, shard: Shard, stretch: Stretch) -> bool:
        """Report rows whose symbols and forks the feed knows, unless that needs waiting."""
        if stretch.arrival_ns or self._is_over() or not self.peer.connection.writable.is_set():
            return False
        for row in stretch.rows:
            if type(row) is not PlainReport or row.orig_cl_ord_id:  # no other needs a lookup
                if self.waiting and self._lookups(shard, stretch.rows):
                    return False
                break
        self._report(shard, stretch, {})
        return True

    def _is_over(self) -> bool:
        """Further reports are left for the next logon, which may reset the sequence."""
        return self.peer.session.state is CLOSED and not self.peer.journal.unanswered

    async def _take(self, shard: Shard, stretch: Stretch) -> None:
        if not stretch.rows and stretch.seq <= self.peer.journal.position(shard.number):
            return
        if stretch.arrival_ns:
            await self._arrivals.wait(shard, stretch.arrival_ns)
        if self._epochs.get(shard) != stretch.epoch:  # a fork starts with a new leader
            await shard.sync()
            self._epochs[shard] = stretch.epoch
        await self.peer.know({row.symbol for row in stretch.rows})
        originals = await self._originals(shard, stretch.rows)
        if self._is_over():
            await asyncio.Future()
        self._report(shard, stretch, originals)

    def _report(self, shard: Shard, stretch: Stretch, originals: dict[int, api.Order]) -> None:
        """In one step, so that the reports and the position reach the same commit."""
        journal, base, rows = self.peer.journal, shard.id_base, stretch.rows
        start = journal.position(shard.number)
        if rows and rows[0].exec_id <= start + base:
            rows = [row for row in rows if row.exec_id > start + base]
        terms = {}
        for row in rows:
            if type(row) is pb.ExecutionReport and row.HasField("terms"):
                terms[row.exec_id] = row
        forks = shard.forks and [x for x in self.forks_ahead(shard) if x.first_seq <= stretch.seq]
        for row in rows:
            while forks and forks[0].first_seq <= row.exec_id - base:
                self._cross(shard, forks.pop(0))
            original = originals.get(row.exec_id) if originals else None
            if isinstance(row, PlainReport):
                self._on_event(row, terms, original)
            elif isinstance(row, pb.MassCancelReport):
                self._on_mass_cancel(shard, row)
            elif row.poss_dup or row.exec_type in _REFUSED:
                self._on_refusal(row, original)
            else:
                self._on_event(row, terms, original)
        for fork in forks:
            self._cross(shard, fork)
        journal.advance(shard.number, max(start, stretch.seq))
        self.answered.set()

    async def _originals(self, shard: Shard, rows: list[Row]) -> dict[int, api.Order]:
        """By event, the orders that waiting requests mean, where the reports do not say enough."""
        found, client = {}, self.peer.shared(shard)
        for exec_id, query in self._lookups(shard, rows):
            try:
                found[exec_id] = (await client.call(query)).order
            except (RefusedError, InvalidRequestError, SeqNotAvailableError):
                continue  # the id names no order, or several
        return found

    def _lookups(self, shard: Shard, rows: list[Row]) -> list[tuple[int, pb.GetOrderRequest]]:
        found = []
        for report in rows:
            request = self.waiting.get(report.cl_ord_id)
            if request is None or isinstance(report, pb.MassCancelReport):
                continue
            if report.exec_type == api.EXEC_TYPE_CANCEL_REJECTED:
                if not (shard.name and report.order_id):  # else it lacks the first order id
                    continue
                query = pb.GetOrderRequest(order_id=report.order_id)
            elif report.poss_dup or report.reject_reason == _DUPLICATE:
                query = self.naming.lookup(report.cl_ord_id, 0, request)
            elif self._has_canceled(request, report) is None:
                query = self.naming.lookup(request[41], 0, request)
            else:
                continue
            found.append((report.exec_id, query))
        return found

    def _has_canceled(self, request: FixMessage, report: AnyReport) -> bool | None:
        """Whether a cancel report answers the request of its id; None if only a lookup can tell.

        Such a report has the order's scope, not the request's, so another session may have sent it.
        """
        if report.exec_type != api.EXEC_TYPE_CANCELED or not report.orig_cl_ord_id:
            return False
        if not self.naming.form.has_identity:
            return True
        if request[35] not in {"F", "G"}:
            return False
        if stated := stated_order_id(request):
            return stated in {report.order_id, report.first_order_id}
        if self.naming.is_for(request, report):
            return request.get(41) == report.orig_cl_ord_id or None
        return False if request.get(41) in self.live else None

    def _answers(self, report: AnyReport, meant: api.Order | None) -> bool:
        """Whether an acknowledgement is that of the request that waits under its id."""
        request = self.waiting[report.cl_ord_id]
        if report.exec_type == api.EXEC_TYPE_NEW:
            return report.session_id in self.order_sessions and self.naming.is_for(request, report)
        if report.exec_type != api.EXEC_TYPE_CANCELED:
            return bool(report.orig_cl_ord_id) and self.naming.is_for(request, report)
        if (is_answer := self._has_canceled(request, report)) is not None:
            return is_answer
        if meant:
            return identity(meant) == identity(report)
        return request.get(41) == report.orig_cl_ord_id

    def wait_for(self, key: str, request: FixMessage) -> None:
        """Expect the answer to a command on the stream."""
        self.waiting[key] = request
        self._member.askers.add(key, self)

    def expect(self, request: FixMessage, quotes: QuoteRequest | None) -> None:
        """Wait for the answer to a request, or to each side of its quotes."""
        for key in quotes.open if quotes else (request[11],):
            self.wait_for(key, request)
            if quotes:
                self._quotes[key] = quotes
            if self.peer.ctx.is_sharded:
                self.targets[key] = self._likely_targets(
                    request, quotes.open[key] if quotes else request
                )

    def _likely_targets(self, request: FixMessage, entry: Mapping[int, str]) -> Sequence[Shard]:
        ctx = self.peer.ctx
        is_for_all = request.get(530) == "7" or (request[35] == "Z" and Tag.Symbol not in entry)
        return ctx.shards if is_for_all else [ctx.shard_of(entry.get(55, ""))]

    def is_stuck(self, key: str) -> bool:
        """Whether the answer to a command has to wait for a shard that is down."""
        return any(shard.is_down for shard in self.targets.get(key, ()))

    def forget(self, request: FixMessage) -> None:
        """Stop waiting for a request. It stays unanswered."""
        for key in [key for key, known in self.waiting.items() if known is request]:
            self._member.askers.remove(key, self)
            for table in (self.waiting, self._quotes, self.targets):
                table.pop(key, None)

    def conclude(self, key: str, shard: Shard, part: Part) -> Part | None:
        """Take one shard's result of a command. Returns the whole once all its shards have one."""
        targets = self.targets.get(key, ())
        return self.parts.add(key, shard, part, len(targets)) if len(targets) > 1 else part

    def expect_nothing(self) -> None:
        """Stop waiting. The requests stay unanswered."""
        for key in self.waiting:
            self._member.askers.remove(key, self)
        self.waiting.clear()
        self._quotes.clear()
        self.targets.clear()

    def answer(self, key: str, problem: str = "") -> FixMessage | None:
        """Stop waiting for a command. Returns its request if the caller must now answer that."""
        request = self.waiting.pop(key, None)
        if request is None:
            return None
        self._member.askers.remove(key, self)
        if self.targets and len(self.targets.pop(key, ())) > 1:
            self.parts.drop(key)
        if quotes := self._quotes.pop(key, None):
            quotes.settle(key, problem)
            if quotes.open:
                return None
            quotes.acknowledge(self.peer)
        self.peer.answered(request, problem)
        return None if quotes else request

    def _on_event(
        self,
        report: AnyReport,
        terms: dict[int, pb.ExecutionReport],
        meant: api.Order | None,
    ) -> None:
        kind, key, former = report.exec_type, report.cl_ord_id, report.orig_cl_ord_id
        is_own = report.session_id in self.order_sessions
        request = self.answer(key) if key in self.waiting and self._answers(report, meant) else None
        if not (is_own or request or self.peer.login.drop_copy or self._is_forced(report)):
            self.reporter.observe(report)
            return
        naming, scope = self.naming, report.id_scope
        is_cached = is_own and (scope == naming.scope or naming.has_scope(scope))
        if former or not report.leaves_qty:
            self.live.pop(former or key, None)
        elif is_cached and key in self.live:
            self.live[key] = live_order(report)
        if kind in _ACKNOWLEDGED:
            if is_cached and len(self.live) < LIVE_ORDERS_MAX:
                self.live[key] = live_order(report)
            # The API reports an order's terms separately, right after its acknowledgement.
            following = terms.get(report.exec_id + 1) if terms else None
            if following is not None and following.order_id == report.order_id:
                self.reporter.note_terms(terms.pop(following.exec_id))
        elif type(report) is not PlainReport and report.HasField("terms"):
            if report.exec_id not in terms:
                return
            self.reporter.note_terms(report)
        self.reporter.report(report)

    def _is_forced(self, report: AnyReport) -> bool:
        return bool(forced_cause(report)) and self.peer.config.forced_reports

    def _on_refusal(self, report: AnyReport, original: api.Order | None) -> None:
        peer, reason, text = self.peer, report.reject_reason, report.text
        is_duplicate = report.poss_dup or reason == _DUPLICATE
        is_order = report.exec_type == api.EXEC_TYPE_REJECTED and not report.poss_dup
        if is_order and report.session_id not in self.order_sessions:
            if peer.login.drop_copy and not is_duplicate:
                self.reporter.report(report)
            return
        if not self._is_awaited(report):
            return
        if (request := self.answer(report.cl_ord_id, report.text)) is None:
            return
        if is_duplicate:
            reason, text = (
                _DUPLICATE,
                f"ClOrdID (11) {report.cl_ord_id} has been used; choose another",
            )
        is_resent = report.poss_dup and "Y" in {request.get(97), request.get(43)}
        if original is not None and is_resent and report.exec_type != api.EXEC_TYPE_CANCEL_REJECTED:
            self.reporter.status(original)
        elif original is not None and request[35] == "D":
            original.cl_ord_id = report.cl_ord_id
            self.reporter.status(original, (103, 6), (58, text), exec_type="8")
        else:
            status = ORD_STATUS[report.ord_status]
            event, order_id = report.exec_id, identity(report)
            if original and original.order_id == report.order_id:
                order_id = identity(original)
            reject(peer, request, reason, text, event=event, order_id=order_id, status=status)

    def _is_awaited(self, row: AnyReport | pb.MassCancelReport) -> bool:
        request = self.waiting.get(row.cl_ord_id)
        return request is not None and self.naming.is_for(request, row)

    def _on_mass_cancel(self, shard: Shard, report: pb.MassCancelReport) -> None:
        peer, moment, key = self.peer, report.transact_time, report.cl_ord_id
        if report.reject_reason == api.REJECT_REASON_SYMBOL_MOVED:  # the lane sends it again
            return
        if not self._is_awaited(report):
            return
        whole = self.conclude(key, shard, Part(report.canceled_count, report.poss_dup))
        if whole is None or (request := self.answer(key, whole.problem or report.text)) is None:
            return
        if whole.problem:
            reject(peer, request, 0, whole.problem)
            return
        if whole.is_repeat or request[35] != "q":
            text = f"ClOrdID (11) {report.cl_ord_id} has been used; choose another"
            reject(peer, request, _DUPLICATE, text)
            return
        peer.reply(
            request,
            "r",
            *((11, report.cl_ord_id), (37, f"M{report.exec_id}")),
            *((1369, None if peer.is_fix44 else report.exec_id), (530, request[530])),
            *((531, request[530]), (533, whole.canceled), (55, report.symbol)),
            *((54, request.get(54)), (60, peer.timestamp(moment.ToNanoseconds()))),
        )


async def _present(shard: Shard) -> int | None:
    status = await shard.if_up(shard.client.status())
    return status.last_seq if status else None


def _is_of(shard: Shard, session_id: int) -> bool:
    return not shard.name or session_id >> SESSION_BITS == shard.number


def live_order(order: AnyReport | api.Order) -> LiveOrder:
    """What is cached of an order."""
    return LiveOrder(
        order.order_id,
        order.symbol,
        order.side,
        order.ord_type,
        order.time_in_force,
        order.flags,
        order.account,
        order.ord_status,
        order.first_order_id,
    )
