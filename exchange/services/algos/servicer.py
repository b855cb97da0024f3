"""The gRPC AlgoService: parent orders, routing and their reports."""

from __future__ import annotations

import base64
import hashlib
import secrets
import time
from collections.abc import Callable
from datetime import date
from typing import Any

from exchange.api.v1 import algo_service_pb2 as pb
from exchange.client import ClientError
from exchange.errors import ClientFault, invalid
from exchange.model.enums import InstrumentStatus
from exchange.model.market.instrument import Instrument
from exchange.model.notation.decimals import decimal_text
from exchange.model.notation.price_scale import shown_price
from exchange.model.orders.retirement import DEFAULT_WINDOW
from exchange.model.units import NS_PER_S
from exchange.rpc.access.principal import member_id_of, readable_member_id
from exchange.rpc.call import Call
from exchange.schedule.moments import field_date
from exchange.services.algos.config import Config
from exchange.services.algos.execution.costs import HORIZONS_S, analyse, average_price
from exchange.services.algos.execution.parent import ChildOrder, Parent
from exchange.services.algos.execution.router import LIT
from exchange.services.algos.execution.terms import DAY_NS, TEXT_MAX, parse_terms, strategy_of
from exchange.services.algos.making.obligations import MakerObligations
from exchange.services.algos.parent_runner import ActiveParent, ParentOrderRunner, ParentRecord
from exchange.services.algos.units import SIDE_NAMES, qty_text
from exchange.services.runtime import Context, Principal, Shard

LIVE_MAX = 5000
ACCOUNT_LIVE_MAX = 20
"""Live parents of an independent account. They do not count against its member's limit."""
ROWS_MAX = 1000
AMENDMENTS_KEPT = 16
RETRY_HORIZON_NS = DEFAULT_WINDOW.horizon_s * NS_PER_S
"""No request id expires sooner, so a retry is safe across a day end."""
CURVE_BUCKET = "5m"
_NOT_TERMS = frozenset({"request_id", "parent_id", "symbol", "account", "source", "retry_only"})


