"""The store of Lockstep's history service, as a level 3 feed."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain

from msgspec.structs import asdict

from exchange.backtest import messages as m
from exchange.backtest.readers.source import Reader
from exchange.errors import OperatorFault
from exchange.feeds.market.order_queues import NEEDS_NATIVE, BookAction, unpack_changes
from exchange.feeds.market.public_market import PublicMarket
from exchange.model.batches.event_scan import kinds_of
from exchange.model.enums import Phase
from exchange.model.market.corporate_action import InstrumentSplit
from exchange.model.notation.decimals import parse_units
from exchange.model.notation.price_scale import PriceScale
from exchange.model.units import TIMESTAMP_MAX_NS
from exchange.schedule.moments import show_moment
from exchange.services.runtime.history.archive import HistoryArchive
from exchange.services.runtime.history.files import open_store, time_of

_SPLITS = kinds_of(InstrumentSplit)
_KINDS: dict[int, int] = {
    BookAction.ADD: m.ADD,
    BookAction.EXECUTE: m.EXECUTE,
    BookAction.CANCEL: m.REDUCE,
    BookAction.CROSS_EXECUTE: m.REDUCE,
    BookAction.PRINT: m.HIDDEN,
    BookAction.CROSS: m.HIDDEN,
}


class History(Reader):
    """Reader of the history service's Parquet files, as level 3 market data for a backtest.

    Reading begins at the selected start. A symbol is the instrument's last one.
    """

    unit = "event"

    def symbols(self) -> list[str]:
        """All that were ever listed."""
        return list(self._instrument_ids())

    def messages(self) -> Iterator[m.Message]:
        """Every phase but continuous trading counts as a halt."""
        try:
            if key := self._instrument_ids().get(self.selection.symbol):
                yield from self._replay(key)
        except OperatorFault as error:
            raise m.DataError(f"{self.file.path}: {error}") from error

    def _archive(self) -> HistoryArchive:
        return HistoryArchive(open_store(str(self.file.path)))

    def _instrument_ids(self) -> dict[str, int]:
        terms = self._archive().terms(TIMESTAMP_MAX_NS, TIMESTAMP_MAX_NS)
        return {versions[-1][1].symbol: key for key, versions in terms.items()}

    def _replay(self, key: int) -> Iterator[m.Message]:
        archive = self._archive()
        market = archive.market_at(max(self.selection.start_ns, time_of(archive.segments[0])))
        if market.queues is None:
            raise OperatorFault(f"reading a history {NEEDS_NATIVE}")
        self._was_open = True
        yield from self._convert(market, key, market.queues.displayed(key, market.ts_ns))
        for batch in chain.from_iterable(archive.after(market.seq)):
            for *_, event in batch.of_kinds(_SPLITS):
                if isinstance(event, InstrumentSplit) and event.instrument_id == key:
                    ts_ns = batch.head.ts_ns
                    yield ts_ns, m.HALT, 0, 0, 0, 0, market.seq  # a run with an end stops here
                    cause = f"a split at {show_moment(ts_ns)}: end before it, or start after it"
                    raise self.error(batch.head.last_seq, cause)
            yield from self._convert(market, key, market.apply([batch]))

    def _convert(self, market: PublicMarket, key: int, changes: bytes) -> Iterator[m.Message]:
        instrument = market.directory.instrument(key)
        if instrument is None:
            return
        self.terms = self.terms or asdict(m.Contract.of(instrument))
        scale, unit = PriceScale.of(instrument), 10 ** (m.DECIMALS - instrument.qty_decimals)
        for change in unpack_changes(changes):
            if change.instrument_id == key and (kind := _KINDS.get(change.action)) is not None:
                side, units = change.side, change.price
                if kind == m.HIDDEN:
                    side, units = 0, change.trade_price
                price = units if scale.is_default else parse_units(scale.text(units), m.DECIMALS)
                yield (
                    change.ts_ns,
                    kind,
                    change.reference,
                    side,
                    price,
                    change.qty * unit,
                    change.seq,
                )
        is_open = market.directory.phase(key) == Phase.CONTINUOUS
        if is_open != self._was_open:
            self._was_open = is_open
            yield market.ts_ns, m.RESUME if is_open else m.HALT, 0, 0, 0, 0, market.seq
