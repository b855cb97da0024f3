"""FIX algo parent orders: those with a TargetStrategy (847) or ExDestination (100) SMART."""

from __future__ import annotations

import asyncio
import math
import time
from typing import Any

from exchange.api.v1 import algo_service_pb2 as pb
from exchange.api.v1.algo_service_pb2_grpc import AlgoServiceStub
from exchange.api.v1.common_pb2 import (
    REJECT_REASON_DUPLICATE_CL_ORD_ID,
    REJECT_REASON_UNKNOWN_ORDER,
)
from exchange.client import (
    ClientError,
    InvalidRequestError,
    NotFoundError,
    OutcomeUnknownError,
    OverloadedError,
    PermissionDeniedError,
    RefusedError,
    UnavailableError,
)
from exchange.client.calls.service import SERVICE_NOT_RUNNING
from exchange.model.store.namespaces import PARENTS
from exchange.protocols.fix.codec import FixMessage, parse
from exchange.services.fix.application.execution_reports import recovery_news
from exchange.services.fix.application.execution_reports.rejects import reject
from exchange.services.fix.application.execution_reports.tracker import ExecutionTracker
from exchange.services.fix.application.fields.staleness import check_age, too_late_text
from exchange.services.fix.application.fields.values import STALE, RefusalError, choice
from exchange.services.fix.application.orders.parent_queue import WAITING_MAX, ParentRequestQueue
from exchange.services.fix.application.orders.parent_reports import (
    ParentReporter,
    ReportDraft,
    changed,
    status,
)
from exchange.services.fix.application.orders.parent_requests import (
    date_of,
    is_new_parent,
    named_order,
    note_of,
    terms_of,
)
from exchange.services.fix.application.parent_checkpoints import digest, stored_parents
from exchange.services.fix.application.peer import FixPeer, FixRequestHandler
from exchange.services.fix.application.translation.order_ids import OrderIdScheme
from exchange.services.runtime import Permission

POLL_S = 0.25
_AMENDABLE = frozenset({"qty", "limit", "duration", "participation"})
_NOT_AVAILABLE = 4
"""BusinessRejectReason (380): application not available."""
_OUTAGES = (UnavailableError, OverloadedError)


