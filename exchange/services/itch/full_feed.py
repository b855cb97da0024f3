"""The feed with `messages = "full"`: day events, one cross per auction, pauses and IPOs.

Between batches its state follows from the market's image, so a restarted line continues alike.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

from exchange.feeds.market.candles import DAY, SECOND
from exchange.feeds.market.public_market import MarketImage
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.enums import BreakerScope, Phase
from exchange.model.event import (
    Event,
    EventKind,
    InstrumentChanged,
    PhaseChanged,
    TradingDayChanged,
)
from exchange.model.market.auction_event import (
    AuctionExtended,
    BreakerTripped,
    Indicative,
    Uncrossed,
)
from exchange.model.market.instrument import Instrument
from exchange.model.market.matching_rules import IpoChanged
from exchange.model.notation.nasdaq_limits import FIELD_MAX, PRICE_UNIT
from exchange.model.wire.codec import split_after_commands
from exchange.services.itch.config import SessionContent
from exchange.services.itch.feed import Encoding, ItchFeed, price_field, stock_of

CROSS_MATCH_BASE = 1 << 62
"""Plus the auction's event number: the match number of a cross, which is above every trade id."""

_SHUT, _SYSTEM_HOURS, _MARKET_HOURS = range(3)
_STARTS, _ENDS = (b"S", b"Q"), (b"E", b"M")
"""The event codes between one kind of hours and the next."""

_HOURS: dict[int, int] = {
    **dict.fromkeys(map(int, Phase), _MARKET_HOURS),
    Phase.CLOSED: _SHUT,
    Phase.PRE_OPEN: _SYSTEM_HOURS,
    Phase.OPENING_AUCTION: _SYSTEM_HOURS,
    Phase.POST_CLOSE: _SYSTEM_HOURS,
}
_DAY_END = kinds_of(TradingDayChanged)
_LIMIT_STATE = "limit state"
"""The engine's reason for a limit up-limit down pause."""


