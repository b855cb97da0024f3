"""The public trading state of each instrument: phase, auction call and halt.

Anyone may see a `TradingState` (RULEBOOK R6.1, R7), because it reveals nothing about orders or
members. Invariant: after each batch it equals the engine's `auction` view.

A circuit breaker trip (R7.3) is one event that does not list the instruments that it halts. They
are those with a PhaseChanged in the same command, those that the breaker had already halted, and
those that would open before the halt ends. The last level bars the whole scope until the day ends.
"""

from __future__ import annotations

from typing import NamedTuple

from exchange.engine.port import Engine
from exchange.feeds.market.reopening_calls import ReopeningCalls
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.enums import BreakerScope, InstrumentStatus, Phase
from exchange.model.event import Event, InstrumentChanged, PhaseChanged, TradingDayChanged
from exchange.model.market.auction_event import (
    AuctionExtended,
    BreakerTripped,
    Indicative,
    TradingRulesChanged,
)
from exchange.model.market.matching_rules import IpoChanged, PriceBandChanged
from exchange.model.market.trading_rules import BREAKER_LEVELS
from exchange.model.store.record_store import RecordChanged

_BREAKER_HALT_PHASES = frozenset({Phase.HALTED.value, Phase.CLOSED.value, Phase.POST_CLOSE.value})
"""The phases that do not end a circuit breaker's halt."""

_STATE_KINDS = kinds_of(
    PhaseChanged,
    Indicative,
    AuctionExtended,
    BreakerTripped,
    TradingDayChanged,
    InstrumentChanged,
    PriceBandChanged,
    IpoChanged,
    TradingRulesChanged,
    RecordChanged,
)
"""Events that can change a state; all others are passed over."""


class TradingState(NamedTuple):
    """An instrument's public trading status (phase, auction, halt, bands) as of event `seq`.

    Attributes:
        price, volume: what the call would uncross to now, 1e-9 quote units and base units; 0 =
            nothing executes, or no call runs.
        imbalance_side, imbalance_qty: what would be left at that price; 0 = nothing.
        is_extended: the call was extended once (R6.4).
        reopen_ts_ns: when the breaker's halt ends; 0 = it is not halted by one.
        is_barred: the breaker's last level: no trading before the next trading day.
        limit_down, limit_up: the limit up-limit down bands (R7.6); 0 = none apply.
        limit_pause_ts_ns: in a limit state, when trading pauses.
        is_ipo: an IPO collects orders (R6.7).
    """

    instrument_id: int
    seq: int
    ts_ns: int
    phase: int
    price: int = 0
    volume: int = 0
    imbalance_side: int = 0
    imbalance_qty: int = 0
    is_extended: bool = False
    reopen_ts_ns: int = 0
    is_barred: bool = False
    limit_down: int = 0
    limit_up: int = 0
    limit_pause_ts_ns: int = 0
    is_ipo: bool = False

    def within(self, band: PriceBandChanged) -> TradingState:
        """The state with other bands."""
        return self._replace(
            limit_down=band.low, limit_up=band.high, limit_pause_ts_ns=band.pause_ts_ns
        )


