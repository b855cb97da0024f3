"""Reports of the API as FIX ExecutionReports that follow the order state matrices.

The API differs in three ways. A replace down to the executed quantity is a cancel, both sides of a
trade share one id, and before rules version 10 a bust or correction leaves the order unchanged.
"""

from __future__ import annotations

from functools import lru_cache
from typing import NamedTuple

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1.order_service_pb2 import ExecutionReport
from exchange.model.market.instrument import Instrument
from exchange.model.notation.price_scale import PriceScale
from exchange.model.orders.forced import FORCED_SOURCES, forced_cause
from exchange.model.orders.term_table import TermUnit
from exchange.native.topics import FIX as NATIVE
from exchange.protocols.fix.codec import Field, clean, fields, timestamp
from exchange.protocols.fix.layout import TemplateField, TemplateFieldKind, Writer, writer
from exchange.protocols.fix.session import FULL_ROUTE, reverse_route
from exchange.protocols.gateway_link.reports import AnyReport, PlainReport
from exchange.services.fix.application.naming import identity
from exchange.services.fix.application.parties import single_values
from exchange.services.fix.application.peer import Peer
from exchange.services.fix.application.rejects import ORD_REJ_REASON, OTHER, gateway_id
from exchange.services.fix.application.values import (
    CAPACITIES,
    FLAGS,
    ORD_TYPES,
    PEGS,
    REPORTED_TERMS,
    SHORT_SALES,
    TIMES_IN_FORCE,
    code_of,
    decimal,
    price_text,
    scales,
)
from exchange.services.fix.field_tables import AFTER_HOURS

ORD_STATUS: dict[int, str] = {
    api.ORD_STATUS_UNSPECIFIED: "8",
    api.ORD_STATUS_NEW: "0",
    api.ORD_STATUS_PARTIALLY_FILLED: "1",
    api.ORD_STATUS_FILLED: "2",
    api.ORD_STATUS_CANCELED: "4",
    api.ORD_STATUS_REJECTED: "8",
    api.ORD_STATUS_EXPIRED: "C",
    api.ORD_STATUS_SUSPENDED: "9",
}
EXEC_TYPES: dict[int, str] = {
    api.EXEC_TYPE_NEW: "0",
    api.EXEC_TYPE_TRADE: "F",
    api.EXEC_TYPE_CANCELED: "4",
    api.EXEC_TYPE_REPLACED: "5",
    api.EXEC_TYPE_REJECTED: "8",
    api.EXEC_TYPE_EXPIRED: "C",
    api.EXEC_TYPE_RESTATED: "D",
    api.EXEC_TYPE_TRADE_CANCEL: "H",
    api.EXEC_TYPE_TRADE_CORRECT: "G",
    api.EXEC_TYPE_TRIGGERED: "L",
}
_ORD_TYPE: dict[int, str] = {value: code for code, value in ORD_TYPES.items()}
_ORD_TYPE[api.ORD_TYPE_LIMIT_IF_TOUCHED] = "J"
_TIME_IN_FORCE: dict[int, str] = {value: code for code, value in TIMES_IN_FORCE.items()}
_PEG = {value: code for code, value in PEGS.items()}
_REPRICED, _PARTIAL_DECLINE, _EXCHANGE_OPTION = 3, 5, 8
_RESTATEMENT_REASONS: dict[int, int] = {
    api.CANCEL_REASON_CORPORATE_ACTION: 0,
    api.CANCEL_REASON_UNSPECIFIED: _REPRICED,
    api.CANCEL_REASON_PEG_REPRICED: _REPRICED,
    api.CANCEL_REASON_POST_ONLY_REPRICED: _REPRICED,
    api.CANCEL_REASON_AUCTION_PRICED: _REPRICED,
    api.CANCEL_REASON_BAND_REPRICED: _REPRICED,
    api.CANCEL_REASON_SELF_TRADE_PREVENTION: _PARTIAL_DECLINE,
    api.CANCEL_REASON_REDUCE_ONLY_POSITION: _PARTIAL_DECLINE,
    api.CANCEL_REASON_UNFUNDED: _PARTIAL_DECLINE,
}
_CANCEL_CAUSES = {
    reason: fields((58, name.removeprefix("CANCEL_REASON_")))
    for name, reason in api.CancelReason.items()
    if reason != api.CANCEL_REASON_REPLACED_TO_CUM_QTY
} | {api.CANCEL_REASON_REQUESTED: ""}
_FIX50_SUFFIXES = frozenset({None, "CD", "WI"})  # its dictionary rejects any other
_NO_TERMS = api.OrderTerms()

