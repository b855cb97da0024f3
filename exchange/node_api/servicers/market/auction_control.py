"""AdminService: phases, trading rules, schedules and the index (RULEBOOK R2, R6, R7)."""

from __future__ import annotations

from exchange.api.v1 import admin_service_pb2 as pb
from exchange.engine.port import AuctionView, Engine
from exchange.errors import ClientFault, invalid
from exchange.model.command import Command, SetPhase
from exchange.model.enums import BreakerScope, HaltScope, Phase
from exchange.model.layout import LIST_MAX
from exchange.model.market.auction_command import SetDayEnds, SetIndex, SetSchedule, SetTradingRules
from exchange.model.market.schedule_size import size_fault
from exchange.model.market.trading_rules import (
    BAND_PERCENT_MAX,
    BREAKER_LEVELS,
    DayEnd,
    ScheduleStep,
    SessionStep,
    TradingRules,
)
from exchange.node_api.servicers.admin_submitter import AdminFields, admin_rpc
from exchange.node_api.servicers.market.market_control import MarketControl
from exchange.rpc.access.principal import operator_of
from exchange.rpc.call import Call
from exchange.rpc.translate import admin as to
from exchange.rpc.translate import field_checks as fields
from exchange.rpc.translate.api_enum import api_enum
from exchange.rpc.translate.header import response_header
from exchange.rpc.translate.named import unknown_instrument
from exchange.rpc.translate.orders import instrument_filter
from exchange.rpc.translate.sessions import session_message, session_of


class AuctionControl(MarketControl):
    """The gRPC methods of AdminService for phases, auctions, schedules and price bands."""

    @admin_rpc(pb.SetPhaseResponse)
    def SetPhase(self, request: pb.SetPhaseRequest, by: AdminFields) -> Command:
        """Move an instrument to a phase."""
        return SetPhase(
            **by,
            instrument_id=self._number(request.symbol),
            phase=fields.enum_number(request.phase, Phase, "phase"),
        )

    async def SetTradingRules(
        self, request: pb.SetTradingRulesRequest, call: Call
    ) -> pb.SetTradingRulesResponse:
        """Replace the trading rules of an instrument."""
        by = self._desk.signature(call, request.request_id)
        given = request.rules
        levels = list(given.breaker_levels_bp)
        if len(levels) != BREAKER_LEVELS:
            raise ClientFault("INVALID_FIELD", "give three levels", field="breaker_levels_bp")
        rules = TradingRules(
            instrument_id=self._number(request.symbol),
            dynamic_band_bp=given.dynamic_band_bp,
            dynamic_window_ns=given.dynamic_window_ns,
            volatility_call_ns=given.volatility_call_ns,
            random_end_max_ns=given.random_end_max_ns,
            breaker_scope=fields.enum_number(given.breaker_scope, BreakerScope, "breaker_scope"),
            breaker_1_bp=levels[0],
            breaker_2_bp=levels[1],
            breaker_3_bp=levels[2],
            breaker_halt_ns=given.breaker_halt_ns,
            breaker_cutoff_ns=given.breaker_cutoff_ns,
            min_closing_qty=given.min_closing_qty,
        )
        return await self._desk.answer(SetTradingRules(rules, **by), pb.SetTradingRulesResponse)

    @admin_rpc(pb.SetScheduleResponse)
    def SetSchedule(self, request: pb.SetScheduleRequest, by: AdminFields) -> Command:
        """Replace what is to come of a schedule."""
        _check_count(len(request.steps), "steps")
        instrument_id, asset_class = to.trading_scope(
            request.symbol, request.asset_class, self._core.directory
        )
        return SetSchedule(
            **by,
            instrument_id=instrument_id,
            asset_class=asset_class,
            steps=tuple(_step(step) for step in request.steps),
            sessions=_sessions(request),
        )

    @admin_rpc(pb.SetDayEndsResponse)
    def SetDayEnds(self, request: pb.SetDayEndsRequest, by: AdminFields) -> Command:
        """Replace the times at which the trading day ends."""
        _check_count(len(request.ends_ns), "ends_ns")
        return SetDayEnds(
            **by,
            ends=tuple(DayEnd(ts_ns) for ts_ns in request.ends_ns),
        )

    async def SetIndex(self, request: pb.SetIndexRequest, call: Call) -> pb.SetIndexResponse:
        """Publish a new value of the index."""
        by = self._desk.signature(call, request.request_id)
        command = SetIndex(
            **by,
            instrument_id=self._number(request.symbol),
            price=request.price,
        )
        try:
            return await self._desk.answer(command, pb.SetIndexResponse)
        except ClientFault as refused:
            if refused.field != "symbol" or refused.reason != "INVALID_FIELD":
                raise
            why = f"{request.symbol} is not an index: its breaker_scope is not MARKET"
            raise invalid("symbol", why) from refused

    async def GetTradingState(
        self, request: pb.GetTradingStateRequest, call: Call
    ) -> pb.GetTradingStateResponse:
        """The call, the rules and the schedule of an instrument."""
        operator_of(call.principal)
        number = self._number(request.symbol)
        answer = await self._core.query(lambda engine: _read(engine, number))
        if answer is None:
            raise unknown_instrument(request.symbol)
        answer.header.CopyFrom(response_header(self._core))
        return answer

    def _number(self, symbol: str) -> int:
        # An unknown name is the engine's to refuse; no name at all is no instrument either.
        if not symbol:
            raise ClientFault("INVALID_FIELD", "name an instrument", field="symbol")
        return instrument_filter(symbol, self._core.directory)


