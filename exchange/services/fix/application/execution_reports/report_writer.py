"""Write the API's reports as FIX ExecutionReports that follow the order state matrices.

The API differs in three ways. A replace down to the executed quantity is a cancel, both sides of a
trade share one id, and before rules version 10 a bust or correction leaves the order unchanged.
"""

from __future__ import annotations

from functools import lru_cache
from typing import NamedTuple

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1.order_service_pb2 import ExecutionReport
from exchange.model.market.instrument import Instrument
from exchange.model.market.order_limits import without_wire_units
from exchange.model.notation.price_scale import PriceScale
from exchange.model.orders.forced import FORCED_SOURCES, forced_cause
from exchange.model.orders.term_table import TermUnit
from exchange.native.topics import FIX as NATIVE
from exchange.protocols.fix.codec import Field, clean, fields, timestamp
from exchange.protocols.fix.layout import TemplateField, TemplateFieldKind, Writer, writer
from exchange.protocols.fix.session import FULL_ROUTE, reverse_route
from exchange.protocols.gateway_link.reports import AnyReport, PlainReport
from exchange.services.fix.application.execution_reports.rejects import (
    ORD_REJ_REASON,
    OTHER,
    new_report_id,
)
from exchange.services.fix.application.fields.parties import single_values
from exchange.services.fix.application.fields.values import (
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
from exchange.services.fix.application.peer import FixPeer
from exchange.services.fix.application.translation.order_ids import fix_order_id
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
# Values of ExecRestatementReason (378).
_REPRICED = 3
_PARTIAL_DECLINE = 5
_EXCHANGE_OPTION = 8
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
"""The encoded Text (58) of a cancel report, by cancel reason. A requested cancel has none."""
_FIX50_SUFFIXES = frozenset({None, "CD", "WI"})
"""The FIX 5.0 dictionary rejects any other SymbolSfx (65)."""
_NO_TERMS = api.OrderTerms()

OrderState = AnyReport | api.Order
_SymbolAndUnits = tuple[str, PriceScale, int]
"""Symbol, price scale and quantity decimals. A plain tuple, because each log entry makes one."""


class OrderAdjustment(NamedTuple):
    """How much lower FIX reports an order's quantities and notional than the API does.

    Busts and corrections before rules version 10 cause this, and so does a replace down to the
    executed quantity.
    """

    cum_qty: int = 0
    notional: str = "0"  # It is stored as text, because it may exceed 64 bits.
    order_qty: int = 0


class _AdjustedOrder(NamedTuple):
    """An order's quantities, average price and OrdStatus as FIX shows them after an adjustment."""

    order_qty: int
    cum_qty: int
    avg_px: int
    ord_status: str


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


class ExecutionReportWriter:
    """Writes and sends the ExecutionReports of one FIX session.

    Native code writes the ordinary reports. It must give the same bytes as the Python code here.
    """

    def __init__(self, peer: FixPeer) -> None:
        self._peer = peer
        self._is_native = bool(NATIVE) and peer.config.time_precision == "ms"
        self._has_fill_details = peer.config.fill_details
        # The events of a log entry share their time and units, so those are cached per entry.
        self._log_index = 0
        self._transact_time = ""
        self._units_by_symbol: dict[str, _SymbolAndUnits] = {}
        self.terms = peer.journal.notes("terms")  # by OrderID
        self.adjustments = peer.journal.notes("adjustments")  # by OrderID
        # The ExecID of the newest correction of each side of a trade.
        self._corrections = peer.journal.notes("corrections")

    def forget(self, *, with_terms: bool = True) -> None:
        """Drop the stored adjustments, corrections and terms, because the log has gone back."""
        topics = [self.adjustments, self._corrections]
        if with_terms:
            topics.append(self.terms)
        for notes in topics:
            for key in list(notes):
                notes.put(key, None)

    def adjustment(self, order_id: int) -> OrderAdjustment:
        """How an order's figures differ between FIX and the API."""
        return OrderAdjustment(*self.adjustments.get(order_id, ()))

    def has_terms(self, order_id: int) -> bool:
        """Whether an open order of this session has terms beyond price, quantity and flags."""
        return order_id in self.terms

    def note_terms(self, report: OrderState) -> None:
        """Remember an order's terms, which the API reports only when they change."""
        self.terms.put(fix_order_id(report), report.terms.SerializeToString())

    def observe(self, report: AnyReport) -> None:
        """Update the adjustment of any of the member's orders, even one not reported here."""
        if report.revised:  # The engine has changed the order's figures itself.
            return
        if report.exec_type in {api.EXEC_TYPE_TRADE_CANCEL, api.EXEC_TYPE_TRADE_CORRECT}:
            undone_qty = report.last_qty
            undone_notional = report.last_qty * report.last_px
            if report.exec_type == api.EXEC_TYPE_TRADE_CORRECT:
                undone_qty = report.former_last_qty - undone_qty
                undone_notional = report.former_last_qty * report.former_last_px - undone_notional
            old = self.adjustment(fix_order_id(report))
            declined_qty = old.order_qty + (undone_qty if report.leaves_qty else 0)
            new = OrderAdjustment(
                cum_qty=old.cum_qty + undone_qty,
                notional=str(int(old.notional) + undone_notional),
                order_qty=declined_qty,
            )
            self.adjustments.put(fix_order_id(report), new)
        elif report.cancel_reason == api.CANCEL_REASON_REPLACED_TO_CUM_QTY:
            old = self.adjustment(fix_order_id(report))
            declined_qty = report.order_qty - report.cum_qty + old.cum_qty
            self.adjustments.put(fix_order_id(report), old._replace(order_qty=declined_qty))

    def report(self, report: AnyReport) -> None:
        """Send the ExecutionReport of an event."""
        if self._is_native:
            native_body = self._native_body(report)
            if native_body:
                self._send(report, native_body)
                return
        exec_type = EXEC_TYPES[report.exec_type]
        if exec_type in "GH":  # trade correction or bust
            self._report_trade_amendment(report, exec_type)
        else:
            self.observe(report)
            self._send(report, self._event_fields(report, exec_type))
        if not report.leaves_qty and fix_order_id(report) in self.terms:
            self.terms.put(fix_order_id(report), None)

    def body_of(self, report: PlainReport) -> str:
        """The fields that `report` would send for an ordinary event, in the session's version."""
        body = self._event_fields(report, EXEC_TYPES[report.exec_type])
        return self._peer.converted("8", self._completed(report, body))

    def _event_fields(self, report: AnyReport, exec_type: str) -> str:
        order_fields = self._order_fields(report)
        if exec_type == "0":  # new
            return f"17={report.exec_id}\x01150=0\x01{order_fields}"
        if exec_type == "F":  # trade
            return f"17={fill_id(report)}\x01150=F\x01{order_fields}{self._fill_fields(report)}"
        if exec_type == "4" and (cause := _CANCEL_CAUSES.get(report.cancel_reason)) is not None:
            if report.orig_cl_ord_id:
                cause += f"41={report.orig_cl_ord_id}\x01"
            return f"17={report.exec_id}\x01150=4\x01{cause}{order_fields}"
        return self._change_fields(report, exec_type) + order_fields

    def status(
        self,
        order: api.Order,
        *extra: Field,
        exec_type: str = "I",
        units: tuple[PriceScale, int] | None = None,
    ) -> None:
        """Send the present state of an order.

        `units` gives its price scale and quantity decimals, if they are not the instrument's today.
        """
        head = fields((17, new_report_id()), (150, exec_type), *extra)
        self._send(order, head + self._order_fields(order, order.terms, units=units))

    def _send(self, order: OrderState, body: str) -> None:
        self._peer.write("8", self._completed(order, body))

    def _completed(self, order: OrderState, body: str) -> str:
        """Add the echoed tags, the cause of a forced order and the fill details."""
        if order.tags:
            body = self._with_echoed_fields(order, body)
        if order.source in FORCED_SOURCES:
            cause = forced_cause(order)
            if cause and "\x0158=" not in body:  # A report has only one Text (58).
                body += fields((58, cause.upper()))
        if self._has_fill_details and "\x0132=" in body:  # Only fills have a LastQty (32).
            instrument = self._instrument(order)
            if instrument:
                trade_date = self._peer.listings.date(instrument, order.transact_time.seconds)
                body += fields((75, trade_date), (15, instrument.currency), (30, instrument.mic))
        return body

    def _with_echoed_fields(self, order: OrderState, body: str) -> str:
        """Add the echoed tags, and address the report and name its instrument as the order did."""
        peer = self._peer
        sent = single_values(order.tags, order.source)
        if peer.config.echo_tags:
            body += fields(*((tag, sent.get(tag)) for tag in peer.config.echo_tags))
        if peer.login.drop_copy:
            return body
        symbol = sent.get(55)
        instrument = self._instrument(order) if symbol else None
        if instrument:
            suffix = sent.get(65)
            if symbol == "[N/A]" or not (peer.is_fix44 or suffix in _FIX50_SUFFIXES):
                symbol = instrument.symbol
                suffix = None
            series = dict(peer.listings.series(instrument))
            if series[202] and isinstance(order, api.Order) and not order.leaves_qty:
                # A finished order keeps its StrikePrice: the option may have been adjusted since.
                series[202] = sent.get(202)
            isin = instrument.isin
            instrument_fields = fields(
                (55, symbol),
                (65, suffix),
                (48, isin or instrument.symbol),  # SecurityID
                (22, 4 if isin else 8),  # SecurityIDSource: ISIN or exchange symbol
                *series.items(),
            )
            body = body.replace(f"\x0155={instrument.symbol}\x01", f"\x01{instrument_fields}", 1)
        if peer.config.routing_ids:
            return reverse_route(sent, FULL_ROUTE) + body
        return body

    def _native_body(self, report: AnyReport) -> str | None:
        """Write an ordinary acknowledgement, fill, cancel or replace natively; else return None."""
        order_id = report.order_id
        peer = self._peer
        write = _native_writer(report.exec_type, report.flags, peer.is_fix44)
        if write is None or order_id in self.terms or order_id in self.adjustments:
            return None
        instrument = peer.ctx.instrument_at(report.symbol, report.exec_id)
        if instrument is None:
            return None
        return write(
            report if isinstance(report, PlainReport) else report.SerializeToString(),
            instrument.price_decimals,
            instrument.price_offset,
            instrument.qty_decimals,
            instrument.symbol,
            self._party_fields(report) if report.tags or peer.login.drop_copy else "",
        )

    def _switch_log_entry(self, log_index: int) -> None:
        """Clear the cached time and units, unless they are this log entry's. A status has 0."""
        if not log_index or log_index != self._log_index:
            self._log_index = log_index
            self._transact_time = ""
            self._units_by_symbol.clear()

    def _party_fields(self, order: OrderState) -> str:
        is_drop_copy = self._peer.login.drop_copy
        if not (order.tags or is_drop_copy):
            return ""
        echoed = self._peer.parties(order.tags, order.source, names_session=is_drop_copy)
        return fields(*echoed.secondary, *echoed.parties)

    def _change_fields(self, report: AnyReport, exec_type: str) -> str:
        """The leading fields of a replace, rejection, expiry, restatement or trigger."""
        cancel_reason = report.cancel_reason
        text = without_wire_units(report.text)
        reason_field: Field = (378, None)  # A field without a value is left out.
        if cancel_reason == api.CANCEL_REASON_REPLACED_TO_CUM_QTY:
            exec_type = "5"  # FIX reports this cancel as a replace.
        elif cancel_reason:
            text = api.CancelReason.Name(cancel_reason).removeprefix("CANCEL_REASON_")
        if exec_type == "8":
            reason_field = (103, ORD_REJ_REASON.get(report.reject_reason, OTHER))
        elif exec_type == "D":
            reason_field = (378, _RESTATEMENT_REASONS.get(cancel_reason, _EXCHANGE_OPTION))
        elif exec_type == "L" and self._peer.is_fix44:
            # FIX 4.4 has no ExecType for a trigger, so it gets a restatement.
            exec_type = "D"
            reason_field = (378, _EXCHANGE_OPTION)
            text = "TRIGGERED"
        return fields(
            (17, report.exec_id),
            (150, exec_type),
            (41, report.orig_cl_ord_id),
            reason_field,
            (58, text),
        )

    def _report_trade_amendment(self, report: AnyReport, exec_type: str) -> None:
        """Report a bust (H) or correction (G), and restate the order if it frees quantity."""
        declined_before = self.adjustment(fix_order_id(report)).order_qty
        self.observe(report)
        declined_after = self.adjustment(fix_order_id(report)).order_qty
        if not (report.revised and report.leaves_qty):
            freed_qty = max(0, declined_after - declined_before)
        elif exec_type == "H":
            freed_qty = report.last_qty
        else:
            freed_qty = max(0, report.former_last_qty - report.last_qty)
        trade_side_key = report.trade_id * 2 + int(report.side == api.SIDE_BUY)
        amendment_id = exec_id(report)
        exec_ref_id = self._corrections.get(trade_side_key, fill_id(report))
        self._corrections.put(trade_side_key, amendment_id if exec_type == "G" else None)
        head = fields((17, amendment_id), (19, exec_ref_id), (150, exec_type), (58, report.text))
        order_fields = self._order_fields(report, freed_qty=freed_qty)
        self._send(report, head + order_fields + self._fill_fields(report))
        if freed_qty:
            # The matrices reopen this quantity, but it does not return to the book.
            head = fields((17, f"{amendment_id}R"), (150, "D"), (378, _PARTIAL_DECLINE))
            self._send(report, head + self._order_fields(report))

    def _instrument(self, order: OrderState) -> Instrument | None:
        """An order's instrument: as it was at the time of a report, or as it is for a status."""
        seq = getattr(order, "exec_id", 0)
        if seq:
            return self._peer.ctx.instrument_at(order.symbol, seq)
        return self._peer.ctx.directory.instrument_by_symbol(order.symbol)

    def _load_units(self, order: OrderState) -> _SymbolAndUnits:
        symbol = order.symbol
        instrument = self._instrument(order)
        if instrument is None:  # This is the rejection of an order for an unknown symbol.
            return symbol, PriceScale(), 0
        price_scale, qty_decimals = scales(instrument)
        self._units_by_symbol[symbol] = (instrument.symbol, price_scale, qty_decimals)
        return self._units_by_symbol[symbol]

    def _fill_fields(self, report: AnyReport) -> str:
        """LastQty, LastPx, the trade's id, the commission and LastLiquidityInd (851)."""
        symbol_and_units = self._units_by_symbol.get(report.symbol) or self._load_units(report)
        _, price_scale, qty_decimals = symbol_and_units
        text = (
            f"32={decimal(report.last_qty, qty_decimals)}\x01"
            f"31={price_text(report.last_px, price_scale)}\x01"
            f"527={report.trade_id}\x01"
        )
        if report.commission:
            text += fields(*commission(report))
        if report.liquidity in {api.LIQUIDITY_MAKER, api.LIQUIDITY_TAKER}:
            text += f"851={report.liquidity}\x01"
        elif not (self._peer.is_fix44 or report.book) and report.exec_type == api.EXEC_TYPE_TRADE:
            text += "851=4\x01"  # Only FIX 5.0 has this value, for an auction.
        return text if self._peer.is_fix44 else f"{text}880={report.trade_id}\x01"

    def _order_fields(
        self,
        order: OrderState,
        terms: api.OrderTerms | None = None,
        freed_qty: int = 0,
        units: tuple[PriceScale, int] | None = None,
    ) -> str:
        """The fields that describe the order in every report."""
        order_id = order.first_order_id or order.order_id
        symbol = order.symbol
        self._switch_log_entry(getattr(order, "log_index", 0))
        if not self._transact_time:
            self._transact_time = self._peer.timestamp(order.transact_time.ToNanoseconds())
        if units:
            price_scale, qty_decimals = units
        else:
            symbol_and_units = self._units_by_symbol.get(symbol) or self._load_units(order)
            symbol, price_scale, qty_decimals = symbol_and_units
        order_qty = order.order_qty
        cum_qty = order.cum_qty
        avg_px = order.avg_px
        ord_status = ORD_STATUS[order.ord_status]
        if order_id in self.adjustments:
            order_qty, cum_qty, avg_px, ord_status = self._adjusted(order)
        flags = order.flags
        short_sale_side = code_of(SHORT_SALES, flags) if flags else ""
        side = short_sale_side or order.side or 7  # 7 is undisclosed.
        time_in_force = _TIME_IN_FORCE.get(order.time_in_force, "0")
        text = (
            f"37={order_id or 'NONE'}\x01"
            f"11={clean(order.cl_ord_id) or 'NONE'}\x01"
            f"39={ord_status}\x01"
            f"1={order.account or 'NONE'}\x01"
            f"55={symbol or '[N/A]'}\x01"
            f"54={side}\x01"
            f"38={decimal(order_qty + freed_qty, qty_decimals)}\x01"
            f"40={_ORD_TYPE.get(order.ord_type, 'P')}\x01"
            f"59={time_in_force}\x01"
            f"151={decimal(order.leaves_qty + freed_qty, qty_decimals)}\x01"
            f"14={decimal(cum_qty, qty_decimals)}\x01"
            f"6={price_text(avg_px, price_scale) if avg_px else 0}\x01"
            f"60={self._transact_time}\x01"
            f"{self._party_fields(order)}"
        )
        if terms is None and order_id in self.terms:
            terms = api.OrderTerms.FromString(self.terms[order_id])
        is_good_till_date = time_in_force == "6"
        if terms is not None or flags or is_good_till_date:
            return text + _instruction_fields(order, terms or _NO_TERMS, price_scale, qty_decimals)
        price = order.price
        return f"{text}44={price_text(price, price_scale)}\x01" if price else text

    def _adjusted(self, order: OrderState) -> _AdjustedOrder:
        adjustment = self.adjustment(fix_order_id(order))
        cum_qty = order.cum_qty - adjustment.cum_qty
        order_qty = max(order.order_qty - adjustment.order_qty, cum_qty)
        avg_px = 0
        if cum_qty:
            avg_px = (int(order.cum_notional) - int(adjustment.notional)) // cum_qty
        if order.leaves_qty:
            status = api.ORD_STATUS_PARTIALLY_FILLED if cum_qty else api.ORD_STATUS_NEW
        elif cum_qty and cum_qty == order_qty:
            status = api.ORD_STATUS_FILLED
        elif order.ord_status == api.ORD_STATUS_EXPIRED:
            status = api.ORD_STATUS_EXPIRED
        else:
            status = api.ORD_STATUS_CANCELED
        return _AdjustedOrder(order_qty, cum_qty, avg_px, ORD_STATUS[status])


def _instruction_fields(
    order: OrderState, terms: api.OrderTerms, price_scale: PriceScale, qty_decimals: int
) -> str:
    """An order's prices, ExecInst (18), capacity, trading session, terms and expiry."""
    flags = order.flags | terms.more_flags
    expiry = order.expire_time
    if flags & api.ORDER_FLAG_POST_ONLY_REPRICE:
        flags |= api.ORDER_FLAG_POST_ONLY
    exec_inst = [code for code, flag in FLAGS.items() if flags & flag]
    prices: list[Field] = [(44, price_text(order.price, price_scale))]
    if terms.peg:
        exec_inst.append(_PEG[terms.peg])
        prices = [
            (44, price_text(terms.peg_limit, price_scale)),
            (839, price_text(order.price, price_scale)),  # PeggedPrice
            (211, price_text(terms.peg_offset, price_scale.steps)),  # PegOffsetValue
        ]
    elif terms.trail:
        exec_inst.append("a")  # trailing stop peg
        in_basis_points = terms.trail_unit == api.TRAIL_UNIT_BASIS_POINTS
        offset = terms.trail if order.side == api.SIDE_BUY else -terms.trail
        decimals = 0 if in_basis_points else price_scale.decimals
        prices += [(211, decimal(offset, decimals)), (836, int(in_basis_points))]
    term_values = {}
    for tag, term in REPORTED_TERMS.items():
        value = getattr(terms, term.name)
        if value:
            is_code = term.unit is TermUnit.CHOICE
            term_values[tag] = value if is_code else term.shown(value, price_scale, qty_decimals)
    if flags & api.ORDER_FLAG_HIDDEN:
        term_values[111] = 0  # MaxFloor
    return fields(
        *prices,
        (18, " ".join(exec_inst)),
        (528, code_of(CAPACITIES, flags)),
        (336, AFTER_HOURS if flags & api.ORDER_FLAG_EXTENDED_HOURS else None),
        *term_values.items(),
        (126, timestamp(expiry.seconds, expiry.nanos) if expiry.seconds else None),
    )


_FIELD_NUMBERS = {field.name: field.number for field in ExecutionReport.DESCRIPTOR.fields}
_FIELD_NUMBERS["ts_ns"] = _FIELD_NUMBERS["transact_time"]
_NOT_WRITTEN = (
    "exec_id",
    "exec_type",
    "symbol",
    "side",
    "cum_notional",
    "log_index",
    "flags",
    "book",
    "canceled_qty",
    "session_id",
    "id_scope",
    "source",
    "tags",
    "former_terms",
)


@lru_cache(maxsize=1024)
def _native_writer(exec_type: int, flags: int, is_fix44: bool) -> Writer | None:  # noqa: FBT001 - a cache key
    """Build the native writer for one kind of report, or return None if there is none.

    Its table must give the bytes that `ExecutionReportWriter.report` writes in Python.
    The writer's arguments 0 and 1 are the symbol and the encoded parties.
    """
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
        liquidity_codes: dict[int, str] = {
            liquidity: str(liquidity) for liquidity in (api.LIQUIDITY_MAKER, api.LIQUIDITY_TAKER)
        }
        tail = [
            TemplateField("32={}|", TemplateFieldKind.QUANTITY, "last_qty"),
            TemplateField("31={}|", TemplateFieldKind.PRICE, "last_px"),
            TemplateField("527={}|", TemplateFieldKind.NUMBER, "trade_id"),
            TemplateField("12={}|13=3|", TemplateFieldKind.TEXT, "commission", ""),
            TemplateField("479={}|", TemplateFieldKind.TEXT, "commission_currency", ""),
            TemplateField(
                "851={}|",
                TemplateFieldKind.CODE,
                "liquidity",
                "" if is_fix44 else None,
                liquidity_codes,
            ),
        ]
        if not is_fix44:
            tail.append(TemplateField("880={}|", TemplateFieldKind.NUMBER, "trade_id"))
    else:
        return None
    return writer(
        [*head, *_order_template(flags), *tail], _FIELD_NUMBERS, _NOT_WRITTEN, PlainReport
    )


def _order_template(flags: int) -> list[TemplateField]:
    """The template fields that describe the order, which every kind of report has."""
    short_sale = code_of(SHORT_SALES, flags)
    return [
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
        TemplateField(
            _instruction_fields(ExecutionReport(flags=flags), _NO_TERMS, PriceScale(), 0)
        ),
    ]