class ParentOrderHandler(FixRequestHandler):
    """Handles a FIX session's algo parent orders, which the algos service executes.

    The log has a parent's request before the algos service gets it. So a recovered session also
    finds a parent that was never acknowledged.
    """

    permissions = dict.fromkeys("DFG", Permission.ORDER_SESSION) | {"H": Permission.MEMBER_READ}

    def __init__(self, peer: FixPeer, naming: OrderIdScheme) -> None:
        super().__init__(peer)
        self._naming = naming
        self.notes = stored_parents(peer.journal)
        self._by_name: dict[str, int] = {}
        self._index_names()
        self._left_over = set(peer.journal.unanswered)  # by earlier connections
        self._queue = ParentRequestQueue(peer, self._answer)
        self._turn = asyncio.Lock()
        self._today = ""
        self._follower: asyncio.Task[object] | None = None
        self._pruner: asyncio.Task[object] | None = None

    def attach(self, executions: ExecutionTracker) -> None:
        """Take part in the session's checkpoints and recovery. Call this before anything else."""
        self._executions = executions
        self._reporter = ParentReporter(self.peer, executions.recovery, self.notes)
        executions.recovery.recover_parents = self._recover

    def start(self) -> None:
        """Follow the session's parents, if it has any. Call this after order entry has started."""
        if self.notes and (self._follower is None or self._follower.done()):
            self._follower = self.peer.spawn(self._follow())
        if self._pruner is None and (self.notes or self._reporter.records.versions()):
            self._pruner = self.peer.spawn(self._reporter.keep_pruning())

    def _recover(self) -> None:
        self._reporter.recover()
        self._index_names()
        unanswered = self.peer.journal.unanswered
        for request in map(parse, list(unanswered)):  # An older store may lack their answers.
            key = self._by_name.get(request.get(11, ""))
            if key and not self.notes[key].request:
                del unanswered[request.raw]
        self.start()

    def _index_names(self) -> None:
        notes = self.notes.items()
        self._by_name = {name: key for key, note in notes for name in note.names if name}

    def takes(self, message: FixMessage) -> bool:
        """New orders with a strategy, and whatever names a parent of this session."""
        if is_new_parent(message) or (self.notes and self._find(message)):
            return True
        return self._queue.has(named_order(message))

    def own_unanswered(self) -> set[str]:
        """The frames of the unanswered requests that are about parents."""
        frames = set()
        names: set[str | None] = set()
        for request in map(parse, self.peer.journal.unanswered):
            is_order_request = request[35] in self.permissions
            if is_order_request and (self.takes(request) or named_order(request) in names):
                frames.add(request.raw)
                names.add(request.get(11))
        return frames

    async def handle(self, message: FixMessage) -> None:
        """Submit, amend, pause or cancel a parent order, or report its status."""
        if self._queue.is_full and message.raw not in self._left_over:
            # A BusinessMessageReject states no status, and the order's may be unknown.
            self.peer.journal.unanswered.pop(message.raw, None)
            text = f"{WAITING_MAX} requests wait for the algos service; try again later"
            self.peer.session.business_reject(message, _NOT_AVAILABLE, text, message.get(11, ""))
        else:
            await self._queue.add(message)

    async def _answer(self, message: FixMessage) -> None:
        async with self._turn:
            while True:
                try:
                    await self._handle(message)
                except Exception as error:  # outermost: answered and logged
                    if isinstance(error, _OUTAGES) and self._may_have_started(message):
                        await asyncio.sleep(POLL_S)
                        continue
                    self.refuse_for(message, error)
                return

    def _may_have_started(self, message: FixMessage) -> bool:
        """Whether an earlier connection may have submitted this order. No outage rejects it."""
        if message[35] != "D":
            return False
        if key := self._find(message):
            return bool(self.notes[key].request) or message.get(97) == "Y"
        if message.raw in self._left_over:  # Release 0.5.0 wrote no record first.
            return True
        if "Y" not in {message.get(43), message.get(97)}:
            return False
        return self.peer.ctx.home.is_down or self._reporter.records.has(
            date_of(message), message[11]
        )

    async def _handle(self, message: FixMessage) -> None:
        await self._require_recovery()
        if message[35] != "H" and message.raw not in self.peer.journal.unanswered:
            return  # The recovery has answered it.
        key = self._find(message)
        kind = message[35]
        if key and self.notes[key].request:
            await self._look_for_start(key)
            key = self._find(message)
            if key and kind == "D":  # The order was sent again, and has now been acknowledged.
                self.peer.journal.unanswered.pop(message.raw, None)
                return
        if not key and is_new_parent(message):
            await self._submit(message)
        elif not key:
            raise RefusalError("there is no such parent order", REJECT_REASON_UNKNOWN_ORDER)
        elif kind == "H" or (message.get(97) == "Y" and message[11] in self._by_name):
            await self._refresh(key)
            self._reporter.send_status(key, (790, message.get(790)))
        elif message[11] in self._by_name:
            raise RefusalError(
                "this ClOrdID (11) was already used", REJECT_REASON_DUPLICATE_CL_ORD_ID
            )
        else:
            await self._change(key, message)
        self.peer.journal.unanswered.pop(message.raw, None)

    def refuse(self, message: FixMessage, error: RefusalError) -> None:
        """Reject a request."""
        self.peer.journal.unanswered.pop(message.raw, None)
        if message[35] == "H":
            super().refuse(message, error)
            return
        ord_status = status(self.notes[key].parent) if (key := self._find(message)) else "8"
        reject(self.peer, message, error.reason, str(error), status=ord_status)

    async def _require_recovery(self) -> None:
        """Wait until the notes are known to be the session's newest. Raises UnavailableError."""
        home = self.peer.ctx.home
        await home.if_up(self._executions.recovery.check(home))
        if home.is_down:
            raise home.outage()

    def _find(self, message: FixMessage) -> int:
        if (today := message[52][:8]) != self._today:
            self._today = today
            for key, note in list(self.notes.items()):
                if note.date < today and note.has_ended:
                    self.notes.put(key, None)
            self._index_names()
        return self._by_name.get(named_order(message), 0)

    def _check(self, message: FixMessage) -> None:
        check_age(message, self.peer.config)
        self.peer.policy.check(message, is_parent=True)

    def _stale_at_s(self, message: FixMessage) -> float:
        sent_s = self.peer.journal.unanswered.get(message.raw, time.time())
        return sent_s + self.peer.config.order_age_max_s

    def _too_late(self) -> RefusalError:
        return RefusalError(too_late_text(self.peer.config.order_age_max_s), STALE)

    async def _submit(self, message: FixMessage) -> None:
        """An order that may have started is rejected only if the algos service does not know it."""
        stale_at_s = self._stale_at_s(message)
        refusal = self._too_late()
        is_in_doubt = self._may_have_started(message)
        try:
            self._check(message)
        except RefusalError as error:
            if not is_in_doubt:
                raise
            refusal = error
            stale_at_s = 0
        note = await note_of(self.peer, message)
        request = pb.SubmitParentRequest.FromString(note.request)
        records = self._reporter.records
        if not (is_in_doubt and records.has(note.date, message[11])):
            is_covered = await self._executions.checkpoints.cover(self.peer.ctx.home)
            is_recorded = is_covered and await records.write(note)
            if not (is_recorded or is_in_doubt):
                raise RefusalError("not entered: the exchange could not record the order")
        try:
            parent = await self._start(request, stale_at_s)
        except (RefusalError, ClientError) as error:
            if is_in_doubt and isinstance(error, _OUTAGES):
                raise
            await records.delete(records.key_of(note))
            if isinstance(error, NotFoundError) and request.retry_only:
                raise refusal from error
            if isinstance(error, _OUTAGES):  # This is final, even while the record still shows.
                raise RefusalError(str(error)) from error
            raise
        draft = ReportDraft(self.peer, note)
        draft.add_start(parent)
        await self._publish(self._reporter.new_key(), draft)
        self.start()

    async def _look_for_start(self, key: int) -> None:
        """Acknowledge or forget a parent whose request a lost store has left unanswered."""
        note = self.notes[key]
        request = pb.SubmitParentRequest.FromString(note.request)
        try:
            parent = await self._start(request, stale_at_s=0)
        except (RefusalError, RefusedError, InvalidRequestError, PermissionDeniedError) as error:
            if not isinstance(error, RefusalError | NotFoundError):
                recovery_news.send(self.peer, "Outcome unknown", f"check request {note.names[1]}")
            self.notes.put(key, None)
            self._index_names()
        else:
            draft = ReportDraft(self.peer, note)
            draft.add_start(parent)
            await self._publish(key, draft)

    async def _publish(self, key: int, draft: ReportDraft) -> None:
        """Send the answer to a request that was carried out. This waits through an outage."""
        while not await self._reporter.publish(key, draft):  # noqa: ASYNC110 - it retries a write
            await asyncio.sleep(POLL_S)
        self._by_name |= dict.fromkeys(draft.note.names, key)

    async def _start(self, request: pb.SubmitParentRequest, stale_at_s: float) -> Any:
        """Try the member-wide request id first, under which 0.2.0 may have started this order."""
        ids = [request.request_id]
        if self._naming.form.has_own_ids:
            ids.append(f"fix/{digest(request.source + request.request_id)}")
        for request_id in ids:
            request.request_id = request_id
            try:
                return (await self._call("SubmitParent", request, stale_at_s)).parent
            except RefusedError as error:
                if error.reason != "ALREADY_EXISTS":
                    raise
            except UnavailableError as error:
                # A venue that has never had a parent may never run the service. Nothing started.
                has_parents = any(self.peer.ctx.records.items(PARENTS))
                if has_parents or error.reason != SERVICE_NOT_RUNNING:
                    raise
                raise RefusalError(str(error)) from error
        raise RefusalError("this ClOrdID (11) was already used", REJECT_REASON_DUPLICATE_CL_ORD_ID)

    async def _change(self, key: int, message: FixMessage) -> None:
        note = self.notes[key]
        last = note.parent
        symbol = message.get(55, last.symbol)
        if block := self.peer.block(message):
            symbol = (await self.peer.resolve(block)).symbol
        if (symbol, message.get(54, note.side)) != (last.symbol, note.side):
            raise RefusalError("Symbol (55) and Side (54) must be those of the parent order")
        if message[35] == "F":
            parent = (
                await self._call("CancelParent", pb.CancelParentRequest(parent_id=last.parent_id))
            ).parent
            exec_type = "4" if parent.state == "canceled" else "6"
        else:
            parent = await self._replace(last.parent_id, note.terms, message)
            exec_type = "5"
        draft = ReportDraft(self.peer, note)
        draft.add_answer(exec_type, parent, message[11])
        await self._publish(key, draft)

    async def _replace(self, parent_id: str, first: dict[str, str], message: FixMessage) -> Any:
        self._check(message)
        if message.raw not in self._left_over and time.time() > self._stale_at_s(message):
            raise self._too_late()  # One that is left over may have been carried out.
        terms = terms_of(message)
        pauses = choice({"S": True, "q": False}, 18, message.get(18, "q"))
        for name in terms.keys() - _AMENDABLE:
            if terms.pop(name) != first.get(name):
                raise RefusalError(f"{name} cannot be changed; cancel the order and send a new one")
        if terms:
            await self._call(
                "AmendParent",
                pb.AmendParentRequest(parent_id=parent_id, request_id=message[11], **terms),
            )
        parent = (await self._call("GetParent", pb.GetParentRequest(parent_id=parent_id))).parent
        if parent.state == ("working" if pauses else "paused"):
            method = "PauseParent" if pauses else "ResumeParent"
            return (
                await self._call(method, getattr(pb, f"{method}Request")(parent_id=parent_id))
            ).parent
        return parent

    async def _call(self, method: str, request: Any, stale_at_s: float = math.inf) -> Any:
        """Call the algos service. Once a command may have arrived, retry until it is answered.

        After the time `stale_at_s`, a submission starts nothing and only looks for its parent.
        """
        is_unknown = False
        is_retry = False
        while True:
            try:
                api = await self.peer.client.service("algos", AlgoServiceStub)
                is_unknown = not method.startswith(("Get", "List"))
                if time.time() > stale_at_s:
                    request.retry_only = True
                return await getattr(api, method)(request)
            except OutcomeUnknownError, UnavailableError:
                if not is_unknown:
                    raise
            except OverloadedError:
                if not is_retry:
                    raise
            is_retry = True
            await asyncio.sleep(POLL_S)

    async def _follow(self) -> None:
        await self.peer.connection.logged_on.wait()
        while not all(note.has_ended for note in self.notes.values()):
            await asyncio.sleep(POLL_S)
            try:
                await self._require_recovery()
                listed = await self._call("ListParents", pb.ListParentsRequest(live_only=True))
                live = {parent.parent_id: _reported_part(parent) for parent in listed.parents}
                for key in list(self.notes):
                    async with self._turn:
                        note = self.notes.get(key)
                        if note is None or note.has_ended:
                            continue
                        if note.request:
                            await self._look_for_start(key)
                        elif live.get(note.names[0]) != _reported_part(note.parent):
                            await self._refresh(key)
            except (OutcomeUnknownError, UnavailableError) as error:
                self.peer.ctx.log.warning("reports on parent orders are delayed: %s", error)

    async def _refresh(self, key: int) -> None:
        """Report what has changed. If the log does not take that, the next poll tries again."""
        last = self.notes[key].parent
        try:
            parent = (
                await self._call("GetParent", pb.GetParentRequest(parent_id=last.parent_id))
            ).parent
        except NotFoundError:
            parent = changed(last, state="expired", note="no longer on record; reconcile its fills")
        draft = ReportDraft(self.peer, self.notes[key])
        draft.add_changes(parent)
        await self._reporter.publish(key, draft)


def _reported_part(parent: pb.ParentOrder) -> pb.ParentOrder:
    """A parent without the values whose change causes no report."""
    return changed(parent, working_qty="", note="")