class AlgoServicer:
    """The gRPC servicer that submits, amends, cancels and lists parent (algo) orders.

    Members see and change their own parents; staff see all.
    """

    def __init__(
        self, ctx: Context[Config], desk: ParentOrderRunner, obligations: MakerObligations
    ) -> None:
        self._ctx, self._desk, self._obligations = ctx, desk, obligations

    async def SubmitParent(
        self, request: pb.SubmitParentRequest, call: Call
    ) -> pb.SubmitParentResponse:
        """Start a parent, or return the one that this request started before."""
        who, desk = call.principal, self._desk
        if not 0 < len(request.request_id) <= TEXT_MAX:
            raise invalid("request_id", f"must have 1 to {TEXT_MAX} characters")
        if len(request.source) > TEXT_MAX:
            raise invalid("source", f"must have at most {TEXT_MAX} characters")
        instrument = await self._instrument(request.symbol, may_be_retired=True)
        account, given = await self._account(who, request.account), _given(request)
        request_key = _digest(who.member, who.account, request.request_id)
        digest = _digest(instrument.instrument_id, account, given)
        key, ticket = await self._holder(request_key)
        volumes: list[int] = []
        seq = 0
        today = 0
        if ticket is None:  # What only a new parent needs must not fail or delay a retry.
            if request.retry_only:
                text = f"request_id {request.request_id!r} started no parent"
                raise ClientFault("NOT_FOUND", text)
            await self._instrument(request.symbol)
            volumes = await self._volumes(instrument, request.strategy, time.time_ns())
            seq, today = await _present(self._ctx.shard_of(instrument.symbol))
            key, ticket = await self._holder(request_key)  # Another attempt may have started it.
        is_retry = ticket is not None
        if ticket is None:
            self._check_capacity(who.member, account)
            now = time.time_ns()
            parent = Parent(
                key, parse_terms(instrument, given, now, volumes), now, secrets.randbits(63)
            )
            owner = Principal(member=who.member, user=who.user, role=who.role, account=who.account)
            ticket = ParentRecord(
                parent, owner, account, instrument.instrument_id, given, digest, seq
            )
            ticket.source, ticket.request_key = request.source, request_key
            if parent.terms.strategy == "route" and not request.source:  # FIX dates its own ids
                ticket.trading_day = today
            desk.start(ActiveParent(ticket))
            self._ctx.audit("action", who, "SubmitParent", f"{key} {instrument.symbol} {given}")
        elif ticket.digest != digest:
            raise ClientFault(
                "ALREADY_EXISTS",
                f"request_id {request.request_id!r} started parent {key} with other terms",
            )
        elif request.source and ticket.source not in {"", request.source}:
            raise ClientFault(
                "ALREADY_EXISTS",
                f"request_id {request.request_id!r} started parent {key} in another session",
            )
        if key in desk.jobs:
            await desk.commit(desk.jobs[key])
        return pb.SubmitParentResponse(parent=self._shown(ticket), poss_dup=is_retry)

    async def AmendParent(
        self, request: pb.AmendParentRequest, call: Call
    ) -> pb.AmendParentResponse:
        """Change the terms that are given."""
        ticket, changes = await self._ticket(request.parent_id, call), _given(request)
        if not changes:
            raise invalid("qty", "give it, or limit, duration or participation")
        instrument, key = self._desk.instrument(ticket), _digest(request.request_id, changes)
        volumes = await self._volumes(
            instrument, ticket.parent.terms.strategy, ticket.parent.start_ns
        )

        def amend(parent: Parent) -> None:
            if not request.request_id or key not in ticket.amendments:
                terms = parse_terms(instrument, ticket.given | changes, parent.start_ns, volumes)
                parent.amend(terms, instrument, time.time_ns())
                ticket.given |= changes
                ticket.amendments = [*ticket.amendments, key][-AMENDMENTS_KEPT:]

        return pb.AmendParentResponse(parent=await self._change(request, call, amend))

    async def PauseParent(
        self, request: pb.PauseParentRequest, call: Call
    ) -> pb.PauseParentResponse:
        return pb.PauseParentResponse(parent=await self._change(request, call, Parent.pause))

    async def ResumeParent(
        self, request: pb.ResumeParentRequest, call: Call
    ) -> pb.ResumeParentResponse:
        return pb.ResumeParentResponse(parent=await self._change(request, call, Parent.resume))

    async def CancelParent(
        self, request: pb.CancelParentRequest, call: Call
    ) -> pb.CancelParentResponse:
        return pb.CancelParentResponse(parent=await self._change(request, call, Parent.cancel))

    async def GetParent(self, request: pb.GetParentRequest, call: Call) -> pb.GetParentResponse:
        """A parent with its newest children."""
        if request.children > ROWS_MAX:
            raise invalid("children", f"{request.children} must be at most {ROWS_MAX}")
        ticket = await self._ticket(request.parent_id, call)
        instrument, answer = (
            self._desk.instrument(ticket),
            pb.GetParentResponse(parent=self._shown(ticket)),
        )
        for child in await self._children(ticket, request.children) if request.children else ():
            answer.children.add(
                cl_ord_id=child.id,
                venue=child.venue,
                qty=qty_text(instrument, child.qty),
                price=shown_price(instrument, child.price),
                filled_qty=qty_text(instrument, child.outcome.filled),
                outcome=child.outcome.reject or ("done" if child.outcome.is_final else "open"),
                reason=child.reason,
            ).time.FromNanoseconds(child.sent_ns)
        return answer

    async def ListParents(
        self, request: pb.ListParentsRequest, call: Call
    ) -> pb.ListParentsResponse:
        """Live and recent parents."""
        member = self._member(call, request.member)
        tickets = [job.ticket for job in reversed(self._desk.jobs.values())]
        return pb.ListParentsResponse(
            parents=[
                self._shown(each)
                for each in tickets
                if _is_visible(each, member, call)
                and not (request.live_only and each.parent.is_done)
            ]
        )

    async def GetConsolidatedBook(
        self, request: pb.GetConsolidatedBookRequest, call: Call
    ) -> pb.GetConsolidatedBookResponse:
        """All venues' levels, in the order in which the router would take them."""
        instrument = await self._instrument(request.symbol)
        view = await self._desk.markets.view(instrument, call.principal.member)
        answer = pb.GetConsolidatedBookResponse(dropped=view.dropped)
        if view.dark_min_qty:
            answer.dark_midpoint = shown_price(instrument, view.midpoint(LIT))
        for sign, rows in ((-1, answer.bids), (1, answer.asks)):
            for price, qty, book in view.offers(sign):
                rows.add(
                    venue=book.venue,
                    price=shown_price(instrument, price),
                    qty=qty_text(instrument, qty),
                )
        return answer

    async def GetExecutionCosts(
        self, request: pb.GetExecutionCostsRequest, call: Call
    ) -> pb.GetExecutionCostsResponse:
        """The costs of one parent, or of a day's."""
        archive, member, day = (
            self._desk.archive,
            self._member(call, request.member),
            _day(request.date),
        )
        if request.parent_id:
            tickets = [await self._ticket(request.parent_id, call)]
        else:
            found = {
                x.parent.id: x
                for x in await archive.between("parents", ParentRecord, day, day + DAY_NS)
            }
            found |= {key: job.ticket for key, job in self._desk.jobs.items()}
            tickets = [
                x
                for x in found.values()
                if _is_visible(x, member, call) and 0 <= x.parent.start_ns - day < DAY_NS
            ]
        answer = pb.GetExecutionCostsResponse(truncated=len(tickets) > ROWS_MAX)
        closes: dict[tuple[str, int], int] = {}
        for ticket in sorted(tickets, key=lambda each: each.parent.start_ns)[:ROWS_MAX]:
            parent, instrument = ticket.parent, self._desk.instrument(ticket)
            children = await self._children(ticket)
            last = max([parent.start_ns, *(child.filled_ns for child in children)])
            if (key := (instrument.symbol, last - last % DAY_NS)) not in closes:
                closes[key] = await self._close(*key)
            period = parent.start_ns, last + (max(HORIZONS_S) + 1) * NS_PER_S
            marks = await archive.between(
                f"midpoints/{ticket.instrument_id}", tuple[int, int], *period
            )
            cost = analyse(instrument, parent, children, dict(marks), closes[key])
            cost.parent.CopyFrom(self._shown(ticket))
            answer.costs.append(cost)
        return answer

    async def DesignateMaker(
        self, request: pb.DesignateMakerRequest, call: Call
    ) -> pb.DesignateMakerResponse:
        """Set or remove an obligation."""
        await self._ctx.sync()
        if self._ctx.directory.member_by_name(request.member) is None:
            raise ClientFault("UNKNOWN_MEMBER", f"no member is named {request.member[:TEXT_MAX]!r}")
        await self._obligations.designate(await self._instrument(request.symbol), request)
        self._ctx.audit("action", call.principal, "DesignateMaker", " ".join(str(request).split()))
        return pb.DesignateMakerResponse()

    async def ListMakerObligations(
        self, request: pb.ListMakerObligationsRequest, call: Call
    ) -> pb.ListMakerObligationsResponse:
        """A day's measurements."""
        rows = await self._obligations.report(
            self._member(call, request.member), _day(request.date)
        )
        return pb.ListMakerObligationsResponse(obligations=rows)

    async def _holder(self, request_key: str) -> tuple[str, ParentRecord | None]:
        """The id and ticket of the parent that has a request id now, or the id for a new one.

        Each parent's id follows from that of the one before. The search starts among the
        replicated parents, because this host's archive may lack the earlier ones.
        """
        desk = self._desk
        known = [x.ticket.parent for x in desk.jobs.values() if x.ticket.request_key == request_key]
        key = max(known, key=lambda parent: parent.start_ns).id if known else request_key
        days: dict[Shard, int] = {}
        while True:
            ticket = await desk.archive.get("parents", key, ParentRecord)
            if key in desk.jobs:
                ticket = desk.jobs[key].ticket
            if ticket is None or not _may_expire(ticket):
                return key, ticket
            if (shard := desk.shard(ticket)) not in days:
                days[shard] = (await _present(shard))[1]
            if days[shard] <= ticket.trading_day:
                return key, ticket
            key = _digest(key)

    async def _change(
        self, request: Any, call: Call, change: Callable[[Parent], None]
    ) -> pb.ParentOrder:
        ticket = await self._ticket(request.parent_id, call)
        change(ticket.parent)
        action = request.DESCRIPTOR.name.removesuffix("Request")
        self._ctx.audit("action", call.principal, action, f"{ticket.parent.id} {_given(request)}")
        if job := self._desk.jobs.get(ticket.parent.id):
            await self._desk.commit(job)
        return self._shown(ticket)

    def _member(self, call: Call, named: str = "") -> str:
        directory = self._ctx.directory
        member = directory.member(readable_member_id(call.principal, named, directory))
        return member.name if member else ""

    async def _ticket(self, parent_id: str, call: Call) -> ParentRecord:
        key, ticket = parent_id.strip().lower()[:TEXT_MAX], None
        if job := self._desk.jobs.get(key):
            ticket = job.ticket
        elif key.isalnum():
            ticket = await self._desk.archive.get("parents", key, ParentRecord)
        if ticket is None or not _is_visible(ticket, self._member(call), call):
            raise ClientFault("NOT_FOUND", f"no parent order {key!r}; see `exctl algo list`")
        return ticket

    async def _children(self, ticket: ParentRecord, limit: int | None = None) -> list[ChildOrder]:
        live = dict(ticket.parent.children)
        done = await self._desk.archive.between(
            f"children/{ticket.parent.id}", ChildOrder, limit=limit
        )
        both = live | {child.id: child for child in done}
        return sorted(both.values(), key=lambda child: (len(child.id), child.id))[-(limit or 0) :]

    async def _instrument(self, symbol: str, *, may_be_retired: bool = False) -> Instrument:
        symbol = symbol.strip().upper()
        if self._ctx.directory.instrument_by_symbol(symbol) is None:
            await self._ctx.sync()
        found = self._ctx.directory.instrument_by_symbol(symbol)
        if found is None or not (may_be_retired or found.status == InstrumentStatus.ACTIVE):
            raise ClientFault(
                "UNKNOWN_SYMBOL", f"no active instrument has the symbol {symbol[:TEXT_MAX]!r}"
            )
        return found

    async def _account(self, who: Principal, named: str) -> str:
        await self._ctx.sync()
        directory = self._ctx.directory
        found = directory.account_by_name(member_id_of(who, directory), named or who.account)
        if found is None or who.account not in {"", found.name}:
            raise invalid("account", f"{named[:TEXT_MAX]!r} is not one of your accounts")
        return found.name

    def _check_capacity(self, member: str, account: str) -> None:
        desk = self._desk
        live = [job.ticket for job in desk.jobs.values() if not job.ticket.parent.is_done]
        own = desk.independent_id(member, account)
        used = sum(
            x.owner.member == member and desk.independent_id(member, x.account) == own for x in live
        )
        most = (
            min(self._ctx.config.parents_max, ACCOUNT_LIVE_MAX)
            if own
            else self._ctx.config.parents_max
        )
        if len(live) >= LIVE_MAX or used >= most:
            raise ClientFault(
                "FAILED_PRECONDITION",
                f"at most {most} parents of {'an account' if own else 'a member'} and {LIVE_MAX} "
                "in all may be live; cancel one",
            )

    async def _volumes(self, instrument: Instrument, strategy: str, start_ns: int) -> list[int]:
        """Past volume by time of day. Without the parent's own period, which is incomplete."""
        if strategy_of(strategy) != "vwap":
            return []
        client, symbol = self._ctx.client, instrument.symbol
        try:
            volumes = await client.volume_curve(symbol, CURVE_BUCKET)
            since = await client.candles(symbol, CURVE_BUCKET, start_ns=start_ns, adjusted=True)
        except ClientError as error:
            raise ClientFault(
                "FAILED_PRECONDITION", f"vwap needs a volume curve: {error.message}"
            ) from None
        for candle in since:
            at = candle.start_ns % DAY_NS * len(volumes) // DAY_NS
            volumes[at] = max(volumes[at] - int(candle.volume), 0)
        return volumes

    async def _close(self, symbol: str, day: int) -> int:
        try:
            if time.time_ns() < day + DAY_NS:
                return (await self._ctx.client.get_instrument(symbol)).last_px
            candles = await self._ctx.client.candles(
                symbol, "1d", start_ns=day, end_ns=day + DAY_NS - 1
            )
        except ClientError as error:
            self._ctx.log.warning("the report has no close for %s: %s", symbol, error)
            return 0
        return candles[0].close if candles else 0

    def _shown(self, ticket: ParentRecord) -> pb.ParentOrder:
        parent, terms, instrument = (
            ticket.parent,
            ticket.parent.terms,
            self._desk.instrument(ticket),
        )
        is_flat = terms.strategy == "vwap" and not terms.curve
        shown = pb.ParentOrder(
            parent_id=parent.id,
            member=ticket.owner.member,
            account=ticket.account,
            symbol=instrument.symbol,
            side=SIDE_NAMES[terms.sign],
            strategy=terms.strategy,
            state=parent.state,
            qty=qty_text(instrument, terms.qty),
            filled_qty=qty_text(instrument, parent.filled),
            working_qty=qty_text(instrument, parent.working),
            remaining_qty=qty_text(instrument, terms.qty - parent.filled),
            limit=shown_price(instrument, terms.limit),
            avg_price=average_price(instrument, parent.value, parent.filled),
            filled_value=decimal_text(
                parent.value - parent.filled * instrument.price_offset,
                instrument.price_decimals + instrument.qty_decimals,
            ),
            note=parent.note
            or ("even slices: no volume history for this period" if is_flat else ""),
        )
        shown.start_time.FromNanoseconds(parent.start_ns)
        shown.end_time.FromNanoseconds(parent.end_ns)
        return shown


async def _present(shard: Shard) -> tuple[int, int]:
    """A shard's last event and its trading day."""
    status = await shard.client.status()
    return status.last_seq, max(node.trading_day for node in status.nodes)


def _may_expire(ticket: ParentRecord) -> bool:
    is_old = time.time_ns() - ticket.parent.start_ns > RETRY_HORIZON_NS
    return bool(ticket.trading_day) and ticket.parent.is_done and is_old


def _is_visible(ticket: ParentRecord, member: str, call: Call) -> bool:
    return member in {"", ticket.owner.member} and call.principal.account in {"", ticket.account}


def _given(request: Any) -> dict[str, str]:
    return {
        field.name: text for field, text in request.ListFields() if field.name not in _NOT_TERMS
    }


def _digest(*parts: object) -> str:
    return base64.b32encode(hashlib.sha256(repr(parts).encode()).digest())[:13].decode().lower()


def _day(text: str) -> int:
    today = time.time_ns() // DAY_NS
    day = (field_date(text, "date") - date(1970, 1, 1)).days if text else today
    if not 0 <= day <= today:
        raise invalid("date", f"{text[:TEXT_MAX]!r} must be from 1970 to today")
    return day * DAY_NS
