"""Supply the engine with index prices, as marks and as the centre of the static band."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Mapping
from contextlib import aclosing
from decimal import Decimal

import msgspec

from exchange.api.v1.margin_service_pb2 import Mark, SetMarksRequest
from exchange.client import ClientError, SeqNotAvailableError
from exchange.model.batches.event_scan import kinds_of
from exchange.model.enums import AssetClass, InstrumentStatus, Phase
from exchange.model.market.corporate_action import InstrumentSplit
from exchange.model.market.instrument import Instrument
from exchange.model.notation.price_scale import PriceScale
from exchange.model.units import NS_PER_S, PRICE_MAX
from exchange.model.versions.stored_format import decode_stored
from exchange.services.consolidator.config import Config
from exchange.services.consolidator.history import ConsolidatedStore
from exchange.services.consolidator.index import IndexCalculator, PendingSplit, is_within
from exchange.services.consolidator.jumps import JumpGuard
from exchange.services.consolidator.sources import text
from exchange.services.runtime import Context, Shard

VALID_S = 30
"""If the service stops, the engine's own mark returns after this long. It outlasts a takeover."""
ROUND_S = 5.0
"""A round that takes longer is dropped, so that no retry delivers an old price."""
_SPLITS = kinds_of(InstrumentSplit)


class ReferenceObservation(msgspec.Struct):
    """An instrument's reference price and last split, as the index supplier last saw them.

    They are as of the event `seq` of a shard.
    """

    shard: int
    seq: int
    reference: int
    split: PendingSplit | None = None


