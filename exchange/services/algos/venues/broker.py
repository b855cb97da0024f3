"""Take one child from its decision to its final, booked outcome."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Sequence
from fractions import Fraction
from functools import partial
from math import prod

from exchange.api.v1.asset_service_pb2 import TransferLeg
from exchange.client import RefusedError
from exchange.client.away_fill import AwayFill
from exchange.model.enums import AssetClass, InstrumentStatus
from exchange.model.market.instrument import Instrument
from exchange.model.units import NS_PER_S
from exchange.redaction import describe
from exchange.services.algos.config import Config
from exchange.services.algos.execution.parent import (
    AWAY_REJECT,
    UNVERIFIED,
    ChildOrder,
    ChildOutcome,
)
from exchange.services.algos.execution.router import DARK, LIT
from exchange.services.algos.units import CASH, SIDE_NAMES, fee_of, qty_text
from exchange.services.algos.venues.connector import VENUE_ERRORS, Connector
from exchange.services.algos.venues.grpc_venue import GrpcVenue
from exchange.services.algos.venues.holds import AccountHolds, AwayOrderHold
from exchange.services.algos.venues.markets import RoutedMarkets
from exchange.services.algos.venues.retries import POLL_S, persist, refusal_of
from exchange.services.runtime import Context, Principal, Shard

QUIET_POLLS = 12
"""While nothing trades, a resting child is looked up this many times less often."""
ID_MEMORY_NS = 60 * NS_PER_S
"""A venue may have forgotten an older child, because its trading day may have ended."""


class ChildOrderExecutor:
    """Sends child orders to a venue, and books their fills, for one account and instrument.

    `splits` grows with each split of that instrument.
    """

    def __init__(
        self,
        ctx: Context[Config],
        markets: RoutedMarkets,
        owner: Principal,
        account: AccountHolds,
        instrument: Instrument,
        *,
        shard: Shard,
        splits: Sequence[Fraction],
    ) -> None:
        self._ctx, self._markets, self._listed = ctx, markets, instrument
        self._member, self._account = owner.member, account
        self._home = GrpcVenue(ctx.client_for(owner), {}, account.name)
        self._shard, self._splits = shard, splits

    @property
    def _instrument(self) -> Instrument:
        """With its present symbol."""
        return self._ctx.directory.instrument(self._listed.instrument_id) or self._listed

    async def work(self, child: ChildOrder, *, is_new: bool) -> AsyncIterator[ChildOutcome]:
        """The child's outcomes up to the final one. A recovered child is resolved, never sent."""
        if child.venue not in {LIT, DARK}:
            yield await self._away(child, is_new=is_new)
            return
        feed = self._markets.feeds[self._listed.instrument_id]
        last_trade, started = feed.seq, time.monotonic()
        outcome = await self._enter(self._home, child, is_new=is_new)
        outcome = outcome._replace(reject=self._account.excused(outcome.reject, started))
        while True:
            fees = self._markets.fees(self._member, self._instrument.symbol)
            ppm = fees.maker_ppm if child.expire_ns else fees.taker_ppm
            yield outcome if outcome.fee else self._with_fee(outcome, ppm)
            if outcome.is_final:
                return
            for _ in range(QUIET_POLLS):
                await asyncio.sleep(POLL_S)
                if child.withdraw or feed.seq != last_trade:
                    break
            last_trade = feed.seq
            status = partial(self._home.status, self._instrument, child)
            found = await persist(self._ctx, "order status", status)
            outcome = found or _missing(child)

    async def _enter(self, venue: Connector, child: ChildOrder, *, is_new: bool) -> ChildOutcome:
        refusal = ""
        if is_new:
            try:
                started = time.monotonic()
                outcome = await venue.send(self._instrument, child)
                if not child.expire_ns:
                    self._markets.quality[child.venue].observe(
                        outcome.filled / child.qty, time.monotonic() - started
                    )
                return outcome
            except VENUE_ERRORS as error:
                self._ctx.log.warning(
                    "resolving %s at %s after %s", child.id, child.venue, describe(error)
                )
                refusal = refusal_of(error)
        resolve = partial(venue.resolve, self._instrument, child)
        found = await persist(self._ctx, f"unknown outcome at {child.venue}", resolve)
        return found or (ChildOutcome(reject=refusal) if refusal else _missing(child))

    async def _away(self, child: ChildOrder, *, is_new: bool) -> ChildOutcome:
        hold = AwayOrderHold(self._ctx, self._shard, self._home, self._account, child)
        outcome = await self._execute(child, hold, is_new=is_new)
        await hold.release(self._instrument, partial(self._book, child, outcome))
        return outcome

    async def _execute(
        self, child: ChildOrder, hold: AwayOrderHold, *, is_new: bool
    ) -> ChildOutcome:
        if child.venue not in self._markets.away:
            return ChildOutcome(reject=UNVERIFIED)
        config, venue = self._markets.away[child.venue]
        if is_new and (reject := await hold.take(self._instrument, config.fee_ppm)):
            return ChildOutcome(reject=reject)
        outcome = await self._enter(venue, child, is_new=is_new)
        while not outcome.is_final:
            await asyncio.sleep(POLL_S)
            outcome = await self._enter(venue, child, is_new=False)
        if outcome.reject not in {"", UNVERIFIED}:
            self._markets.drop(child.venue, self._instrument, "did not take an order")
            return ChildOutcome(reject=AWAY_REJECT + outcome.reject)
        return self._with_fee(outcome, config.fee_ppm)

    def _with_fee(self, outcome: ChildOutcome, ppm: int) -> ChildOutcome:
        return outcome._replace(fee=fee_of(self._instrument, outcome.filled, outcome.value, ppm))

    async def _book(self, child: ChildOrder, outcome: ChildOutcome, settles: str) -> None:
        if not outcome.filled:
            return
        instrument, legs = self._instrument, []
        outcome = _after_splits(outcome, prod(self._splits, start=Fraction(1)))
        if not outcome.filled:
            await self._ctx.notice(
                f"a split left less than a share of {child.id}; it is not booked"
            )
            return
        gross = (outcome.value - outcome.filled * instrument.price_offset) * instrument.cash_scale
        fill = AwayFill(
            child.venue,
            "sell_short" if child.is_short else SIDE_NAMES[child.sign],
            qty_text(instrument, outcome.filled),
            instrument.symbol,
            CASH.text(gross),
            instrument.currency,
            CASH.text(outcome.fee),
            str(child.sent_ns // 1_000_000),
        )
        paid = outcome.value
        if instrument.asset_class == AssetClass.FUTURE:
            paid %= outcome.filled  # what the average price leaves out
        cash = -outcome.fee - child.sign * paid * instrument.cash_scale
        for way, member, account in ((1, self._member, self._account.name), (-1, "", "")):
            leg = partial(TransferLeg, member=member, account=account)
            qty = way * child.sign * outcome.filled
            if instrument.base_asset:
                legs.append(leg(asset=instrument.base_asset, amount=qty_text(instrument, qty)))
            else:
                legs.append(
                    leg(symbol=instrument.symbol, qty=qty, price=outcome.value // outcome.filled)
                )
            if cash:
                legs.append(leg(asset=instrument.currency, amount=CASH.text(way * cash)))
        try:
            await self._ctx.shard_of(instrument.symbol).client.transfer(
                legs,
                fill.reason(),
                settles=settles,
                allow_overdraft=True,
                request_id=child.id,
            )
        except RefusedError as error:
            if error.reason != "DUPLICATE_REQUEST_ID":  # booked before the fee was reconfigured
                raise
        if instrument.expiry_ts_ns:
            await self._shard.sync()
            if self._instrument.status == InstrumentStatus.RETIRED:
                await self._ctx.notice(
                    f"{child.id} of {self._member} may have missed the final settlement of "
                    f"{instrument.symbol}; close any position that is left by transfer"
                )


def _after_splits(outcome: ChildOutcome, ratio: Fraction) -> ChildOutcome:
    """A fill in today's shares. The member neither gets nor pays for a fraction of one."""
    qty = outcome.filled * ratio
    return outcome._replace(filled=int(qty), value=outcome.value * int(qty) // qty)


def _missing(child: ChildOrder) -> ChildOutcome:
    is_recent = time.time_ns() - child.sent_ns < ID_MEMORY_NS
    return child.outcome._replace(is_final=True, reject="NOT_RECEIVED" if is_recent else UNVERIFIED)
