"""Events as ITCH 5.0 messages, without I/O. Equal events give equal messages on every line.

Order and trade messages are encoded natively; the rare ones here. Messages travel as blocks: each
is preceded by its length.
"""

from __future__ import annotations

import struct
from bisect import bisect_left
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from enum import IntFlag
from typing import NamedTuple

from exchange.errors import OperatorFault
from exchange.feeds.market.candles import DAY
from exchange.feeds.market.order_queues import CHANGE, NEEDS_NATIVE
from exchange.feeds.market.public_market import NOT_TRADING, MarketImage, PublicMarket
from exchange.feeds.market.trading_states import TradingState
from exchange.model.batches.batch import EventBatch, runs_of
from exchange.model.batches.event_scan import kinds_of
from exchange.model.enums import BreakerScope, InstrumentStatus, Phase
from exchange.model.event import Event, InstrumentChanged, PhaseChanged, TradingDayChanged
from exchange.model.market.auction_event import BreakerTripped, Indicative
from exchange.model.market.instrument import Instrument
from exchange.model.notation.nasdaq_limits import FIELD_MAX, PRICE_UNIT, SYMBOL_BYTES, refusal
from exchange.model.venue.venue_settings import PAPER_MIC, PERPETUAL_SUFFIX, SPOT_SUFFIX
from exchange.model.wire.codec import EventRecord, encode_batch, encode_event
from exchange.native.topics import SCAN
from exchange.protocols.moldudp64 import split_messages
from exchange.services.itch.config import SessionContent

CROSSES: dict[int, bytes] = {
    Phase.PRE_OPEN: b"O",
    Phase.OPENING_AUCTION: b"O",
    Phase.CLOSING_AUCTION: b"C",
    Phase.VOLATILITY_AUCTION: b"H",
}
_REFERENCE = slice(11, 19)
_EVERYTHING = SessionContent()


class Encoding(IntFlag):
    """Options of the native ITCH encoder."""

    OMIT_UNFIT = 1
    ORDER_IDS = 2
    NO_CROSSES = 4


class NativeEncoding(NamedTuple):
    """What the native relay needs to encode a feed's order flow from its present state on.

    Attributes:
        control_kinds: a flag for each kind of event whose batch only the feed can encode.
        queues: as `OrderQueues.save`.
        phases: an event batch that gives each instrument its phase.
    """

    control_kinds: bytes
    options: int
    queues: tuple[int, bytes]
    phases: bytes


