"""FIX algo parent orders: those with a TargetStrategy (847) or ExDestination (100) SMART."""

from __future__ import annotations

import asyncio
import hashlib
import re
from decimal import Decimal
from fractions import Fraction
from typing import Any

from exchange.api.v1 import algo_service_pb2 as pb
from exchange.api.v1.algo_service_pb2_grpc import AlgoServiceStub
from exchange.api.v1.common_pb2 import (
    REJECT_REASON_DUPLICATE_CL_ORD_ID,
    REJECT_REASON_INSTRUCTION_NOT_SUPPORTED,
)
from exchange.client import NotFoundError, OutcomeUnknownError, RefusedError, UnavailableError
from exchange.model.notation.decimals import decimal_text
from exchange.model.units import PRICE_DECIMALS
from exchange.protocols.fix.codec import Field, FixMessage
from exchange.protocols.fix.session import FULL_ROUTE
from exchange.protocols.fix.tags import Tag
from exchange.services.fix.application.execution_reports.rejects import new_report_id, reject
from exchange.services.fix.application.fields.staleness import check_age
from exchange.services.fix.application.fields.values import RefusalError, choice, required
from exchange.services.fix.application.peer import FixPeer, FixRequestHandler
from exchange.services.fix.application.translation.order_ids import OrderIdScheme
from exchange.services.runtime import Permission

POLL_S = 0.25
_STRATEGIES = {
    "1": "vwap",
    "2": "pov",
    "3": "shortfall",
    "1000": "twap",
    "1001": "iceberg",
    "1002": "sweep",
}
_SIDES = {"1": "buy", "2": "sell", "5": "sell_short"}
_PARAMETERS = (
    "duration",
    "interval",
    "participation",
    "urgency",
    "display_qty",
    "variance",
    "passive",
)
_AMENDABLE = frozenset({"qty", "limit", "duration", "participation"})
_ENDS = {"filled": "2", "canceled": "4", "expired": "C"}
_STATUSES = {"paused": "9", "canceling": "6", **_ENDS}


