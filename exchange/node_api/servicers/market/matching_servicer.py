"""MatchingService: matching rules, price protection and IPOs (R4.10, R6.7, R7.6, R19)."""

from __future__ import annotations

from exchange.api.v1 import matching_service_pb2 as pb
from exchange.errors import invalid
from exchange.model.command import Command
from exchange.model.market.matching_rules import MatchingRules, SetIpo, SetMatchingRules
from exchange.model.money.valuation import SetPriceProtection
from exchange.node_api.servicers.admin_submitter import AdminFields, AdminSubmitter, admin_rpc
from exchange.node_api.servicers.market.ex_date_holds import held_for_ex_date
from exchange.node_api.servicers.risk_pages import instrument_page, listed_page
from exchange.rpc.call import Call
from exchange.rpc.ports import Core
from exchange.rpc.translate import margin as to
from exchange.rpc.translate.header import response_header


class MatchingServicer:
    """The gRPC servicer for matching rules, price protection and IPOs."""

    def __init__(self, core: Core) -> None:
        self._core, self._directory = core, core.directory
        self._desk = AdminSubmitter(core)

    @admin_rpc(pb.SetMatchingRulesResponse)
    def SetMatchingRules(self, request: pb.SetMatchingRulesRequest, by: AdminFields) -> Command:
        """Replace an instrument's rules."""
        listed = to.own_instrument(self._directory, request.symbol)
        return SetMatchingRules(to.matching_rules_of(request.rules, listed, self._directory), **by)

    @admin_rpc(pb.SetPriceProtectionResponse)
    def SetPriceProtection(self, request: pb.SetPriceProtectionRequest, by: AdminFields) -> Command:
        """Set an instrument's own width, or return it to the edition's."""
        if request.use_default and request.protection_bp:
            raise invalid("protection_bp", "cannot be given with use_default")
        number = to.own_instrument(self._directory, request.symbol).instrument_id
        return SetPriceProtection(number, request.protection_bp, int(not request.use_default), **by)

    async def ListValuations(
        self, request: pb.ListValuationsRequest, _: Call
    ) -> pb.ListValuationsResponse:
        """Valuation and protection prices."""
        page, token = listed_page(self._directory, request)
        ids = [listed.instrument_id for listed in page]
        prices = await self._core.query(
            lambda engine: [(engine.instrument_risk(x), engine.lending_price(x)) for x in ids]
        )
        rows = [
            to.describe_valuation(view, listed, lending_price)
            for listed, (view, lending_price) in zip(page, prices, strict=True)
            if view
        ]
        held = await held_for_ex_date(self._core, page)
        for row in rows:
            row.awaits_corporate_action = row.symbol in held
        header = response_header(self._core)
        return pb.ListValuationsResponse(header=header, valuations=rows, next_page_token=token)

    @admin_rpc(pb.StartIpoResponse)
    def StartIpo(self, request: pb.StartIpoRequest, by: AdminFields) -> Command:
        """Start collecting orders."""
        return SetIpo(to.own_instrument(self._directory, request.symbol).instrument_id, 1, **by)

    @admin_rpc(pb.ReleaseIpoResponse)
    def ReleaseIpo(self, request: pb.ReleaseIpoRequest, by: AdminFields) -> Command:
        """Open trading."""
        return SetIpo(to.own_instrument(self._directory, request.symbol).instrument_id, 0, **by)

    async def ListMatchingRules(
        self, request: pb.ListMatchingRulesRequest, _: Call
    ) -> pb.ListMatchingRulesResponse:
        """Rules and current bands."""
        page, token = await instrument_page(self._core, request)
        rows = [
            to.describe_matching(view, listed, self._directory)
            for listed, view in page
            if request.symbols or view.rules != MatchingRules(listed.instrument_id)
        ]
        header = response_header(self._core)
        return pb.ListMatchingRulesResponse(header=header, instruments=rows, next_page_token=token)
