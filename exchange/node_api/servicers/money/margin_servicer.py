"""MarginService: margin terms, supplied marks and the risk report (R16)."""

from __future__ import annotations

from collections.abc import Sized
from hashlib import sha256

from msgspec.structs import replace

from exchange.api.v1 import margin_service_pb2 as pb
from exchange.engine.stress_views import MOVES_BP, StressQuery
from exchange.errors import invalid
from exchange.model.command import Command, UpdateInstrument
from exchange.model.market.instrument import mask_of
from exchange.model.money.margin import (
    ROWS_MAX,
    MarginTerms,
    SetMarginTerms,
    SetMarks,
    SuppliedMark,
)
from exchange.model.notation.price_scale import PriceScale
from exchange.model.units import PRICE_MAX
from exchange.node_api.servicers.admin_submitter import AdminFields, AdminSubmitter, admin_rpc
from exchange.node_api.servicers.money.far_prices import reference_impact, refuse_far_prices
from exchange.node_api.servicers.money.risk_report import risk_report
from exchange.node_api.servicers.risk_pages import instrument_page
from exchange.rpc.access.permissions import Permission, require
from exchange.rpc.call import Call
from exchange.rpc.ports import Core
from exchange.rpc.translate import margin as to
from exchange.rpc.translate.header import response_header
from exchange.rpc.translate.margin import own_instrument
from exchange.rpc.translate.page_token import PAGE_SIZE_DEFAULT, PAGE_SIZE_MAX


class MarginServicer:
    """The gRPC servicer for margin terms, supplied marks and the risk report."""

    def __init__(self, core: Core) -> None:
        self._core = core
        self._desk = AdminSubmitter(core)

    @admin_rpc(pb.SetMarginTermsResponse)
    def SetMarginTerms(self, request: pb.SetMarginTermsRequest, by: AdminFields) -> Command:
        """Replace rows of the margin table."""
        _check_count(request.terms, "terms")
        rows = tuple(to.margin_terms_of(row, self._core.directory) for row in request.terms)
        return SetMarginTerms(rows, **by)

    async def SetMarks(self, request: pb.SetMarksRequest, call: Call) -> pb.SetMarksResponse:
        """Replace supplied prices."""
        by, checks = self._desk.signature(call, request.request_id), request.validate_only
        _check_count(request.marks, "marks")
        rows = tuple(to.supplied_mark_of(row, self._core.directory) for row in request.marks)
        marks, response = SetMarks(request.valid_ns, rows, **by), pb.SetMarksResponse
        if request.manual:
            await self._desk.carry_out(marks, response, validate_only=True)
            await refuse_far_prices(self._core, rows)
        if not request.reference_price:
            return (await self._desk.carry_out(marks, response, validate_only=checks))[0]
        update = self._new_reference(request, call)
        await self._desk.carry_out(marks, response, validate_only=True)
        return (await self._desk.carry_out(update, response, validate_only=checks, then=marks))[0]

    async def PreviewReferencePrice(
        self, request: pb.PreviewReferencePriceRequest, _: Call
    ) -> pb.PreviewReferencePriceResponse:
        """What a reference price would cause, if it is far."""
        listed = own_instrument(self._core.directory, request.symbol, "symbol")
        try:
            price = PriceScale.of(listed).units(request.price)
        except ValueError as error:
            raise invalid("price", str(error)) from None
        if not 0 <= price <= PRICE_MAX:
            raise invalid("price", f"{request.price} is outside the range of {listed.symbol}")
        return pb.PreviewReferencePriceResponse(
            header=response_header(self._core),
            impact=await reference_impact(self._core, listed, price, retires=request.retires),
            edition=self._core.directory.edition,
        )

    def _new_reference(self, request: pb.SetMarksRequest, call: Call) -> UpdateInstrument:
        require(call.principal, Permission.MARKET_CONTROL)
        if not call.principal.is_service or len(request.marks) != 1:
            raise invalid("reference_price", "is for a service with one mark; use UpdateInstrument")
        listed = own_instrument(self._core.directory, request.marks[0].symbol, "marks.symbol")
        try:
            price = PriceScale.of(listed).units(request.reference_price)
        except ValueError as error:
            raise invalid("reference_price", str(error)) from None
        by = self._desk.signature(call, sha256(request.request_id.encode()).hexdigest()[:32])
        changed = replace(listed, reference_price=price)
        return UpdateInstrument(changed, mask=mask_of(["reference_price"]), **by)

    async def ListMarginTerms(
        self, request: pb.ListMarginTermsRequest, _: Call
    ) -> pb.ListMarginTermsResponse:
        """The margin table."""
        page, token = await instrument_page(self._core, request)
        rows = [
            to.describe_margin_terms(view.margin, self._core.directory)
            for listed, view in page
            if request.symbols or view.margin != MarginTerms(listed.instrument_id)
        ]
        header = response_header(self._core)
        return pb.ListMarginTermsResponse(header=header, terms=rows, next_page_token=token)

    async def ListMarks(self, request: pb.ListMarksRequest, _: Call) -> pb.ListMarksResponse:
        """Marks and supplied prices."""
        page, token = await instrument_page(self._core, request)
        rows = [to.describe_mark(view, listed) for listed, view in page]
        header = response_header(self._core)
        return pb.ListMarksResponse(header=header, marks=rows, next_page_token=token)

    async def GetRiskReport(
        self, request: pb.GetRiskReportRequest, _: Call
    ) -> pb.GetRiskReportResponse:
        """This shard's pools and losses at supposed prices."""
        if request.move_bp not in MOVES_BP:
            raise invalid("move_bp", f"{request.move_bp} must be {MOVES_BP[0]} to {MOVES_BP[-1]}")
        if request.max_pools > PAGE_SIZE_MAX:
            raise invalid("max_pools", f"{request.max_pools} must be at most {PAGE_SIZE_MAX}")
        query = StressQuery(move_bp=request.move_bp, marks=self._supposed(request))
        return await risk_report(self._core, query, request.max_pools or PAGE_SIZE_DEFAULT)

    def _supposed(self, request: pb.GetRiskReportRequest) -> tuple[SuppliedMark, ...]:
        directory = self._core.directory
        if not request.marks:
            if request.symbols:
                _check_count(request.symbols, "symbols")
            named = {own_instrument(directory, x, "symbols").instrument_id for x in request.symbols}
            return tuple(map(SuppliedMark, named))
        if request.move_bp or request.symbols:
            raise invalid("marks", "give either marks, or move_bp and symbols")
        _check_count(request.marks, "marks")
        rows = {x.symbol: to.supplied_mark_of(x, directory) for x in request.marks}
        for symbol, row in rows.items():
            if fault := row.fault():
                raise invalid(f"marks[{symbol}].{fault}", "is outside the instrument's price range")
            if not row.index_price and (
                not row.mark_price or directory.perpetual(row.instrument_id)
            ):
                raise invalid(f"marks[{symbol}]", "needs a price; a perpetual needs index_price")
        return tuple(rows.values())


def _check_count(rows: Sized, field: str) -> None:
    if not 1 <= len(rows) <= ROWS_MAX:
        raise invalid(field, f"{len(rows)} rows given; one request takes 1 to {ROWS_MAX}")