class FullFeed(ItchFeed):
    """The ITCH encoder for `messages = "full"`, which adds day events, crosses and IPOs."""

    _CONTROLS = kinds_of(
        *(InstrumentChanged, PhaseChanged, Indicative, BreakerTripped),
        *(Uncrossed, AuctionExtended, IpoChanged),
    )
    _ENCODING = Encoding.OMIT_UNFIT | Encoding.NO_CROSSES

    def __init__(self, image: MarketImage, content: SessionContent) -> None:
        super().__init__(image, content)
        self._phases: dict[int, int] = {}
        self._phase_counts = Counter[int]()
        self._ipos: set[int] = set()
        self._released: set[int] = set()
        self._breaker = b""
        for number in self.listed:
            self._read_phase(number)
        self._hours = self._due_hours()

    def snapshot(self) -> bytes:
        return super().snapshot() + b"".join(map(self._system, _STARTS[: self._hours]))

    def apply(self, batch: EventBatch) -> bytes:
        out = []
        for part in _split_after_day_ends(batch):
            self._breaker = b""
            out += [super().apply(part), self._enter(self._due_hours())]
            self._ipos -= self._released
            self._released.clear()
            if part.kinds & _DAY_END.mask:
                out.append(self._next_day())
        return b"".join(out)

    def _next_day(self) -> bytes:
        """Each day stands alone, whether or not a receiver clears its book between them."""
        hours = self._hours
        out = [self._enter(_SHUT)]
        out += (self._deletions(number, self._held(number)) for number in sorted(self.listed))
        self._hours = hours
        return b"".join((*out, self._system(b"C"), self.snapshot()))

    def _relist(self, changed: dict[int, Instrument]) -> list[bytes]:
        out = super()._relist(changed)
        for number in changed:
            self._read_phase(number)
        return out

    def _read_phase(self, number: int) -> None:
        state = self.market.trading_status.of(number)
        self._note_phase(number, state.phase)
        if state.is_ipo:
            self._ipos.add(number)

    def _note_phase(self, number: int, phase: int) -> None:
        if number in self._phases:
            self._phase_counts[self._phases.pop(number)] -= 1
        if number in self.listed:
            self._phases[number] = phase
            self._phase_counts[phase] += 1

    def _due_hours(self) -> int:
        return max((_HOURS[phase] for phase in +self._phase_counts), default=_SHUT)

    def _enter(self, hours: int) -> bytes:
        former, self._hours = self._hours, hours
        codes = _STARTS[former:hours] + _ENDS[hours:former][::-1]
        return b"".join(map(self._system, codes))

    def _system(self, code: bytes) -> bytes:
        return self._message(b"S", 0, "c", code)

    def _control(self, seq: int, event: Event) -> bytes:
        match event:
            case PhaseChanged(instrument_id=number) if number in self.listed:
                self._note_phase(number, event.phase)
                return self._enter(max(self._hours, _HOURS[event.phase])) + self._changed(event)
            case Uncrossed(instrument_id=number) if number in self.listed:
                return self._cross(seq, event)
            case AuctionExtended(instrument_id=number) if event.price:
                is_reopening = self._phases.get(number) == Phase.VOLATILITY_AUCTION
                return self._collars(number, 1) if is_reopening else b""
            case IpoChanged():
                return self._ipo(event)
            case BreakerTripped(scope=BreakerScope.MARKET):
                self._breaker = b"MWC%d" % event.level
        return super()._control(seq, event)

    def _changed(self, event: PhaseChanged) -> bytes:
        number, phase = event.instrument_id, event.phase
        if phase == Phase.VOLATILITY_AUCTION:
            why = (b"P", b"LUDP") if event.reason == _LIMIT_STATE else ()
            return self._action(number, phase, *why) + self._collars(number, 0)
        if phase == Phase.OPENING_AUCTION and number in self._ipos:
            return self._action(number, phase, reason=b"IPOQ")
        return self._action(number, phase, reason=self._breaker if phase == Phase.HALTED else b"")

    def _collars(self, number: int, extensions: int) -> bytes:
        """A reopening auction's price stays inside the static band (R6.4)."""
        instrument = self.listed[number]
        if not (instrument.static_band_bp and instrument.reference_price):
            return b""
        band = instrument.band()
        upper = min(band.high // PRICE_UNIT, FIELD_MAX)
        prices = price_field(instrument.reference_price), upper, -(-max(band.low, 0) // PRICE_UNIT)
        return self._message(b"J", number, "8s4I", stock_of(instrument), *prices, extensions)

    def _ipo(self, event: IpoChanged) -> bytes:
        number = event.instrument_id
        if not event.collecting:
            self._released.add(number)  # its cross follows in this batch
            return b""
        self._released.discard(number)
        self._ipos.add(number)
        if not (instrument := self.listed.get(number)):
            return b""
        fields = self._ts_ns % DAY // SECOND, b"A", price_field(instrument.reference_price)
        return self._message(b"K", 0, "8sIcI", stock_of(instrument), *fields)

    def _cross(self, seq: int, event: Uncrossed) -> bytes:
        number, price = event.instrument_id, price_field(event.price)
        if event.volume >> 64 or (event.volume and not price):
            self.omitted[number] += 1
            return b""
        kind = self._cross_type(number, self._phases[number])
        fields = event.volume, stock_of(self.listed[number]), price, CROSS_MATCH_BASE + seq, kind
        return self._message(b"Q", number, "Q8sIQc", *fields)

    def _cross_type(self, number: int, phase: int) -> bytes:
        return b"H" if number in self._ipos else super()._cross_type(number, phase)


def _split_after_day_ends(batch: EventBatch) -> Iterable[EventBatch]:
    """The commands that follow a day end in the same log entry belong to the next day."""
    if not batch.kinds & _DAY_END.mask:
        return [batch]
    return map(EventBatch, split_after_commands(batch.raw, EventKind.TRADING_DAY_CHANGED.value))
