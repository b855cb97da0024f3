"""Live views of all venues, fetched when a strategy needs one and shared between strategies."""

from __future__ import annotations

import asyncio
import time
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1.risk_service_pb2 import FeeSchedule, GetRiskSettingsResponse
from exchange.client import ClientError
from exchange.errors import OperatorFault
from exchange.model.enums import AssetClass, Phase
from exchange.model.market.instrument import Instrument
from exchange.model.units import NS_PER_S
from exchange.model.venue.editions import default_of
from exchange.services.algos.config import Config, VenueConfig
from exchange.services.algos.execution.router import LIT, MarketView, VenueBook
from exchange.services.algos.venues.ccxt_profiles import PROFILES
from exchange.services.algos.venues.ccxt_venue import CcxtVenue
from exchange.services.algos.venues.connector import DEPTH, VENUE_ERRORS, Connector
from exchange.services.algos.venues.fix_venue import UNCHECKED_HINT, FixVenue
from exchange.services.algos.venues.grpc_venue import GrpcVenue
from exchange.services.runtime import Context
from exchange.services.runtime.outbound.outside_venue import OutsideVenue

SHARED_S = 0.05
DROPPED_S = 2.0
FEES_S = 10.0
IDLE_S = 60.0
LAST_ROUTED_NS = 60 * NS_PER_S
"""A later child could be booked after its instrument is finally settled."""
SMOOTHING = 0.1


@dataclass
class VenueQuality:
    """Moving averages of a venue's fill probability and latency, for the order router."""

    fill_probability: float = 1.0
    latency_ms: float = 0.0

    def observe(self, filled_share: float, seconds: float) -> None:
        """Take the result of one immediate order."""
        self.fill_probability += SMOOTHING * (filled_share - self.fill_probability)
        self.latency_ms += SMOOTHING * (min(seconds, 1) * 1000 - self.latency_ms)


@dataclass
class CachedMarketView:
    """The order router's cached books of one instrument, and the totals of its trades here."""

    view: MarketView | None = None
    asked_at: float = 0.0
    ready_at: float = 0.0
    seq: int = 0
    qty: int = 0
    value: int = 0
    lock: asyncio.Lock = field(default_factory=asyncio.Lock)