class ParentOrderHandler(FixRequestHandler):
    """Handles a FIX session's algo parent orders, which the algos service executes.

    It stores a note per parent: its ClOrdIDs, and the state that was last reported.
    """

    permissions = dict.fromkeys("DFG", Permission.ORDER_SESSION) | {"H": Permission.MEMBER_READ}

    def __init__(self, peer: FixPeer, naming: OrderIdScheme) -> None:
        super().__init__(peer)
        self._naming = naming
        self.notes = peer.journal.notes("parents")
        self._by_name = {name: key for key, note in self.notes.items() for name in note["names"]}
        self._turn = asyncio.Lock()
        self._today = ""
        self._follower = peer.spawn(self._follow()) if self.notes else None

    def takes(self, message: FixMessage) -> bool:
        """New orders with a strategy, and whatever names a parent of this session."""
        is_new = message[35] == "D" and (847 in message or _is_routed(message))  # noqa: PLR2004 - a tag
        return is_new or bool(self.notes and self._find(message))

    async def handle(self, message: FixMessage) -> None:
        """Submit, amend, pause or cancel a parent order, or report its status."""
        async with self._turn:
            key, kind = self._find(message), message[35]
            if not key:
                await self._submit(message)
            elif kind == "H" or (message.get(97) == "Y" and message[11] in self._by_name):
                await self._refresh(key)
                self._send(key, "I", self._last(key), (790, message.get(790)))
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
        status = _status(self._last(key)) if (key := self._find(message)) else "8"
        reject(self.peer, message, error.reason, str(error), status=status)

    def _find(self, message: FixMessage) -> int:
        if (today := message[52][:8]) != self._today:
            self._today = today
            for key, note in list(self.notes.items()):
                if note["date"] < today and self._last(key).state in _ENDS:
                    self.notes.put(key, None)
            self._by_name = {name: key for name, key in self._by_name.items() if key in self.notes}
        return self._by_name.get(
            message.get(41 if message[35] in "FG" else 11) or message.get(37, ""), 0
        )

    def _check(self, message: FixMessage) -> None:
        check_age(message, self.peer.config)
        self.peer.policy.check(message, is_parent=True)

    async def _submit(self, message: FixMessage) -> None:
        self._check(message)
        symbol = required(message, 55)
        if self.peer.block(message) or Tag.Currency in message:
            instrument = await self.peer.instrument(message)
            choice({instrument.currency: 0}, 15, message.get(15, instrument.currency))
            symbol = instrument.symbol
        terms, date = _terms(message), message.get(122, message[52])[:8]
        if message.get(18):
            raise RefusalError("ExecInst (18) applies to a parent order only in a replace")
        request = pb.SubmitParentRequest(
            request_id=f"fix/{date}/{message[11]}",
            source=_digest(self.peer.session.identity.remote),
            symbol=symbol,
            account=message.get(1, ""),
            side=choice(_SIDES, 54, required(message, 54)),
            strategy=choice(_STRATEGIES, 847, message[847]) if message.get(847) else "route",
            **terms,
        )
        parent = await self._start(request)
        config = self.peer.config
        tags = (*config.echo_tags, *(tag for _, tag in FULL_ROUTE if config.routing_ids))
        kept = {tag: message[tag] for tag in tags if tag in message}
        key, names = max(self.notes, default=0) + 1, [parent.parent_id, message[11]]
        self.notes.put(
            key, {"names": names, "date": date, "side": message[54], "terms": terms, "kept": kept}
        )
        self._by_name |= dict.fromkeys(names, key)
        unfilled = _with(parent, filled_qty="0", filled_value="0", avg_price="")
        self._send(key, "0", _with(unfilled, state="working", note=""))
        self._report(key, parent)
        if self._follower is None or self._follower.done():
            self._follower = self.peer.spawn(self._follow())

    async def _start(self, request: pb.SubmitParentRequest) -> Any:
        """Try the member-wide request id first, under which 0.2.0 may have started this order."""
        ids = [request.request_id]
        if self._naming.form.has_own_ids:
            ids.append(f"fix/{_digest(request.source + request.request_id)}")
        for request_id in ids:
            request.request_id = request_id
            try:
                return (await self._call("SubmitParent", request)).parent
            except RefusedError as error:
                if error.reason != "ALREADY_EXISTS":
                    raise
        raise RefusalError("this ClOrdID (11) was already used", REJECT_REASON_DUPLICATE_CL_ORD_ID)

    async def _change(self, key: int, message: FixMessage) -> None:
        note, last = self.notes[key], self._last(key)
        symbol = message.get(55, last.symbol)
        if block := self.peer.block(message):
            symbol = (await self.peer.resolve(block)).symbol
        if (symbol, message.get(54, note["side"])) != (last.symbol, note["side"]):
            raise RefusalError("Symbol (55) and Side (54) must be those of the parent order")
        if message[35] == "F":
            parent = (
                await self._call("CancelParent", pb.CancelParentRequest(parent_id=last.parent_id))
            ).parent
            exec_type = "4" if parent.state == "canceled" else "6"
        else:
            parent, exec_type = await self._replace(last.parent_id, note["terms"], message), "5"
        self._report_fills(key, parent)
        self.notes[key]["names"].append(message[11])
        self._by_name[message[11]] = key
        self._send(key, exec_type, parent, (41, self.notes[key]["names"][-2]))

    async def _replace(self, parent_id: str, first: dict[str, str], message: FixMessage) -> Any:
        self._check(message)
        terms = _terms(message)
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

    async def _call(self, method: str, request: object) -> Any:
        """Call the algos service. Once a command may have arrived, retry until it is answered."""
        is_unknown = False
        while True:
            try:
                api = await self.peer.client.service("algos", AlgoServiceStub)
                is_unknown = not method.startswith(("Get", "List"))
                return await getattr(api, method)(request)
            except OutcomeUnknownError, UnavailableError:
                if not is_unknown:
                    raise
            await asyncio.sleep(POLL_S)

    async def _follow(self) -> None:
        await self.peer.connection.logged_on.wait()
        while any(self._last(key).state not in _ENDS for key in self.notes):
            await asyncio.sleep(POLL_S)
            try:
                listed = await self._call("ListParents", pb.ListParentsRequest(live_only=True))
                live = {
                    parent.parent_id: _with(parent, working_qty="", note="")
                    for parent in listed.parents
                }
                for key in list(self.notes):
                    async with self._turn:
                        last = (
                            _with(self._last(key), working_qty="", note="")
                            if key in self.notes
                            else None
                        )
                        if last and last.state not in _ENDS and live.get(last.parent_id) != last:
                            await self._refresh(key)
            except (OutcomeUnknownError, UnavailableError) as error:
                self.peer.ctx.log.warning("reports on parent orders are delayed: %s", error)

    async def _refresh(self, key: int) -> None:
        last = self._last(key)
        try:
            parent = (
                await self._call("GetParent", pb.GetParentRequest(parent_id=last.parent_id))
            ).parent
        except NotFoundError:
            parent = _with(last, state="expired", note="no longer on record; reconcile its fills")
        self._report(key, parent)

    def _report(self, key: int, parent: pb.ParentOrder) -> None:
        self._report_fills(key, parent)
        last = self._last(key)
        if (_status(last), last.qty, last.limit) != (_status(parent), parent.qty, parent.limit):
            exec_type = _status(parent) if _status(parent) in "469C" else "D"
            self._send(key, exec_type, parent, (378, 8 if exec_type == "D" else None))
        self._remember(key, parent)

    def _report_fills(self, key: int, parent: pb.ParentOrder) -> None:
        """One report for everything that was filled since the last."""
        last = self._last(key)
        if (qty := Decimal(parent.filled_qty) - Decimal(last.filled_qty)) > 0:
            listed = self.peer.ctx.directory.instrument_by_symbol(parent.symbol)
            decimals = listed.price_decimals if listed else PRICE_DECIMALS
            price = round((_value(parent) - _value(last)) / Fraction(qty) * 10**decimals)
            self._send(
                key,
                "F",
                _with(parent, state=last.state, note=""),
                (32, f"{qty:f}"),
                (31, decimal_text(price, decimals)),
            )

    def _last(self, key: int) -> pb.ParentOrder:
        return pb.ParentOrder.FromString(self.notes[key]["last"])

    def _remember(self, key: int, parent: pb.ParentOrder) -> None:
        self.notes.put(key, self.notes[key] | {"last": parent.SerializeToString()})

    def _send(self, key: int, exec_type: str, parent: pb.ParentOrder, *extra: Field) -> None:
        self._remember(key, parent)
        note, left = self.notes[key], Decimal(parent.qty) - Decimal(parent.filled_qty)
        kept = note.get("kept", {})
        extra += tuple((tag, kept.get(tag)) for tag in self.peer.config.echo_tags)
        self.peer.reply(
            kept,
            "8",
            *((37, parent.parent_id), (11, note["names"][-1]), (17, new_report_id())),
            *((150, exec_type), (39, _status(parent)), (1, parent.account), (55, parent.symbol)),
            *((54, note["side"]), (38, parent.qty), (44, parent.limit), (14, parent.filled_qty)),
            *((151, 0 if parent.state in _ENDS else f"{left:f}"), (6, parent.avg_price or 0)),
            *((60, self.peer.timestamp()), (58, parent.note), *extra),
        )