class ItchFeed:
    """Encodes the engine's events as the ITCH 5.0 messages of one session.

    Attributes:
        listed: instruments on the feed, with the symbols they were announced under.
        omitted: by instrument id, the log entries with an order or trade that did not fit.
    """

    _CONTROLS = kinds_of(InstrumentChanged, PhaseChanged, Indicative, BreakerTripped)
    _ENCODING = Encoding.OMIT_UNFIT

    def __init__(self, image: MarketImage, content: SessionContent = _EVERYTHING) -> None:
        self.market = PublicMarket(image, with_levels=False, with_accounts=False)
        if self.market.queues is None:
            raise OperatorFault(f"the ITCH feed {NEEDS_NATIVE}")
        self._queues, self._content, self._ts_ns = self.market.queues, content, image.ts_ns
        by_id = content.references == "order_id"
        self._options = int(self._ENCODING | Encoding.ORDER_IDS if by_id else self._ENCODING)
        self.listed: dict[int, Instrument] = {}
        self.omitted = Counter[int]()
        self._table = b""
        self._problems: list[str] | None = None
        self._admit(self.market.directory.instruments())

    @property
    def symbol_table(self) -> bytes:
        """The native encoder's table of the instruments on the feed."""
        return self._table

    def native_encoding(self) -> NativeEncoding | None:
        """None if the relay cannot encode this feed."""
        directory = self.market.directory
        numbers = (one.instrument_id for one in directory.instruments())
        phases = [PhaseChanged(number, directory.phase(number), 0, "", "") for number in numbers]
        batch = encode_batch(0, 0, 1, [encode_event(event, 0) for event in phases])
        controls = bytes(
            map(max, self._CONTROLS.flags, kinds_of(TradingDayChanged).flags, strict=True)
        )
        return NativeEncoding(controls, self._options, self._queues.save(), batch)

    def snapshot(self) -> bytes:
        """Messages that build the current state; they also open a session."""
        listed = (self._announce(one) for _, one in sorted(self.listed.items()))
        return self._message(b"S", 0, "c", b"O") + b"".join(listed)

    def refusal(self, instrument: Instrument) -> str:
        """Why the format cannot carry an instrument; "" if it can."""
        return refusal(instrument.instrument_id, instrument)

    def problems(self) -> list[str]:
        """What is missing from the feed although the settings ask for it."""
        if self._problems is None:
            directory, named = self.market.directory, self._content.symbols
            self._problems = [
                f"{one.symbol} is refused: {self.refusal(one)}"
                for one in directory.instruments()
                if one.instrument_id not in self.listed
                and self._is_expected(one)
                and (named or not self._is_companion(one))
            ]
            unknown = (symbol for symbol in named if not directory.instrument_by_symbol(symbol))
            self._problems += (f"{symbol} is refused: it is not listed" for symbol in unknown)
        return self._problems

    def _is_companion(self, instrument: Instrument) -> bool:
        """Whether a paper venue added it, unasked, as the second listing of a recording."""
        original = instrument.symbol.removesuffix(SPOT_SUFFIX).removesuffix(PERPETUAL_SUFFIX)
        if instrument.mic != PAPER_MIC or original == instrument.symbol:
            return False
        return self.market.directory.instrument_by_symbol(original) is not None

    def _is_expected(self, instrument: Instrument) -> bool:
        is_active = instrument.status == InstrumentStatus.ACTIVE
        return is_active and self._content.wants(instrument.symbol)

    def apply_all(self, batches: Sequence[EventBatch]) -> bytes:
        """The messages of a page: those of its batches one by one."""
        out: list[bytes] = []
        for is_rare, run in runs_of(batches, NOT_TRADING):
            if is_rare:
                out += map(self.apply, run)
            else:
                out += self._apply_trading(run)
        return b"".join(out)

    def _apply_trading(self, batches: Sequence[EventBatch]) -> Iterator[bytes]:
        """Only the queues change, so a batch needs no more Python."""
        fold, encode = self._queues.apply, SCAN.itch
        for batch in batches:
            messages, unfit = encode(fold(batch), self._table, self._options)
            if unfit:
                self.omitted.update(unfit)
            yield messages
        self.market.note_position(batches[-1])
        self._ts_ns = self.market.ts_ns

    def apply(self, batch: EventBatch) -> bytes:
        """The messages of the next batch."""
        self._ts_ns, controls = batch.head.ts_ns, batch.of_kinds(self._CONTROLS)
        changed = {
            event.instrument.instrument_id: event.instrument
            for _, _, event in controls
            if isinstance(event, InstrumentChanged)
        }
        out = self._relist(changed) if changed else []
        return b"".join((*out, self._messages(self.market.apply([batch]), controls)))

    def _messages(self, changes: bytes, controls: list[EventRecord]) -> bytes:
        seqs, start, out = memoryview(changes).cast("q")[:: CHANGE.size // 8], 0, []
        for seq, _, event in controls:
            end = bisect_left(seqs, seq) * CHANGE.size
            out += [self._encode(changes[start:end])[0], self._control(seq, event)]
            start = end
        messages, unfit = self._encode(changes[start:])
        self.omitted.update(self._encode(changes)[1] if start else unfit)
        return b"".join((*out, messages))

    def _encode(self, changes: bytes) -> tuple[bytes, list[int]]:
        return SCAN.itch(changes, self._table, self._options)

    def _relist(self, changed: dict[int, Instrument]) -> list[bytes]:
        out = []
        for number, instrument in changed.items():
            if known := self.listed.get(number):
                is_same = _directory_fields(known) == _directory_fields(instrument)
                if is_same and not self.refusal(instrument):
                    self.listed[number] = instrument
                else:
                    out.append(self._withdraw(number, self._held(number)))
        new = self._admit(one for number, one in changed.items() if number not in self.listed)
        return [*out, *map(self._announce, new)]

    def _admit(self, instruments: Iterable[Instrument]) -> list[Instrument]:
        self._problems = None
        admitted = [one for one in instruments if self._carries(one)]
        for one in admitted:
            self.listed[one.instrument_id] = one
            self._table = self._table_with(one.instrument_id, stock_of(one))
        return admitted

    def _carries(self, instrument: Instrument) -> bool:
        return self._content.wants(instrument.symbol) and not self.refusal(instrument)

    def _held(self, number: int) -> set[int]:
        """The references of an instrument's orders that receivers hold."""
        additions = split_messages(self._encode(self._queues.displayed(number))[0])
        return {int.from_bytes(one[_REFERENCE]) for one in additions}

    def _withdraw(self, number: int, held: set[int]) -> bytes:
        """Halt an instrument and delete its orders."""
        self._table = self._table_with(number, bytes(SYMBOL_BYTES))
        halt = self._message(b"H", number, "8s6s", stock_of(self.listed.pop(number)), b"H FMT ")
        return halt + self._deletions(number, held)

    def _deletions(self, number: int, references: set[int]) -> bytes:
        return b"".join(self._message(b"D", number, "Q", one) for one in sorted(references))

    def _table_with(self, number: int, stock: bytes) -> bytes:
        at = number * SYMBOL_BYTES
        return self._table[:at].ljust(at, b"\0") + stock + self._table[at + SYMBOL_BYTES :]

    def _announce(self, instrument: Instrument) -> bytes:
        number = instrument.instrument_id
        stock, whole_unit = _directory_fields(instrument)
        state = self.market.trading_status.of(number)
        return b"".join(
            (
                self._message(
                    b"R", number, "8s2sI9sIc", stock, b"  ", whole_unit, b"NCZ P    ", 0, b"N"
                ),
                self._action(number, state.phase),
                self._encode(self._queues.displayed(number, self._ts_ns))[0],
                self._imbalance(state) if state.price else b"",
            )
        )

    def _control(self, _seq: int, event: Event) -> bytes:
        match event:
            case PhaseChanged(instrument_id=number) if number in self.listed:
                return self._action(number, event.phase)
            case Indicative(instrument_id=number) if number in self.listed:
                return self._imbalance(event)
            case BreakerTripped(scope=BreakerScope.MARKET):
                return self._message(b"W", 0, "c", b"%d" % event.level)
        return b""

    def _action(self, number: int, phase: int, state: bytes = b"", reason: bytes = b"") -> bytes:
        state = state or (b"T" if phase == Phase.CONTINUOUS else b"Q" if phase in CROSSES else b"H")
        stock = stock_of(self.listed[number])
        return self._message(b"H", number, "8s2s4s", stock, state + b" ", reason.ljust(4))

    def _imbalance(self, call: Indicative | TradingState) -> bytes:
        number, price = call.instrument_id, price_field(call.price)
        sizes = call.volume, call.imbalance_qty
        if (call.price and not price) or max(sizes) >> 64:
            price, sizes = 0, (0, 0)
        direction = (b"N", b"B", b"S")[call.imbalance_side] if price else b"O"
        cross = self._cross_type(number, self.market.trading_status.of(number).phase)
        fields = *sizes, direction, stock_of(self.listed[number]), price, price, price, cross, b" "
        return self._message(b"I", number, "QQc8s3Icc", *fields)

    def _cross_type(self, _number: int, phase: int) -> bytes:
        return CROSSES.get(phase, b"H")

    def _message(self, kind: bytes, number: int, layout: str, *fields: object) -> bytes:
        body = struct.pack(f">cHQ{layout}", kind, number, self._ts_ns % DAY, *fields)
        return len(body).to_bytes(2, "big") + body


def price_field(units: int) -> int:
    """A price with four decimals; 0 if it does not fit."""
    price, rest = divmod(units, PRICE_UNIT)
    return 0 if rest or price > FIELD_MAX else price


def stock_of(instrument: Instrument) -> bytes:
    """The padded symbol."""
    return instrument.symbol.encode().ljust(SYMBOL_BYTES)


def _directory_fields(instrument: Instrument) -> tuple[bytes, int]:
    return stock_of(instrument), 10**instrument.qty_decimals
