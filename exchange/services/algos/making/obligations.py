"""Measure designated makers by sampling their displayed orders at unpredictable times."""

from __future__ import annotations

import asyncio
import random
import time
from collections.abc import Sequence
from functools import partial

import msgspec

from exchange.api.v1 import algo_service_pb2 as pb
from exchange.api.v1 import common_pb2 as api
from exchange.errors import ClientFault, invalid
from exchange.feeds.refdata.records import decode_record
from exchange.model.enums import Phase
from exchange.model.market.instrument import Instrument
from exchange.model.store.namespaces import DESIGNATIONS
from exchange.services.algos.archive import AlgoArchive
from exchange.services.algos.config import Config
from exchange.services.algos.execution.terms import DAY_NS
from exchange.services.algos.units import BP, parse_qty, qty_text
from exchange.services.algos.venues.retries import persist
from exchange.services.runtime import Context

DESIGNATIONS_MAX = 500
SAMPLE_S = 1.0
_UNDISPLAYED = api.ORDER_FLAG_HIDDEN | api.ORDER_FLAG_ALL_OR_NONE | api.ORDER_FLAG_DARK_BOOK


class ObligationTally(msgspec.Struct):
    """A designated market maker's quoting obligation, and the sums of its compliance samples."""

    member: str
    instrument_id: int
    max_spread_bp: float
    min_qty: int
    min_presence: float
    samples: int = 0
    two_sided: int = 0
    compliant: int = 0
    spread_sum: float = 0.0
    qty_sum: int = 0

    def observe(self, orders: Sequence[api.Order], price_offset: int) -> None:
        """Take a sample. The spread is between the prices at which each side reaches the size."""
        self.samples += 1
        bid, ask = self._reach(orders, api.SIDE_BUY), self._reach(orders, api.SIDE_SELL)
        if bid and ask:
            spread = (ask[0] - bid[0]) * BP / max(abs((ask[0] + bid[0]) / 2 - price_offset), 1)
            self.two_sided += 1
            self.compliant += spread <= self.max_spread_bp
            self.spread_sum += spread
            self.qty_sum += min(bid[1], ask[1])

    def _reach(self, orders: Sequence[api.Order], side: int) -> tuple[int, int] | None:
        qty = 0
        for order in sorted(orders, key=lambda order: order.price, reverse=side == api.SIDE_BUY):
            if order.side == side and _is_displayed(order):
                qty += min(order.leaves_qty, order.terms.display_qty or order.leaves_qty)
                if qty >= self.min_qty:
                    return order.price, qty
        return None


def _is_displayed(order: api.Order) -> bool:
    return bool(order.price) and not (
        order.flags & _UNDISPLAYED
        or order.is_waiting
        or order.book == api.BOOK_KIND_DARK
        or order.terms.peg == api.PEG_TYPE_MIDPOINT
        or order.ord_status == api.ORD_STATUS_SUSPENDED
        or order.time_in_force == api.TIME_IN_FORCE_AT_THE_CLOSE
    )


class MakerObligations:
    """Designates market makers, and measures how well they meet their quoting obligations.

    Designations are replicated records. Each version of one has its own tally per day.
    """

    def __init__(self, ctx: Context[Config], archive: AlgoArchive) -> None:
        self._ctx, self._archive, self._changed = ctx, archive, asyncio.Event()
        ctx.spawn(self._sample())

    async def designate(self, instrument: Instrument, request: pb.DesignateMakerRequest) -> None:
        """Set or remove an obligation. Raises ClientFault."""
        ctx, key = self._ctx, f"{request.member}/{instrument.instrument_id}"
        known = dict(ctx.records.items(DESIGNATIONS))
        if request.remove:
            if key not in known:
                raise ClientFault(
                    "NOT_FOUND", f"{request.member} is not designated in {instrument.symbol}"
                )
            await ctx.client.delete_record(DESIGNATIONS, key)
            return
        for name, most in (("max_spread_bp", 2 * BP), ("min_presence", 100)):
            if not 0 < getattr(request, name) <= most:
                raise invalid(name, f"{getattr(request, name)} must be above 0 and at most {most}")
        if key not in known and len(known) >= DESIGNATIONS_MAX:
            raise ClientFault(
                "FAILED_PRECONDITION", f"the limit is {DESIGNATIONS_MAX} designations"
            )
        terms = (
            request.max_spread_bp,
            parse_qty(instrument, "min_qty", request.min_qty),
            request.min_presence,
        )
        value = msgspec.json.encode(
            ObligationTally(request.member, instrument.instrument_id, *terms)
        )
        if key not in known or known[key].value != value:
            await ctx.put_record(DESIGNATIONS, key, value)
        self._changed.set()

    async def report(self, member: str, day: int) -> list[pb.MakerObligation]:
        """One member's results, or with "" everyone's."""
        tallies = await self._archive.between("tallies", ObligationTally, day, day + DAY_NS)
        return [
            pb.MakerObligation(
                member=each.member,
                symbol=instrument.symbol,
                max_spread_bp=each.max_spread_bp,
                min_qty=qty_text(instrument, each.min_qty),
                min_presence=each.min_presence,
                samples=each.samples,
                presence=round(100 * each.compliant / each.samples, 2),
                two_sided=round(100 * each.two_sided / each.samples, 2),
                spread_bp=round(each.spread_sum / max(each.two_sided, 1), 2),
                qty=qty_text(instrument, each.qty_sum // max(each.two_sided, 1)),
                met=100 * each.compliant >= each.min_presence * each.samples,
            )
            for each in sorted(tallies, key=lambda each: (each.member, each.instrument_id))
            if member in {"", each.member}
            and (instrument := self._ctx.directory.instrument(each.instrument_id))
        ]

    async def _sample(self) -> None:
        ctx, chance = self._ctx, random.SystemRandom()
        while True:
            self._changed.clear()
            if not (records := list(ctx.records.items(DESIGNATIONS))):
                await self._changed.wait()
                continue
            for name, record in records:
                day = time.time_ns() // DAY_NS
                key = f"{day}/{record.version}"
                tally = await self._archive.get("tallies", key, ObligationTally) or decode_record(
                    DESIGNATIONS, name, record.value, ObligationTally
                )
                instrument = ctx.directory.instrument(tally.instrument_id)
                if instrument and ctx.directory.phase(tally.instrument_id) == Phase.CONTINUOUS:
                    read = partial(
                        ctx.client.list_orders,
                        symbol=instrument.symbol,
                        member=tally.member,
                        live_only=True,
                    )
                    tally.observe(await persist(ctx, "obligations", read), instrument.price_offset)
                    await self._archive.put("tallies", key, day * DAY_NS, tally)
            await asyncio.sleep(chance.expovariate(1 / SAMPLE_S))