OrderState = AnyReport | api.Order


class Adjustment(NamedTuple):
    """By how much FIX shows an order's figures lower than the API does."""

    cum_qty: int = 0
    notional: str = "0"  # may exceed 64 bits
    order_qty: int = 0


def exec_id(report: AnyReport) -> str:
    """The ExecID of a fill, bust or correction: the same on every session and gateway."""
    if report.exec_type == api.EXEC_TYPE_TRADE:
        return fill_id(report)
    return f"{report.exec_id}{'B' if report.side == api.SIDE_BUY else 'S'}"


def fill_id(report: AnyReport) -> str:
    """The ExecID of the original fill of this side of a trade."""
    return f"T{report.trade_id}{'B' if report.side == api.SIDE_BUY else 'S'}"


def commission(report: AnyReport) -> list[Field]:
    """The fee of a fill as an absolute amount; negative for a rebate."""
    if not report.commission:
        return []
    return [(12, report.commission), (13, 3), (479, report.commission_currency)]


class Reporter:
    """Writes the ExecutionReports of one session."""

    def __init__(self, peer: Peer) -> None:
        self._peer = peer
        self._write = peer.write
        self._is_native = bool(NATIVE) and peer.config.time_precision == "ms"
        self._has_details = peer.config.fill_details
        self._entry, self._time = 0, ""
        self._known: dict[str, tuple[str, PriceScale, int]] = {}
        self._terms = peer.journal.notes("terms")
        self._adjustments = peer.journal.notes("adjustments")
        self._corrections = peer.journal.notes("corrections")

    def forget(self, *, with_terms: bool = True) -> None:
        """Drop what is known of orders, because the log has gone back."""
        for notes in (self._adjustments, self._corrections, *[self._terms] * with_terms):
            for key in list(notes):
                notes.put(key, None)

    def adjustment(self, order_id: int) -> Adjustment:
        """How an order's figures differ between FIX and the API."""
        return Adjustment(*self._adjustments.get(order_id, ()))

    def has_terms(self, order_id: int) -> bool:
        """Whether an open order of this session has terms beyond price, quantity and flags."""
        return order_id in self._terms

    def note_terms(self, report: AnyReport) -> None:
        """Remember an order's terms, which the API reports only when they change."""
        self._terms.put(identity(report), report.terms.SerializeToString())

    def observe(self, report: AnyReport) -> None:
        """Follow an event of any of the member's orders, also one that is not reported here."""
        if report.revised:
            return
        if report.exec_type in {api.EXEC_TYPE_TRADE_CANCEL, api.EXEC_TYPE_TRADE_CORRECT}:
            qty, notional = report.last_qty, report.last_qty * report.last_px
            if report.exec_type == api.EXEC_TYPE_TRADE_CORRECT:
                qty = report.former_last_qty - qty
                notional = report.former_last_qty * report.former_last_px - notional
            old = self.adjustment(identity(report))
            declined = old.order_qty + (qty if report.leaves_qty else 0)
            new = Adjustment(old.cum_qty + qty, str(int(old.notional) + notional), declined)
            self._adjustments.put(identity(report), new)
        elif report.cancel_reason == api.CANCEL_REASON_REPLACED_TO_CUM_QTY:
            old = self.adjustment(identity(report))
            declined = report.order_qty - report.cum_qty + old.cum_qty
            self._adjustments.put(identity(report), old._replace(order_qty=declined))

    def report(self, report: AnyReport) -> None:
        """Send the report of an event."""
        if self._is_native and (body := self._natively(report)):
            self._send(report, body)
            return
        kind = EXEC_TYPES[report.exec_type]
        if kind == "0":
            self._send(report, f"17={report.exec_id}\x01150=0\x01{self._order(report)}")
            return
        if kind == "F":
            self._send(
                report,
                f"17={fill_id(report)}\x01150=F\x01{self._order(report)}{self._fill(report)}",
            )
        elif kind == "4" and (cause := _CANCEL_CAUSES.get(report.cancel_reason)) is not None:
            if former := report.orig_cl_ord_id:
                cause += f"41={former}\x01"
            self._send(report, f"17={report.exec_id}\x01150=4\x01{cause}{self._order(report)}")
        elif kind in "GH":
            self._amend_trade(report, kind)
        else:
            self.observe(report)
            self._send(report, self._change(report, kind) + self._order(report))
        if not report.leaves_qty and identity(report) in self._terms:
            self._terms.put(identity(report), None)

    def status(
        self,
        order: api.Order,
        *extra: Field,
        exec_type: str = "I",
        units: tuple[PriceScale, int] | None = None,
    ) -> None:
        """Send the present state of an order; in `units`, if they are not today's."""
        head = fields((17, gateway_id()), (150, exec_type), *extra)
        self._send(order, head + self._order(order, order.terms, units=units))

    def _send(self, order: OrderState, body: str) -> None:
        if order.tags:
            body = self._with_kept(order, body)
        if (
            order.source in FORCED_SOURCES
            and (cause := forced_cause(order))
            and "\x0158=" not in body
        ):
            body += fields((58, cause.upper()))
        if self._has_details and "\x0132=" in body and (listed := self._instrument(order)):
            day = self._peer.listings.date(listed, order.transact_time.seconds)
            body += fields((75, day), (15, listed.currency), (30, listed.mic))
        self._write("8", body)

    def _with_kept(self, order: OrderState, body: str) -> str:
        """Add the echoed tags, and address the report and name its instrument as the order did."""
        peer, kept = self._peer, single_values(order.tags, order.source)
        if peer.config.echo_tags:
            body += fields(*((tag, kept.get(tag)) for tag in peer.config.echo_tags))
        if peer.login.drop_copy:
            return body
        if (sent := kept.get(55)) and (listed := self._instrument(order)):
            suffix = kept.get(65)
            if sent == "[N/A]" or not (peer.is_fix44 or suffix in _FIX50_SUFFIXES):
                sent, suffix = listed.symbol, None
            series = dict(peer.listings.series(listed))
            if series[202] and isinstance(order, api.Order) and not order.leaves_qty:
                series[202] = kept.get(202)  # the option may have been adjusted since
            named = fields(
                (55, sent),
                (65, suffix),
                *(((48, listed.isin), (22, 4)) if listed.isin else ((48, listed.symbol), (22, 8))),
                *series.items(),
            )
            body = body.replace(f"\x0155={listed.symbol}\x01", f"\x01{named}", 1)
        return reverse_route(kept, FULL_ROUTE) + body if peer.config.routing_ids else body

    def _natively(self, report: AnyReport) -> str | None:
        """The fields of an ordinary acknowledgement, fill, cancel or replace; else None."""
        order_id, peer = report.order_id, self._peer
        write = _native_writer(report.exec_type, report.flags, peer.is_fix44)
        if write is None or order_id in self._terms or order_id in self._adjustments:
            return None
        listed = peer.ctx.instrument_at(report.symbol, report.exec_id)
        if listed is None:
            return None
        return write(
            report if isinstance(report, PlainReport) else report.SerializeToString(),
            listed.price_decimals,
            listed.price_offset,
            listed.qty_decimals,
            listed.symbol,
            self._parties(report) if report.tags or peer.login.drop_copy else "",
        )

    def _stand_at(self, entry: int) -> None:
        """The events of a log entry share their time and units. A status has no entry."""
        if not entry or entry != self._entry:
            self._entry, self._time = entry, ""
            self._known.clear()

    def _parties(self, order: OrderState) -> str:
        is_copy = self._peer.login.drop_copy
        if not (order.tags or is_copy):
            return ""
        kept = self._peer.parties(order.tags, order.source, names_session=is_copy)
        return fields(*kept.secondary, *kept.parties)

    def _change(self, report: AnyReport, kind: str) -> str:
        reason, text = report.cancel_reason, report.text
        code: Field = (378, None)
        if reason == api.CANCEL_REASON_REPLACED_TO_CUM_QTY:
            kind = "5"
        elif reason:
            text = api.CancelReason.Name(reason).removeprefix("CANCEL_REASON_")
        if kind == "8":
            code = (103, ORD_REJ_REASON.get(report.reject_reason, OTHER))
        elif kind == "D":
            code = (378, _RESTATEMENT_REASONS.get(reason, _EXCHANGE_OPTION))
        elif kind == "L" and self._peer.is_fix44:
            kind, code, text = "D", (378, _EXCHANGE_OPTION), "TRIGGERED"
        return fields(
            (17, report.exec_id), (150, kind), (41, report.orig_cl_ord_id), code, (58, text)
        )

    def _amend_trade(self, report: AnyReport, kind: str) -> None:
        before = self.adjustment(identity(report)).order_qty
        self.observe(report)
        freed = max(0, self.adjustment(identity(report)).order_qty - before)
        if report.revised and report.leaves_qty:
            freed = (
                report.last_qty if kind == "H" else max(0, report.former_last_qty - report.last_qty)
            )
        key, own_id = report.trade_id * 2 + (report.side == api.SIDE_BUY), exec_id(report)
        refers_to = self._corrections.get(key, fill_id(report))
        self._corrections.put(key, own_id if kind == "G" else None)
        head = fields((17, own_id), (19, refers_to), (150, kind), (58, report.text))
        self._send(report, head + self._order(report, freed=freed) + self._fill(report))
        if freed:  # the matrices reopen this quantity, but it does not return to the book
            head = fields((17, f"{own_id}R"), (150, "D"), (378, _PARTIAL_DECLINE))
            self._send(report, head + self._order(report))

    def _instrument(self, order: OrderState) -> Instrument | None:
        """As it was at the time of a report; as it is now for a status."""
        if seq := getattr(order, "exec_id", 0):
            return self._peer.ctx.instrument_at(order.symbol, seq)
        return self._peer.ctx.directory.instrument_by_symbol(order.symbol)

    def _listed(self, order: OrderState) -> tuple[str, PriceScale, int]:
        symbol, instrument = order.symbol, self._instrument(order)
        if instrument is None:  # a reject for an unknown symbol
            return symbol, PriceScale(), 0
        self._known[symbol] = instrument.symbol, *scales(instrument)
        return self._known[symbol]

    def _fill(self, report: AnyReport) -> str:
        _, px, qty = self._known.get(report.symbol) or self._listed(report)
        text = (
            f"32={decimal(report.last_qty, qty)}\x0131={price_text(report.last_px, px)}\x01"
            f"527={report.trade_id}\x01"
        )
        if report.commission:
            text += fields(*commission(report))
        if report.liquidity in {api.LIQUIDITY_MAKER, api.LIQUIDITY_TAKER}:
            text += f"851={report.liquidity}\x01"
        elif not (self._peer.is_fix44 or report.book) and report.exec_type == api.EXEC_TYPE_TRADE:
            text += "851=4\x01"
        return text if self._peer.is_fix44 else f"{text}880={report.trade_id}\x01"

    def _order(
        self,
        order: OrderState,
        terms: api.OrderTerms | None = None,
        freed: int = 0,
        units: tuple[PriceScale, int] | None = None,
    ) -> str:
        order_id, symbol = order.first_order_id or order.order_id, order.symbol
        self._stand_at(getattr(order, "log_index", 0))
        if not self._time:
            self._time = self._peer.timestamp(order.transact_time.ToNanoseconds())
        symbol, px, qty = (
            (symbol, *units) if units else self._known.get(symbol) or self._listed(order)
        )
        total, done, average = order.order_qty, order.cum_qty, order.avg_px
        status = ORD_STATUS[order.ord_status]
        if order_id in self._adjustments:
            total, done, average, status = self._adjusted(order)
        flags = order.flags
        side = (flags and code_of(SHORT_SALES, flags)) or order.side or 7
        time_in_force = _TIME_IN_FORCE.get(order.time_in_force, "0")
        text = (
            f"37={order_id or 'NONE'}\x0111={clean(order.cl_ord_id) or 'NONE'}\x0139={status}\x01"
            f"1={order.account or 'NONE'}\x0155={symbol or '[N/A]'}\x0154={side}\x01"
            f"38={decimal(total + freed, qty)}\x0140={_ORD_TYPE.get(order.ord_type, 'P')}\x01"
            f"59={time_in_force}\x01151={decimal(order.leaves_qty + freed, qty)}\x01"
            f"14={decimal(done, qty)}\x016={price_text(average, px) if average else 0}\x01"
            f"60={self._time}\x01{self._parties(order)}"
        )
        if terms is None and order_id in self._terms:
            terms = api.OrderTerms.FromString(self._terms[order_id])
        if terms is not None or flags or time_in_force == "6":
            return text + _instructions(order, terms or _NO_TERMS, px, qty)
        return f"{text}44={price_text(price, px)}\x01" if (price := order.price) else text

    def _adjusted(self, order: OrderState) -> tuple[int, int, int, str]:
        less = self.adjustment(identity(order))
        done = order.cum_qty - less.cum_qty
        total = max(order.order_qty - less.order_qty, done)
        average = (int(order.cum_notional) - int(less.notional)) // done if done else 0
        if order.leaves_qty:
            status = "1" if done else "0"
        elif done and done == total:
            status = "2"
        else:
            status = "C" if order.ord_status == api.ORD_STATUS_EXPIRED else "4"
        return total, done, average, status