class RoutedMarkets:
    """The order router's connectors and live books: this exchange and the outside venues."""

    def __init__(self, ctx: Context[Config]) -> None:
        self._ctx = ctx
        self.away: dict[str, tuple[VenueConfig, Connector]] = {}
        self.quality: dict[str, VenueQuality] = defaultdict(VenueQuality)
        self.feeds: dict[int, CachedMarketView] = defaultdict(CachedMarketView)
        self._dropped: dict[tuple[str, int], tuple[float, str]] = {}
        self._settings, self._settings_until = GetRiskSettingsResponse(), 0.0

    @classmethod
    async def open(cls, ctx: Context[Config]) -> RoutedMarkets:
        """With a connector for each configured venue. Raises OperatorFault."""
        markets = cls(ctx)
        markets.away = {x.name: (x, await _connector(ctx, x)) for x in ctx.config.venues}
        return markets

    async def view(
        self, instrument: Instrument, member: str = "", after: float = 0.0
    ) -> MarketView:
        """The market with a member's fees, requested later than the monotonic time `after`."""
        feed, now = self.feeds[instrument.instrument_id], time.monotonic()
        async with feed.lock:
            if feed.view is None or feed.asked_at < after or feed.ready_at < now - SHARED_S:
                feed.asked_at = time.monotonic()
                try:
                    feed.view = await self._fetch(instrument, feed)
                except ClientError as error:
                    feed.view = MarketView(instrument, closed=f"no market data: {error.reason}")
                feed.ready_at = time.monotonic()
        fee = self.fees(member, instrument.symbol).taker_ppm
        books = [b._replace(fee_ppm=fee) if b.venue == LIT else b for b in feed.view.books]
        return feed.view._replace(books=books)

    def fees(self, member: str, symbol: str) -> FeeSchedule:
        """A member's fees at this exchange."""
        tier = next((x.fee_tier for x in self._settings.member_limits if x.member == member), 0)
        known = {(row.symbol, row.tier): row for row in self._settings.fee_schedules}
        keys = (symbol, tier), ("", tier)
        return next((known[key] for key in keys if key in known), FeeSchedule())

    def drop(self, venue: str, instrument: Instrument, why: str) -> None:
        """Leave a venue out for a while."""
        self._dropped[venue, instrument.instrument_id] = time.monotonic() + DROPPED_S, why

    async def _fetch(self, instrument: Instrument, feed: CachedMarketView) -> MarketView:
        client, symbol = self._ctx.client, instrument.symbol
        if time.monotonic() > self._settings_until:
            self._settings = await client.risk_settings()
            self._settings_until = time.monotonic() + FEES_S
        rules = (await client.dark_book(symbol)).rules
        await self._count_trades(symbol, feed)
        listed = [x for x in self.away.values() if not x[0].symbols or symbol in x[0].symbols]
        away: Sequence[VenueBook | str]
        if listed and await self._is_perpetual(instrument):  # a fill could not be transferred here
            away = [f"{config.name}: perpetuals are not routed" for config, _ in listed]
        else:
            away = await asyncio.gather(*(self._away_book(instrument, *each) for each in listed))
        asked_at = time.monotonic()
        book = await client.order_book(symbol, depth=DEPTH)
        bids, asks = ([(row.price, row.qty) for row in side] for side in (book.bids, book.asks))
        home = VenueBook(LIT, bids, asks, **vars(self.quality[LIT]))
        closed = ""
        if book.phase != api.PHASE_CONTINUOUS:
            closed = f"{symbol} is not in continuous trading ({Phase(book.phase).name.lower()})"
        elif away and time.monotonic() - asked_at > self._ctx.config.stale_ms / 1000:
            closed = "market data is stale"
        return MarketView(
            instrument,
            [home, *(each for each in away if isinstance(each, VenueBook))],
            closed,
            max(rules.min_block_qty, 1) if rules.is_open and rules.is_continuous else 0,
            [each for each in away if isinstance(each, str)],
        )

    async def _is_perpetual(self, instrument: Instrument) -> bool:
        if instrument.asset_class != AssetClass.FUTURE or instrument.expiry_ts_ns:
            return False
        listed = await self._ctx.shard_of(instrument.symbol).client.perpetuals()
        return any(one.symbol == instrument.symbol for one in listed)

    async def _count_trades(self, symbol: str, feed: CachedMarketView) -> None:
        is_idle = feed.view is None or time.monotonic() - feed.ready_at > IDLE_S
        trades = []
        for limit in (8, 128, 2048, 32_768):
            trades = await self._ctx.client.list_trades(symbol, limit=limit)
            if is_idle or len(trades) < limit or trades[-1].seq <= feed.seq:
                break
        for trade in trades:
            if trade.seq > feed.seq and trade.exec_type == api.EXEC_TYPE_TRADE:
                feed.qty += trade.qty
                feed.value += trade.qty * trade.price
        feed.seq = max([feed.seq, *(trade.seq for trade in trades)])

    async def _away_book(
        self, instrument: Instrument, config: VenueConfig, venue: Connector
    ) -> VenueBook | str:
        name, stale_ms = config.name, self._ctx.config.stale_ms
        if instrument.asset_class == AssetClass.BOND:
            return f"{name}: bonds are not routed"
        if 0 < instrument.expiry_ts_ns < time.time_ns() + LAST_ROUTED_NS:
            return f"{name}: too close to expiry"
        until, why = self._dropped.get((name, instrument.instrument_id), (0.0, ""))
        if time.monotonic() >= until:
            try:
                async with asyncio.timeout(stale_ms / 1000):
                    bids, asks = await venue.book(instrument)
                if bids or asks:
                    await self._check_terms(instrument, config, venue)
                self._ctx.alarm(f"venue {name}", "")
                if bids and asks and bids[0][0] >= asks[0][0]:
                    return f"{name}: crossed book"
                return VenueBook(name, bids, asks, config.fee_ppm, **vars(self.quality[name]))
            except VENUE_ERRORS as error:
                why = "stale"
                self._ctx.alarm(f"venue {name}", str(error) or f"no book within {stale_ms} ms")
                self.drop(name, instrument, why)
        return f"{name}: {why}"

    async def _check_terms(
        self, instrument: Instrument, config: VenueConfig, venue: Connector
    ) -> None:
        """A gRPC venue always checks, with its book."""
        usual = default_of(self._ctx.home.directory.edition, "check_venue_terms")
        is_wanted = usual if config.check_terms is None else config.check_terms
        if not (is_wanted and isinstance(venue, FixVenue | CcxtVenue)):
            return
        try:
            async with asyncio.timeout(self._ctx.config.stale_ms / 1000):
                await venue.check_terms(instrument)
        except TimeoutError:
            raise ConnectionError(
                f"no definition of {instrument.symbol} came in time; {UNCHECKED_HINT}"
            ) from None


async def _connector(ctx: Context[Config], config: VenueConfig) -> Connector:
    outside = await OutsideVenue.load("algos.venues", config, ctx.path)
    venue: Connector
    if config.protocol == "fix":
        venue = FixVenue(outside, config.symbols)
    elif config.protocol == "ccxt":
        _check_profile(ctx, config)
        venue = CcxtVenue(outside, config.symbols)
    elif outside.token or config.member:
        venue = GrpcVenue(outside.grpc_client(), config.symbols)
    else:
        raise OperatorFault(
            f"algos.venues {config.name}: set token_file, or member for a venue in open mode"
        )
    ctx.cleanup.push_async_callback(venue.close)
    return venue


def _check_profile(ctx: Context[Config], config: VenueConfig) -> None:
    if config.exchange in PROFILES:
        return
    text = (
        f"algos.venues {config.name}: routing to {config.exchange!r} is not tested, so a fill "
        f"there may never be booked; use one of {', '.join(PROFILES)}"
    )
    if default_of(ctx.home.directory.edition, "tested_ccxt_venues"):
        raise OperatorFault(text)
    ctx.log.warning("%s", text)
