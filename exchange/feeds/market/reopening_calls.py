"""Work out when an instrument's reopening call starts after a breaker trip (R7.3)."""

from __future__ import annotations

from msgspec.structs import replace

from exchange.engine.port import Engine
from exchange.model.event import Event
from exchange.model.market.auction_event import TradingRulesChanged
from exchange.model.market.trading_rules import default_rules
from exchange.model.store.namespaces import POLICIES, SETTINGS
from exchange.model.store.record_store import RecordChanged
from exchange.model.venue.editions import COLLECTING_EDITIONS
from exchange.model.venue.venue_settings import EDITION, SIM_EDITION

_EDITION_KEYS = (POLICIES, EDITION), (SETTINGS, SIM_EDITION)
_DEFAULT_CALL_NS = default_rules(0).volatility_call_ns


class ReopeningCalls:
    """Computes when the reopening auction call starts after a circuit breaker trips.

    In editions where halts collect orders, the call is the last part of the announced halt.
    """

    def __init__(self) -> None:
        self._call_ns: dict[int, int] = {}
        self._editions: dict[tuple[str, str], RecordChanged] = {}

    def load(self, engine: Engine) -> None:
        """Copy the engine's edition and call lengths."""
        for key in _EDITION_KEYS:
            for record in engine.records(*key, 1):
                self.follow(RecordChanged(deleted=0, record=record))
        for listed in engine.instruments():
            if rules := engine.trading_rules(listed.instrument.instrument_id):
                self.follow(TradingRulesChanged(rules))

    def follow(self, event: TradingRulesChanged | RecordChanged) -> None:
        """Apply a change of an instrument's call length or of the venue's edition."""
        if isinstance(event, TradingRulesChanged):
            self._call_ns[event.rules.instrument_id] = event.rules.volatility_call_ns
        elif (key := (event.record.namespace, event.record.key)) in _EDITION_KEYS:
            self._editions.pop(key, None)
            if not event.deleted and event.record.value in COLLECTING_EDITIONS:
                self._editions[key] = event

    def events(self) -> list[Event]:
        """The events that recreate this state."""
        lengths = [
            TradingRulesChanged(replace(default_rules(instrument_id), volatility_call_ns=call_ns))
            for instrument_id, call_ns in sorted(self._call_ns.items())
            if call_ns != _DEFAULT_CALL_NS
        ]
        return [*self._editions.values(), *lengths]

    def start_ns(self, instrument_id: int, announced_ns: int, tripped_ns: int) -> int:
        """When the call starts. One that does not fit into the halt follows it."""
        early_ns = announced_ns - self._call_ns.get(instrument_id, _DEFAULT_CALL_NS)
        return early_ns if self._editions and early_ns > tripped_ns else announced_ns