def _instructions(order: OrderState, terms: api.OrderTerms, px: PriceScale, qty: int) -> str:
    flags, expiry = order.flags | terms.more_flags, order.expire_time
    if flags & api.ORDER_FLAG_POST_ONLY_REPRICE:
        flags |= api.ORDER_FLAG_POST_ONLY
    codes = [code for code, flag in FLAGS.items() if flags & flag]
    prices: list[Field] = [(44, price_text(order.price, px))]
    if terms.peg:
        codes.append(_PEG[terms.peg])
        prices = [(44, price_text(terms.peg_limit, px)), (839, price_text(order.price, px))]
        prices.append((211, price_text(terms.peg_offset, px.steps)))
    elif terms.trail:
        codes.append("a")
        in_points = terms.trail_unit == api.TRAIL_UNIT_BASIS_POINTS
        offset = terms.trail if order.side == api.SIDE_BUY else -terms.trail
        prices += [(211, decimal(offset, 0 if in_points else px.decimals)), (836, int(in_points))]
    shown = {
        tag: value if term.unit is TermUnit.CHOICE else term.shown(value, px, qty)
        for tag, term in REPORTED_TERMS.items()
        if (value := getattr(terms, term.name))
    }
    if flags & api.ORDER_FLAG_HIDDEN:
        shown[111] = 0
    return fields(
        *prices,
        (18, " ".join(codes)),
        (528, code_of(CAPACITIES, flags)),
        (336, AFTER_HOURS if flags & api.ORDER_FLAG_EXTENDED_HOURS else None),
        *shown.items(),
        (126, timestamp(expiry.seconds, expiry.nanos) if expiry.seconds else None),
    )


