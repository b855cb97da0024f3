"""MarginService: margin terms and supplied marks (R16)."""

from __future__ import annotations

from collections.abc import Sized
from hashlib import sha256

from msgspec.structs import replace

from exchange.api.v1 import margin_service_pb2 as pb
from exchange.errors import invalid
from exchange.gateway.services.admin_desk import AdminDesk, Signature, admin_rpc
from exchange.gateway.services.risk_pages import instrument_page
from exchange.model.command import Command, UpdateInstrument
from exchange.model.market.instrument import mask_of
from exchange.model.money.margin import ROWS_MAX, MarginTerms, SetMarginTerms, SetMarks
from exchange.model.notation.price_scale import PriceScale
from exchange.rpc.access.permissions import Permission, require
from exchange.rpc.call import Call
from exchange.rpc.ports import Core
from exchange.rpc.translate import margin as to
from exchange.rpc.translate.header import response_header
from exchange.rpc.translate.margin import own_instrument


class MarginServicer:
    """Answers MarginService."""

    def __init__(self, core: Core) -> None:
        self._core = core
        self._desk = AdminDesk(core)

    @admin_rpc(pb.SetMarginTermsResponse)
    def SetMarginTerms(self, request: pb.SetMarginTermsRequest, by: Signature) -> Command:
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
        if not request.reference_price:
            return (await self._desk.carry_out(marks, response, validate_only=checks))[0]
        update = self._new_reference(request, call)
        await self._desk.carry_out(marks, response, validate_only=True)
        return (await self._desk.carry_out(update, response, validate_only=checks, then=marks))[0]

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


def _check_count(rows: Sized, field: str) -> None:
    if not 1 <= len(rows) <= ROWS_MAX:
        raise invalid(field, f"{len(rows)} rows given; one request takes 1 to {ROWS_MAX}")
