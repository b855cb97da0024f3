"""AdminService: trading sessions, halts, kill switches and the operator's mass cancel."""

from __future__ import annotations

from exchange.api.v1 import admin_service_pb2 as pb
from exchange.errors import ClientFault
from exchange.model.command import (
    CloseSession,
    Command,
    EngageKillSwitch,
    Halt,
    OpenSession,
    OperatorCancel,
    ReleaseKillSwitch,
    Resume,
)
from exchange.model.enums import Side
from exchange.model.money.clearing_holds import EX_DATE_NOTICE
from exchange.model.venue.findings import some_of
from exchange.node_api.servicers.admin_submitter import AdminFields, AdminSubmitter, admin_rpc
from exchange.node_api.servicers.market.ex_date_holds import held_for_ex_date
from exchange.rpc.access.principal import operator_of
from exchange.rpc.call import Call
from exchange.rpc.ports import Core
from exchange.rpc.translate import admin as to
from exchange.rpc.translate import field_checks as fields
from exchange.rpc.translate.header import response_header
from exchange.rpc.translate.orders import instrument_filter
from exchange.rpc.translate.page_token import (
    decode_page_token,
    encode_page_token,
    join_ids,
    page_size,
    split_ids,
)


class MarketControl:
    """The gRPC methods of AdminService for sessions, halts, kill switches and mass cancels."""

    def __init__(self, core: Core) -> None:
        self._core = core
        self._desk = AdminSubmitter(core)

    async def OpenSession(
        self, request: pb.OpenSessionRequest, call: Call
    ) -> pb.OpenSessionResponse:
        by = self._desk.signature(call, request.request_id)
        command = OpenSession(
            **by,
            instrument_id=instrument_filter(request.symbol, self._core.directory),
        )
        answer, outcome = await self._desk.carry_out(command, pb.OpenSessionResponse)
        answer.symbols.extend(outcome.symbols)
        return answer

    async def CloseSession(
        self, request: pb.CloseSessionRequest, call: Call
    ) -> pb.CloseSessionResponse:
        by = self._desk.signature(call, request.request_id)
        command = CloseSession(
            **by,
            instrument_id=instrument_filter(request.symbol, self._core.directory),
        )
        answer, outcome = await self._desk.carry_out(
            command, pb.CloseSessionResponse, validate_only=request.validate_only
        )
        answer.symbols.extend(outcome.symbols)
        answer.canceled_count = outcome.canceled_count
        return answer

    async def HaltTrading(
        self, request: pb.HaltTradingRequest, call: Call
    ) -> pb.HaltTradingResponse:
        """Halt an instrument, an asset class or the market."""
        by = self._desk.signature(call, request.request_id)
        directory = self._core.directory
        instrument_id, asset_class = to.trading_scope(
            request.symbol, request.asset_class, directory
        )
        command = Halt(
            **by,
            reason=fields.text(request.reason, "reason"),
            instrument_id=instrument_id,
            asset_class=asset_class,
            cancel=int(request.cancel_orders),
        )
        answer, outcome = await self._desk.carry_out(
            command, pb.HaltTradingResponse, validate_only=request.validate_only
        )
        answer.symbols.extend(outcome.symbols)
        answer.canceled_count = outcome.canceled_count
        return answer

    async def ResumeTrading(
        self, request: pb.ResumeTradingRequest, call: Call
    ) -> pb.ResumeTradingResponse:
        """Resume what was halted."""
        by = self._desk.signature(call, request.request_id)
        directory = self._core.directory
        instrument_id, asset_class = to.trading_scope(
            request.symbol, request.asset_class, directory
        )
        command = Resume(
            **by,
            reason=fields.text(request.reason, "reason"),
            instrument_id=instrument_id,
            asset_class=asset_class,
            direct=int(request.direct),
        )
        try:
            answer, outcome = await self._desk.carry_out(command, pb.ResumeTradingResponse)
        except ClientFault as refused:
            if refused.reason == "WRONG_PHASE" and not instrument_id:
                scope = (x for x in directory.instruments() if asset_class in {0, x.asset_class})
                if held := await held_for_ex_date(self._core, scope):
                    why = EX_DATE_NOTICE.format(some_of(held))
                    raise ClientFault(refused.reason, f"nothing was resumed; {why}") from refused
            raise
        answer.symbols.extend(outcome.symbols)
        return answer

    async def EngageKillSwitch(
        self, request: pb.EngageKillSwitchRequest, call: Call
    ) -> pb.EngageKillSwitchResponse:
        """Cancel all orders in scope and refuse new ones."""
        by = self._desk.signature(call, request.request_id)
        scope, target_id = to.kill_target(request.target, self._core.directory)
        command = EngageKillSwitch(
            **by,
            reason=fields.text(request.reason, "reason"),
            scope=scope,
            target_id=target_id,
        )
        answer, outcome = await self._desk.carry_out(
            command, pb.EngageKillSwitchResponse, validate_only=request.validate_only
        )
        answer.canceled_count = outcome.canceled_count
        return answer

    @admin_rpc(pb.ReleaseKillSwitchResponse)
    def ReleaseKillSwitch(self, request: pb.ReleaseKillSwitchRequest, by: AdminFields) -> Command:
        """Take new orders in scope again."""
        scope, target_id = to.kill_target(request.target, self._core.directory)
        return ReleaseKillSwitch(
            **by,
            reason=fields.text(request.reason, "reason"),
            scope=scope,
            target_id=target_id,
        )

    async def ListKillSwitches(
        self, request: pb.ListKillSwitchesRequest, call: Call
    ) -> pb.ListKillSwitchesResponse:
        """Engaged kill switches by scope and target, page by page."""
        operator_of(call.principal)
        size = page_size(request.page_size)
        scope, target_id = split_ids(decode_page_token(request.page_token, "kill switches"), 2)
        found = await self._core.query(
            lambda engine: engine.kill_switches((scope, target_id), size + 1)
        )
        token = ""
        if len(found) > size:
            last = join_ids(found[size - 1].scope, found[size - 1].target_id)
            token = encode_page_token(last, "kill switches")
        directory = self._core.directory
        return pb.ListKillSwitchesResponse(
            header=response_header(self._core),
            kill_switches=[to.describe_kill_switch(view, directory) for view in found[:size]],
            next_page_token=token,
        )

    async def CancelAllOrders(
        self, request: pb.CancelAllOrdersRequest, call: Call
    ) -> pb.CancelAllOrdersResponse:
        """Cancel all open orders that pass the filters."""
        by = self._desk.signature(call, request.request_id)
        directory = self._core.directory
        member_id, account_id = to.member_filters(request.member, request.account, directory)
        command = OperatorCancel(
            **by,
            reason=fields.text(request.reason, "reason"),
            member_id=member_id,
            account_id=account_id,
            instrument_id=instrument_filter(request.symbol, directory),
            side=fields.optional_enum_number(request.side, Side, "side"),
        )
        answer, outcome = await self._desk.carry_out(
            command, pb.CancelAllOrdersResponse, validate_only=request.validate_only
        )
        answer.canceled_count = outcome.canceled_count
        return answer