_NUMBERS = {field.name: field.number for field in ExecutionReport.DESCRIPTOR.fields}
_NUMBERS["ts_ns"] = _NUMBERS["transact_time"]
_NOT_WRITTEN = (
    *("exec_id", "exec_type", "symbol", "side", "cum_notional", "log_index", "flags", "book"),
    *("canceled_qty", "session_id", "id_scope", "source", "tags", "former_terms"),
)


@lru_cache(maxsize=1024)
def _native_writer(exec_type: int, flags: int, is_fix44: bool) -> Writer | None:  # noqa: FBT001 - a cache key
    """What `Reporter.report` writes, as a table. Its arguments are the symbol and the parties."""
    tail: list[TemplateField] = []
    if exec_type == api.EXEC_TYPE_NEW:
        head = [TemplateField("17={}|150=0|", TemplateFieldKind.NUMBER, "exec_id")]
    elif exec_type == api.EXEC_TYPE_REPLACED:
        head = [
            TemplateField("17={}|150=5|", TemplateFieldKind.NUMBER, "exec_id"),
            TemplateField("41={}|", TemplateFieldKind.TEXT, "orig_cl_ord_id", ""),
        ]
    elif exec_type == api.EXEC_TYPE_CANCELED:
        head = [
            TemplateField("17={}|150=4|", TemplateFieldKind.NUMBER, "exec_id"),
            TemplateField(
                "{}", TemplateFieldKind.CODE, "cancel_reason", _CANCEL_CAUSES[0], _CANCEL_CAUSES
            ),
            TemplateField("41={}|", TemplateFieldKind.TEXT, "orig_cl_ord_id", ""),
        ]
    elif exec_type == api.EXEC_TYPE_TRADE:
        head = [
            TemplateField("17=T{}", TemplateFieldKind.NUMBER, "trade_id"),
            TemplateField(
                "{}|150=F|",
                TemplateFieldKind.CODE,
                "side",
                None,
                {api.SIDE_BUY: "B", api.SIDE_SELL: "S"},
            ),
        ]
        makers: dict[int, str] = {x: str(x) for x in (api.LIQUIDITY_MAKER, api.LIQUIDITY_TAKER)}
        tail = [
            TemplateField("32={}|", TemplateFieldKind.QUANTITY, "last_qty"),
            TemplateField("31={}|", TemplateFieldKind.PRICE, "last_px"),
            TemplateField("527={}|", TemplateFieldKind.NUMBER, "trade_id"),
            TemplateField("12={}|13=3|", TemplateFieldKind.TEXT, "commission", ""),
            TemplateField("479={}|", TemplateFieldKind.TEXT, "commission_currency", ""),
            TemplateField(
                "851={}|", TemplateFieldKind.CODE, "liquidity", "" if is_fix44 else None, makers
            ),
            *([] if is_fix44 else [TemplateField("880={}|", TemplateFieldKind.NUMBER, "trade_id")]),
        ]
    else:
        return None
    short_sale = code_of(SHORT_SALES, flags)
    order = [
        TemplateField("37={}|", TemplateFieldKind.NUMBER, "order_id"),
        TemplateField("11={}|", TemplateFieldKind.TEXT, "cl_ord_id"),
        TemplateField("39={}|", TemplateFieldKind.CODE, "ord_status", None, ORD_STATUS),
        TemplateField("1={}|", TemplateFieldKind.TEXT, "account"),
        TemplateField("55={}|", TemplateFieldKind.ARGUMENT, 0),
        TemplateField(f"54={short_sale}|")
        if short_sale
        else TemplateField("54={}|", TemplateFieldKind.NUMBER, "side"),
        TemplateField("38={}|", TemplateFieldKind.QUANTITY, "order_qty", "38=0|"),
        TemplateField("40={}|", TemplateFieldKind.CODE, "ord_type", None, _ORD_TYPE),
        TemplateField("59={}|", TemplateFieldKind.CODE, "time_in_force", "59=0|", _TIME_IN_FORCE),
        TemplateField("151={}|", TemplateFieldKind.QUANTITY, "leaves_qty", "151=0|"),
        TemplateField("14={}|", TemplateFieldKind.QUANTITY, "cum_qty", "14=0|"),
        TemplateField("6={}|", TemplateFieldKind.PRICE, "avg_px", "6=0|"),
        TemplateField("60={}|", TemplateFieldKind.TIME, "transact_time"),
        TemplateField("{}", TemplateFieldKind.ARGUMENT, 1),
        TemplateField("44={}|", TemplateFieldKind.PRICE, "price", ""),
        TemplateField(_instructions(ExecutionReport(flags=flags), _NO_TERMS, PriceScale(), 0)),
    ]
    return writer([*head, *order, *tail], _NUMBERS, _NOT_WRITTEN, PlainReport)