def _step(step: pb.ScheduleStep) -> ScheduleStep:
    phase = fields.enum_number(step.phase, Phase, "phase")
    return ScheduleStep(step.ts_ns, phase, step.call_ns)


def _sessions(request: pb.SetScheduleRequest) -> tuple[SessionStep, ...]:
    if fault := size_fault(len(request.steps), len(request.sessions)):
        raise invalid("sessions", fault)
    for number, session in enumerate(request.sessions, 1):
        if session.band_percent > BAND_PERCENT_MAX:
            why = f"{session.band_percent} must be 0 to {BAND_PERCENT_MAX}"
            raise invalid(f"sessions[{number}].band_percent", why)
    return tuple(map(session_of, request.sessions))


def _check_count(count: int, field: str) -> None:
    if count > LIST_MAX:
        raise ClientFault("INVALID_FIELD", f"at most {LIST_MAX} fit", field=field)


def _read(engine: Engine, number: int) -> pb.GetTradingStateResponse | None:
    view, rules = engine.auction(number), engine.trading_rules(number)
    if view is None or rules is None:
        return None
    answer = _of_call(view)
    answer.rules.CopyFrom(
        pb.TradingRules(
            dynamic_band_bp=rules.dynamic_band_bp,
            dynamic_window_ns=rules.dynamic_window_ns,
            volatility_call_ns=rules.volatility_call_ns,
            random_end_max_ns=rules.random_end_max_ns,
            breaker_scope=api_enum(rules.breaker_scope),
            breaker_levels_bp=[rules.breaker_1_bp, rules.breaker_2_bp, rules.breaker_3_bp],
            breaker_halt_ns=rules.breaker_halt_ns,
            breaker_cutoff_ns=rules.breaker_cutoff_ns,
            min_closing_qty=rules.min_closing_qty,
        )
    )
    for step in engine.schedule(number):
        phase = api_enum(step.phase)
        answer.steps.append(pb.ScheduleStep(ts_ns=step.ts_ns, phase=phase, call_ns=step.call_ns))
    scheduled = [session for session in engine.trading_sessions(number) if session.ts_ns]
    answer.sessions.extend(map(session_message, scheduled))
    answer.day_ends_ns.extend(engine.day_ends())
    return answer


def _of_call(view: AuctionView) -> pb.GetTradingStateResponse:
    return pb.GetTradingStateResponse(
        phase=api_enum(view.phase),
        call_end_ns=view.end_ts_ns,
        reopen_ns=view.reopen_ts_ns,
        indicative_px=view.price,
        indicative_volume=str(view.volume),
        imbalance_side=api_enum(view.imbalance_side),
        imbalance_qty=str(view.imbalance_qty),
        is_extended=view.is_extended,
        is_barred=view.is_barred,
        halted_by=[api_enum(scope.value) for scope in HaltScope if scope & view.holds],
    )