class IndexSupplier:
    """Sends index prices to one shard's engine, as marks and as the centre of static bands."""

    def __init__(
        self,
        ctx: Context[Config],
        shard: Shard,
        indices: Mapping[str, IndexCalculator],
        history: ConsolidatedStore,
    ) -> None:
        self._ctx, self._shard, self._indices, self._history = ctx, shard, indices, history
        self._sent: dict[str, tuple[Mark, float]] = {}
        self._jumps = {symbol: JumpGuard(symbol, index) for symbol, index in indices.items()}

    async def run(self) -> None:
        """Until cancelled. A failure raises an alarm, and the next round tries again."""
        if self._shard is not self._ctx.home:
            await self._ctx.shard_lease(self._shard)
        while True:
            problem = ""
            try:
                async with asyncio.timeout(ROUND_S):
                    await self._shard.sync()
                listed = self._listed()
                if listed:
                    await self._follow_splits(listed)
                    async with asyncio.timeout(ROUND_S):
                        await self._supply(listed)
            except (ClientError, TimeoutError) as error:
                problem = f"index prices are not being supplied: {str(error) or 'no answer'}"
            self._ctx.alarm(f"marks {self._shard.name}".strip(), problem)
            await asyncio.sleep(self._ctx.config.interval_ms / 1000)

    def _listed(self) -> dict[str, Instrument]:
        listed = {}
        for symbol in self._indices:
            if self._ctx.shard_of(symbol) is self._shard:
                found = self._shard.directory.instrument_by_symbol(symbol)
                if found and found.status == InstrumentStatus.ACTIVE:
                    listed[symbol] = found
                else:
                    fix = 'list it, remove it from `perpetuals`, or set its supply = "none"'
                    self._ctx.alarm(f"mark {symbol}", f"{symbol} is not listed; {fix}")
        return listed

    async def _follow_splits(self, listed: dict[str, Instrument]) -> None:
        """Read the events since the last round, which another copy of the service may have run."""
        stored, notes = await self._history.notes(), {}
        present = (await self._shard.client.status()).last_seq
        scans: dict[tuple[int, int], dict[int, InstrumentSplit] | None] = {}
        for symbol, instrument in listed.items():
            index, reference = self._indices[symbol], instrument.reference_price
            shown = PriceScale.of(instrument).decimal
            if symbol in stored:
                seen = decode_stored(
                    f"the consolidator's note on {symbol}", stored[symbol], ReferenceObservation
                )
                if (start := (seen.shard, seen.seq)) not in scans:
                    scans[start] = await self._splits_since(seen, present)
                splits, index.split = scans[start], index.split or seen.split
                if splits and (event := splits.get(instrument.instrument_id)):
                    before = shown(event.former_reference_price or event.former_last_price)
                    index.split = PendingSplit(before, before * event.den / event.num)
                elif seen.reference != reference and splits is None:
                    index.split = PendingSplit(shown(seen.reference), shown(reference))
                elif seen.reference != reference and index.split:
                    index.split.after = shown(reference)
            now = ReferenceObservation(self._shard.number, present, reference, index.split)
            notes[symbol] = msgspec.json.encode(now, order="sorted").decode()
        if notes.items() - stored.items():
            await self._history.put_notes(notes)

    async def _splits_since(
        self, seen: ReferenceObservation, present: int
    ) -> dict[int, InstrumentSplit] | None:
        """By instrument. None if the events are gone: a new reference price then counts as one."""
        shard, seq, found = self._shard, seen.seq, {}
        if seen.shard != shard.number or seq > present or shard.fork_of(seq):
            return None
        try:
            async with aclosing(shard.client.events(seq, kinds=_SPLITS)) as pages:
                while seq < present:
                    page = await anext(pages)
                    seq = page.position.seq
                    for at, _, event in (
                        x for batch in page.batches for x in batch.of_kinds(_SPLITS)
                    ):
                        if isinstance(event, InstrumentSplit) and at <= present:
                            found[event.instrument_id] = event
        except SeqNotAvailableError:
            return None
        return found

    async def _supply(self, listed: dict[str, Instrument]) -> None:
        client, valid_ns, rows = self._shard.client, VALID_S * NS_PER_S, []
        for current in await client.marks(list(listed)):
            symbol, now = current.symbol, time.monotonic()
            instrument, config = listed[symbol], self._indices[symbol].config
            if self._shard.directory.instrument(instrument.instrument_id) != instrument:
                continue
            units = self._price(instrument, current)
            if not units:
                if symbol in self._sent:
                    rows.append(Mark(symbol=symbol))
                continue
            scale = PriceScale.of(instrument)
            row = Mark(symbol=symbol, index_price=scale.text(units))
            if config.supply == "mark":
                row.mark_price = row.index_price
            last, sent_at = self._sent.get(symbol, (None, 0.0))
            if reference := _next_reference(instrument, units, config.band_step_bp):
                moved = scale.text(reference)
                await client.call(
                    SetMarksRequest(marks=[row], valid_ns=valid_ns, reference_price=moved)
                )
                self._sent[symbol] = row, now
            elif row != last or not current.index_price or now - sent_at > VALID_S / 6:
                rows.append(row)
        if rows:
            await client.set_marks(rows, valid_ns)
        for row in rows:
            if row.index_price:
                self._sent[row.symbol] = row, time.monotonic()
            else:
                del self._sent[row.symbol]

    def _price(self, instrument: Instrument, current: Mark) -> int:
        """The index in price units, or 0. Splits happen while closed, so it gets none then."""
        index, units, now = self._indices[instrument.symbol], 0, time.monotonic()
        mark = Decimal(shown) if (shown := current.index_price or current.current_mark) else None
        if index.last is None:
            index.last = mark
        index.update(now)
        is_closed = self._shard.directory.phase(instrument.instrument_id) == Phase.CLOSED
        problem = self._jumps[instrument.symbol].objection(
            None if is_closed else mark, now, can_split=instrument.asset_class == AssetClass.EQUITY
        )
        if index.price is not None and not is_closed:
            units = round(index.price.scaleb(instrument.price_decimals)) + instrument.price_offset
            if not 0 < units <= PRICE_MAX:
                problem = f"the index {text(index.price)} is outside the instrument's price range"
        self._ctx.alarm(f"mark {instrument.symbol}", problem and f"{instrument.symbol}: {problem}")
        return 0 if problem else units


def _next_reference(instrument: Instrument, index: int, step_bp: int) -> int:
    """The new reference price, on a tick; 0 to keep the present one."""
    tick, present = instrument.tick_at(index), instrument.reference_price
    nearest = (index + tick // 2) // tick * tick
    stays = not step_bp or is_within(Decimal(nearest), Decimal(present), step_bp)
    return 0 if stays else nearest