class TradingStates:
    """Tracks the public trading state of every instrument from events. Event loop thread only."""

    def __init__(self) -> None:
        self._states: dict[int, TradingState] = {}
        self.calls = ReopeningCalls()
        self._retired: set[int] = set()
        self._reopen_ns: dict[int, int] = {}
        self._just_tripped: set[int] = set()
        self._command_no = -1

    def load(self, engine: Engine) -> None:
        """Copy the engine's states. Called once, at start."""
        seq = engine.next_event_seq - 1
        ts_ns = engine.now_ns
        self.calls.load(engine)
        for listed in engine.instruments():
            instrument_id = listed.instrument.instrument_id
            state = TradingState(instrument_id, seq, ts_ns, listed.phase)
            view = engine.auction(instrument_id)
            if view is not None:
                state = state._replace(
                    price=view.price,
                    volume=view.volume,
                    imbalance_side=view.imbalance_side,
                    imbalance_qty=view.imbalance_qty,
                    is_extended=view.is_extended,
                    reopen_ts_ns=view.reopen_ts_ns if listed.phase == Phase.HALTED else 0,
                    is_barred=view.is_barred,
                )
                self._reopen_ns[instrument_id] = view.reopen_ts_ns
            if risk := engine.instrument_risk(instrument_id):
                state = state.within(risk.band)._replace(is_ipo=bool(risk.is_ipo))
            self._states[instrument_id] = state
            if listed.instrument.status != InstrumentStatus.ACTIVE:
                self._retired.add(instrument_id)

    def restore(self, states: list[TradingState]) -> None:
        """Load states that `every` returned."""
        self._states = {state.instrument_id: state for state in states}
        self._reopen_ns = {state.instrument_id: state.reopen_ts_ns for state in states}

    def on_batch(self, batch: EventBatch) -> list[TradingState]:
        """Fold one batch; the states that it changed, by instrument."""
        if not batch.kinds & _STATE_KINDS.mask:
            return []
        changed: set[int] = set()
        self._command_no = -1
        for seq, command_no, event in batch.of_kinds(_STATE_KINDS):
            if command_no != self._command_no:
                self._command_no = command_no
                self._just_tripped.clear()
            for state in self._states_after(event, batch.head.ts_ns):
                if state != self._states.get(state.instrument_id):
                    stamped = state._replace(seq=seq, ts_ns=batch.head.ts_ns)
                    self._states[state.instrument_id] = stamped
                    changed.add(state.instrument_id)
        return [self._states[instrument_id] for instrument_id in sorted(changed)]

    def of(self, instrument_id: int) -> TradingState:
        """The state of an instrument. An unknown instrument is CLOSED."""
        state = self._states.get(instrument_id)
        return state or TradingState(instrument_id, 0, 0, Phase.CLOSED.value)

    def every(self) -> list[TradingState]:
        """All states, by instrument."""
        return [self._states[instrument_id] for instrument_id in sorted(self._states)]

    def _states_after(self, event: Event, ts_ns: int) -> list[TradingState]:
        """The states that an event changes, as they are after it."""
        match event:
            case PhaseChanged():
                return [self._after_phase_change(event, ts_ns)]
            case Indicative(instrument_id=instrument_id):
                return [
                    self.of(instrument_id)._replace(
                        price=event.price,
                        volume=event.volume,
                        imbalance_side=event.imbalance_side,
                        imbalance_qty=event.imbalance_qty,
                    )
                ]
            case AuctionExtended(instrument_id=instrument_id):
                if not event.price:
                    # A failover extended the call. That is not the price extension of R6.4.
                    return []
                return [self.of(instrument_id)._replace(is_extended=True)]
            case BreakerTripped():
                return self._after_trip(event, ts_ns)
            case TradingRulesChanged() | RecordChanged():
                self.calls.follow(event)
                return []
            case PriceBandChanged():
                return [self.of(event.instrument_id).within(event)]
            case IpoChanged():
                return [self.of(event.instrument_id)._replace(is_ipo=bool(event.collecting))]
            case TradingDayChanged():
                return [state._replace(is_barred=False) for state in self._states.values()]
            case InstrumentChanged(instrument=instrument):
                self._retired.discard(instrument.instrument_id)
                if instrument.status != InstrumentStatus.ACTIVE:
                    self._retired.add(instrument.instrument_id)
                return [self.of(instrument.instrument_id)]
            case _:
                return []

    def _after_phase_change(self, event: PhaseChanged, ts_ns: int) -> TradingState:
        instrument_id = event.instrument_id
        phase = event.phase
        # An opening ends the breaker's halt, unless that same opening tripped the breaker.
        # An event that repeats the phase also ends it: the halt continues without a reopening time.
        opens = phase not in _BREAKER_HALT_PHASES and instrument_id not in self._just_tripped
        if opens or phase == event.previous:
            self._reopen_ns.pop(instrument_id, None)
        reopen_ts_ns = self._reopen_ns.get(instrument_id, 0) if phase == Phase.HALTED else 0
        state = self.of(instrument_id)
        return TradingState(
            instrument_id,
            state.seq,
            state.ts_ns,
            phase,
            reopen_ts_ns=reopen_ts_ns if reopen_ts_ns > ts_ns else 0,
            is_barred=state.is_barred,
            limit_down=state.limit_down,
            limit_up=state.limit_up,
            limit_pause_ts_ns=state.limit_pause_ts_ns,
            is_ipo=state.is_ipo,
        )

    def _after_trip(self, event: BreakerTripped, ts_ns: int) -> list[TradingState]:
        scope = [event.instrument_id]
        if event.scope == BreakerScope.MARKET:
            scope = sorted(self._states.keys() - self._retired)
        call_starts = {
            instrument_id: self.calls.start_ns(instrument_id, event.reopen_ts_ns, ts_ns)
            for instrument_id in scope
        }
        self._reopen_ns |= call_starts
        self._just_tripped.update(scope)
        is_last_level = event.level == BREAKER_LEVELS
        return [
            state._replace(
                reopen_ts_ns=call_starts[state.instrument_id] if state.phase == Phase.HALTED else 0,
                is_barred=state.is_barred or is_last_level,
            )
            for state in map(self.of, scope)
        ]
