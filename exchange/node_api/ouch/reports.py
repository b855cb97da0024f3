"""Events as sequenced OUCH packets.

Which packets a batch gives depends on that batch alone. Sequence numbers are counted from them on
every node, so a change here must keep the number of packets for each event.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any, get_args

from msgspec.structs import replace

from exchange.feeds.refdata.directory import Directory
from exchange.model import event as e
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.enums import CancelReason, OrdType, TimeInForce
from exchange.model.money.risk_event import TradeBusted, TradeCorrected
from exchange.model.notation.nasdaq_limits import FIELD_MAX, PRICE_UNIT, SYMBOL_BYTES
from exchange.model.orders.order_record import ORDER_STATE
from exchange.model.reject import RejectReason as R
from exchange.model.units import NS_PER_S
from exchange.model.wire.codec import event_at, event_spans
from exchange.native.topics import CODEC
from exchange.node_api.ouch.templates import Templates
from exchange.node_api.ouch.tokens import AdoptedOrders, ReplacedTokens
from exchange.protocols import ouch as m
from exchange.protocols.soupbintcp import SEQUENCED

_IGNORED = frozenset({R.DUPLICATE_CL_ORD_ID, R.UNKNOWN_ORDER, R.TOO_LATE})
"""OUCH does not answer a used token, or a request about an order that is gone."""

_MISSED = frozenset({R.AMBIGUOUS_CL_ORD_ID, R.UNKNOWN_ORDER, R.TOO_LATE})
DAY_END = kinds_of(e.TradingDayChanged)
_REPRICED = frozenset(one for one in CancelReason if one.name.endswith("PRICED"))
_REDUCTION = re.compile(r"[CM][0-9a-f]{8}")
_REFUSED_REPLACE = re.compile(r"J[A-Z]")
_Execution = e.Trade | TradeBusted | TradeCorrected
_Change = e.Accepted | e.Rejected | e.Canceled | e.Expired | e.Replaced | e.Restated
REPORTED = kinds_of(*get_args(_Execution | _Change), e.CancelRejected)
NAMES = kinds_of(e.InstrumentChanged, e.AccountChanged)
"""Events after which templates are out of date."""

Report = tuple[Any, ...]
"""Message type, token and the other fields."""


class OuchReportEncoder:
    """Encodes the engine's events as the sequenced OUCH packets of one login.

    Attributes:
        renamed: the present ids of reduced orders that are open, by token.
        replaced: the tokens that may be out of date.
        adopted: the session's orders that another interface has replaced.
        template: the Accepted packet of an order; clear it when reference data changes.
        is_strict: as `ouch.strict`; set it before the first batch.
        days_since: day ends from this event on are reported; 0 = none are.
        scopes: the independent accounts of the login's orders.
        on_miss: with such accounts, gets each request under a token that found no open order.
    """

    def __init__(self, port: m.OuchPort, directory: Directory, *, native: bool) -> None:
        self.port, self._directory = port, directory
        self.renamed: dict[bytes, str] = {}
        self.replaced, self.adopted = ReplacedTokens(), AdoptedOrders([], 0, [])
        self.template = Templates(self._template)
        self.is_strict, self.days_since = False, 0
        self.scopes: set[int] = set()
        self.on_miss: Callable[[e.CancelRejected], None] = lambda _: None
        self._native, self._seq = CODEC.ouch_reports if native else None, 0

    def packets(self, batch: EventBatch) -> list[bytes]:
        """The login's packets of a batch, in order."""
        count = len(self.adopted.rows)
        packets = self._packets(batch)
        # A replace may trade at once, in events that no longer have the login's prefix.
        return packets if len(self.adopted.rows) == count else self._packets(batch)

    def ends_day(self, batch: EventBatch) -> bool:
        """Whether a batch gives day events, even if it has nothing of the member's."""
        return 0 < self.days_since <= batch.head.first_seq and bool(batch.kinds & DAY_END.mask)

    def _packets(self, batch: EventBatch) -> list[bytes]:
        raw, port, pattern = batch.raw, self.port, self.adopted.pattern
        found: list[bytes | int]
        if self.days_since and self.ends_day(batch):
            found, ts_ns = [], batch.head.ts_ns
            for kind, start, _ in event_spans(raw):
                if kind == e.EventKind.TRADING_DAY_CHANGED:
                    found += (m.system_event(ts_ns, x) for x in (m.END_OF_DAY, m.START_OF_DAY))
                else:
                    found.append(start)
        elif pattern and pattern.search(raw):
            found = [start for _, start, _ in event_spans(raw)]
        # The templates have the present symbols.
        elif self._native and batch.head.first_seq >= self._directory.versions.changed_seq:
            found = self._native(raw, port.member_id, port.prefix, self.template, CANCEL_CODES)
        else:
            prefix = port.prefix.encode()
            found = [start for _, start, end in event_spans(raw) if prefix in raw[start:end]]
        packets = []
        for item in found:
            if isinstance(item, bytes):
                packets.append(item)
            else:
                ts_ns, self._seq = batch.head.ts_ns, batch.head.last_seq
                packets += [_pack(ts_ns, *report) for report in self._reports(raw, item, ts_ns)]
        return packets

    def as_own(self, order: e.OrderState, seq: int) -> e.OrderState | None:
        """An order under its id in this login as of an event; None if it is not the login's."""
        if self.port.owns(order.member_id, order.cl_ord_id):
            return order
        name = self.adopted.last_id(order, seq)
        return replace(order, cl_ord_id=name) if name else None

    def note(self, order: e.OrderState) -> bytes:
        """Keep `renamed` current for an order of this login; returns its token."""
        token, suffix = self.port.split(order.cl_ord_id)
        self.adopted.note(order)
        self._note_scope(order)
        if suffix and order.leaves_qty:
            self.renamed[token] = order.cl_ord_id
        elif suffix:
            self.renamed.pop(token, None)
        return token

    def _note_scope(self, order: e.OrderState) -> None:
        if (account := self._directory.account(order.account_id)) and account.independent:
            self.scopes.add(order.account_id)

    def _reports(self, raw: bytes, offset: int, ts_ns: int) -> Iterator[Report]:
        event, port = event_at(raw, offset), self.port
        if isinstance(event, _Execution):
            for side in (event.buy, event.sell):
                if order := self.as_own(side, self._seq):
                    yield _execution(event, order, self.note(order))
        elif isinstance(event, e.CancelRejected):
            is_miss = self.scopes and event.reason in _MISSED
            if is_miss and port.owns(event.member_id, event.orig_cl_ord_id):
                self.on_miss(event)
            is_reported = event.is_replace and event.reason not in _IGNORED
            if is_reported and port.owns(event.member_id, event.cl_ord_id):
                yield from self._refused(event)
            elif event.reason == R.NO_CANCEL_PERIOD and not event.is_replace:
                yield from self._refused_cancel(event)
        elif isinstance(event, e.Replaced) and not self._owns(event.order):
            yield from self._replaced_elsewhere(event)
        elif isinstance(event, _Change) and (order := self.as_own(event.order, self._seq)):
            yield from self._change(replace(event, order=order), ts_ns, _min_qty(raw, offset))

    def _refused(self, event: e.CancelRejected) -> Iterator[Report]:
        token, suffix = self.port.split(event.cl_ord_id)
        if not suffix:
            yield b"J", token, m.REJECT_CODES.get(event.reason, b"O")
        elif self.is_strict and _REFUSED_REPLACE.fullmatch(suffix):
            yield b"J", token, suffix[1].encode()
        elif self.is_strict:
            yield b"I", token

    def _refused_cancel(self, event: e.CancelRejected) -> Iterator[Report]:
        """Another protocol's cancel of the login's order is answered there."""
        if not self.port.owns(event.member_id, name := event.orig_cl_ord_id):
            name = self.adopted.last_id(event, self._seq)
        if name and event.cl_ord_id.startswith(m.CANCEL_PREFIX):
            yield b"I", self.port.split(name)[0]

    def _owns(self, order: e.OrderState) -> bool:
        return self.port.owns(order.member_id, order.cl_ord_id)

    def _replaced_elsewhere(self, event: e.Replaced) -> Iterator[Report]:
        """OUCH has no unsolicited Replaced, so this looks like a change by the exchange."""
        order, adopted, is_kept = event.order, self.adopted, True
        if self.port.owns(order.member_id, name := event.orig_cl_ord_id):
            if self._seq < adopted.since:
                return
            is_kept = adopted.add(order.order_id, self._seq, name)
        elif not (name := adopted.last_id(order, self._seq)):
            return
        token = self.port.split(name)[0]
        self.replaced.doubt(token)
        yield b"M", token, m.side_code(order), _shares(order.leaves_qty)
        if not is_kept:
            yield b"C", token, _shares(order.leaves_qty), b"Z"
        elif not event.kept_priority:
            display = _code(m.DISPLAYS, order.flags, b"Y")
            yield b"T", token, _price(order.price), display, order.order_id

    def _change(self, event: _Change, ts_ns: int, min_qty: int) -> Iterator[Report]:
        order = event.order
        token = self.note(order)
        match event:
            case e.Accepted():
                yield b"A", token, *self._order(order, ts_ns, min_qty), b" "
            case e.Rejected(reason) if reason not in _IGNORED:
                yield b"J", token, m.REJECT_CODES.get(reason, b"O")
            case e.Canceled(reason, qty) | e.Expired(reason, qty):
                yield b"C", token, _shares(qty), m.CANCEL_CODES.get(reason, b"Z")
            case e.Restated(reason):
                if reason == CancelReason.MOVED:
                    self.replaced.doubt_unseen()
                if reason not in _REPRICED:
                    yield b"M", token, m.side_code(order), _shares(order.leaves_qty)
                if reason in _REPRICED or reason == CancelReason.CORPORATE_ACTION:
                    display = _code(m.DISPLAYS, order.flags, b"Y")
                    yield b"T", token, _price(order.price), display, order.order_id
            case e.Replaced():
                yield self._replaced(event, ts_ns, min_qty)

    def _replaced(self, event: e.Replaced, ts_ns: int, min_qty: int) -> Report:
        order = event.order
        token, suffix = self.port.split(order.cl_ord_id)
        if not _REDUCTION.fullmatch(suffix):
            former = self.as_own(replace(order, cl_ord_id=event.orig_cl_ord_id), self._seq)
            previous = self.port.split(former.cl_ord_id if former else event.orig_cl_ord_id)[0]
            self.replaced.doubt(previous)
            self.replaced.confirm(token)
            self.renamed.pop(previous, None)
            return b"U", token, *self._order(order, ts_ns, min_qty), previous, b" "
        if suffix[0] == "M":
            return b"M", token, m.side_code(order), _shares(order.leaves_qty)
        return b"C", token, _shares(int(suffix[1:], 16) - order.order_qty), b"U"

    def _order(self, order: e.OrderState, ts_ns: int, min_qty: int) -> tuple[bytes | int, ...]:
        account = self._directory.account(order.account_id)
        listed = self._directory.instrument_at(order.instrument_id, self._seq)
        firm = account.name if account and len(account.name) <= m.FIRM_BYTES else ""
        is_cross = self.is_strict and order.time_in_force in m.CROSSES.values()
        is_immediate = is_cross or order.time_in_force == TimeInForce.IOC
        seconds = m.IMMEDIATE if is_immediate else m.MARKET_HOURS
        if order.expire_ts_ns:
            seconds = min(max(-((ts_ns - order.expire_ts_ns) // NS_PER_S), 1), m.MARKET_HOURS)
        return (
            m.side_code(order),
            _shares(order.leaves_qty),
            (listed.symbol if listed else "").encode().ljust(SYMBOL_BYTES),
            m.MARKET_PRICE if order.ord_type == OrdType.MARKET else _price(order.price),
            seconds,
            firm.encode().ljust(m.FIRM_BYTES),
            _code(m.DISPLAYS, order.flags, b"Y"),
            order.order_id,
            _code(m.CAPACITIES, order.flags, b"O"),
            b"N",
            _shares(min_qty),
            next((code for code, tif in m.CROSSES.items() if tif == order.time_in_force), b"N"),
            b"L",
        )

    def _template(self, state: bytes) -> bytes:
        order = ORDER_STATE.decode(state, 0, len(state))
        self._note_scope(order)
        self._seq = self._directory.versions.changed_seq
        return _pack(0, b"A", b"", *self._order(order, 0, 0), b" ")


CANCEL_CODES = b"".join(m.CANCEL_CODES.get(reason, b"Z") for reason in range(256))
REJECT_CODES = b"".join(
    b"\0" if reason in _IGNORED else m.REJECT_CODES.get(reason, b"O")
    for reason in range(max(R) + 1)
)


def _execution(event: _Execution, order: e.OrderState, token: bytes) -> Report:
    if isinstance(event, TradeBusted):
        return b"B", token, event.trade_id, b"S"
    terms = _shares(event.qty), _price(event.price)
    if isinstance(event, TradeCorrected):
        return b"F", token, *terms, b" ", event.trade_id, b"N"
    liquidity = b"R" if event.aggressor == order.side else b"A" if event.aggressor else b"O"
    return b"E", token, *terms, liquidity, event.trade_id


def _min_qty(raw: bytes, offset: int) -> int:
    """An order's terms are in the event after its acknowledgement."""
    offset += int.from_bytes(raw[offset : offset + 2], "little")
    has_terms = offset < len(raw) and raw[offset + 2] == e.EventKind.TERMS_CHANGED
    following = event_at(raw, offset) if has_terms else None
    return following.terms.min_qty if isinstance(following, e.TermsChanged) else 0


def _pack(ts_ns: int, kind: bytes, *fields: bytes | int) -> bytes:
    layout = m.REPORTS[kind]
    return layout.pack(layout.size - 2, SEQUENCED, kind, ts_ns % m.DAY_NS, *fields)


def _code(table: Mapping[bytes, int], flags: int, default: bytes) -> bytes:
    return next((code for code, flag in table.items() if flags & flag), default)


def _shares(qty: int) -> int:
    """A value that does not fit is reported as 0, never rounded."""
    return qty if 0 <= qty <= FIELD_MAX else 0


def _price(units: int) -> int:
    return 0 if units % PRICE_UNIT else _shares(units // PRICE_UNIT)