def _with(parent: pb.ParentOrder, **changes: Any) -> pb.ParentOrder:
    return pb.ParentOrder(**{field.name: value for field, value in parent.ListFields()} | changes)


def _digest(text: str) -> str:
    return hashlib.sha256(ascii(text).encode()).hexdigest()[:32]


def _value(parent: pb.ParentOrder) -> Fraction:
    """The value of a parent's fills. A note or an answer of 0.2.0 has only the rounded average."""
    if parent.filled_value:
        return Fraction(parent.filled_value)
    return Fraction(parent.avg_price or 0) * Fraction(parent.filled_qty)


def _status(parent: pb.ParentOrder) -> str:
    if parent.filled_qty == parent.qty:
        return "2"
    return _STATUSES.get(parent.state, "0" if parent.filled_qty == "0" else "1")


def _is_routed(message: FixMessage) -> bool:
    return message.get(100, "").upper() == "SMART"


def _terms(message: FixMessage) -> dict[str, str]:
    if message.get(100) and not _is_routed(message):
        text = "ExDestination (100) is not supported in a parent order, except for SMART"
        raise RefusalError(text, REJECT_REASON_INSTRUCTION_NOT_SUPPORTED)
    lifetimes = {"0": False} | ({"3": True} if _is_routed(message) else {})
    is_immediate = choice(lifetimes, 59, message.get(59, "0"))
    if choice({"1": False, "2": True}, 40, required(message, 40)) and message[35] == "D":
        required(message, 44)
    named = [pair.partition("=")[::2] for pair in re.findall(r"[^\s;,]+", message.get(848, ""))]
    named += [(entry[958], entry.get(960, "")) for entry in message.group(958, 960)]
    tags_to_names = {38: "qty", 44: "limit", 849: "participation", 111: "display_qty"}
    terms = {name: message[tag] for tag, name in tags_to_names.items() if tag in message}
    if is_immediate:
        terms["time_in_force"] = "ioc"
    for name, value in named:
        if name.lower() not in _PARAMETERS:
            raise RefusalError(
                f"strategy parameter {name[:40]!r} must be one of {', '.join(_PARAMETERS)}"
            )
        terms[name.lower()] = value
    return terms
