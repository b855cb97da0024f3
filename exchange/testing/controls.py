"""The controls of a test venue: set-up, reset, market, clock and faults.

The client class `Venue` documents each one.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from contextlib import nullcontext
from decimal import Decimal
from itertools import count as count_from
from typing import TYPE_CHECKING, Annotated, Any, NamedTuple

from msgspec import Meta
from msgspec.structs import replace

from _lockstep_testing.control import PROTOCOL
from exchange.backtest import messages as m
from exchange.backtest.instruments import plain
from exchange.backtest.live.paper import PaperMarket
from exchange.errors import invalid
from exchange.files import documents
from exchange.model.enums import OrdStatus
from exchange.model.notation.decimals import decimal_of
from exchange.model.reject import RejectReason
from exchange.model.units import DAY_NS, NS_PER_S
from exchange.model.venue.editions import default_of, library_edition
from exchange.schedule.moments import show_moment
from exchange.services.web.binance import intervals
from exchange.sim import arguments as a
from exchange.sim.results import SIDE_NAMES
from exchange.testing.clock import EARLIEST_NS, LATEST_NS, moment_ns
from exchange.testing.clock_follower import ClockFollower
from exchange.testing.faults import InjectedFaults, OrderFault
from exchange.testing.in_process_venue import InProcessVenue, issuing_again
from exchange.testing.market import FUNDING_NS, MarketDriver
from exchange.testing.relay import VenueRelay
from exchange.testing.route_faults import RouteFault
from exchange.testing.venue_setup import Setup, is_named

if TYPE_CHECKING:
    from exchange.backtest import Recording

Count = Annotated[int, Meta(ge=1, le=10_000)]
Levels = Annotated[tuple[tuple[Any, Any], ...], Meta(max_length=10_000)]
_Candles = Annotated[tuple[tuple[Any, ...], ...], Meta(min_length=1, max_length=10_000)]
_Text = Annotated[str, Meta(max_length=1000)]
ADVANCE_MAX_NS = 366 * DAY_NS
CHANGES = (
    *("set_book", "trade", "add_candles", "step", "advance"),
    *("reject_next", "time_out_next", "fail_next", "rate_limit_next", "drop_next"),
)
"""The controls whose effect a new start would lose."""
NAMES = (
    *("describe", "set_up", "reset", "orders", "balances", "disconnect", *CHANGES),
    *("now", "set_time", "follow_clock", "reading", "transcript"),
)


class VenueControls:
    """The server side of a test venue's controls, which set its market, clock and faults.

    A bad argument raises ValueError, OperatorFault or ClientError.

    Attributes:
        lock: the caller holds it, except for `reading` and `transcript`.
        is_changed: one of CHANGES has been called since the reset.
    """

    def __init__(
        self, site: InProcessVenue, faults: InjectedFaults, relays: dict[str, VenueRelay]
    ) -> None:
        self._site, self._faults, self._relays = site, faults, relays
        self._clock = site.clock = faults.clock
        self.lock, self.is_changed = asyncio.Lock(), False
        self._setup: Setup | None = None
        self._recordings: list[Recording] = []
        self._start_ns = self._own_start_ns = 0  # of the copy, and as the setup gave it
        self._first_versions: dict[str, Any] = {}  # edition and rules: defaults of later setups
        self._follower: ClockFollower | None = None
        self._follower_numbers = count_from(1)
        faults.before_request, faults.before_order = self._before_request, self._before_order
        faults.check_candles = self._check_candles

    async def describe(self) -> dict[str, Any]:
        """Addresses, keys, symbols, the edition and the rules version."""
        web, fix, grpc = (self._relays[name].address for name in ("http", "fix", "grpc"))
        places = {"url": f"http://{web}", "ws_url": f"ws://{web}", "fix": fix, "grpc": grpc}
        symbols = [contract.symbol for contract in self._contracts]
        directory = self._site.node.core.directory
        versions = {
            "edition": directory.edition,
            "rules": directory.rules_version,
            "protocol": PROTOCOL,
        }
        return places | {"keys": self._keys, "symbols": symbols} | versions

    async def set_up(self, **given: Any) -> dict[str, Any]:
        """Restart with a new setup. If the venue refuses it, it starts with the one before."""
        given = self._first_versions | given
        start = given.pop("start", None)
        setup = documents.convert(given, Setup)
        edition = library_edition(setup.edition)
        rules = setup.rules_version()
        if not self._first_versions:
            self._first_versions = {"edition": setup.edition, "rules": setup.rules}
        setup = replace(setup, edition=edition, rules=rules)
        start_ns = 0
        if start is not None:
            _require_one_clock("start", edition)
            start_ns = moment_ns("start", start)
        if (setup, start_ns) == (self._setup, self._start_ns) and not setup.replay:
            await self._restart()
        else:
            await self._build(setup, start_ns)
        self._own_start_ns = start_ns
        return await self.describe()

    async def _build(self, setup: Setup, start_ns: int, *, keeps_keys: bool = False) -> None:
        """Set up an empty venue, and keep the copy of its data that resets start from."""
        site, edition = self._site, str(setup.edition)
        recordings = self._recordings if keeps_keys else setup.recordings()
        listings = setup.listings(recordings)
        last_ns = max((one.last_ns for one in recordings), default=LATEST_NS)
        if start_ns >= last_ns and not keeps_keys:
            raise ValueError(
                f"start: {show_moment(start_ns)} leaves nothing to play, since the recording ends "
                f"at {show_moment(last_ns)}; give an earlier time"
            )
        first_ns = start_ns
        if recordings and not start_ns and default_of(edition, "test_one_clock"):
            first_ns = max(min(one.first_ns for one in recordings), 1)
        try:
            await self.stop()
            self._restart_clock(edition, first_ns, is_running=False)
            await site.start_node(from_copy=False, edition=edition, rules=setup.rules_version())
            with issuing_again(self._keys) if keeps_keys else nullcontext():
                keys = await setup.apply(site.operator, listings)
            await PaperMarket(site.operator, site.maker).open([one.symbol for one in listings])
            await site.start_services()
            await site.stop()
            site.keep_copy()
            self._setup, self._recordings, self._contracts = setup, recordings, list(listings)
            self._keys: dict[str, dict[str, str]] = keys
            self._start_ns, self._first_ns, self._edition = start_ns, first_ns, edition
        finally:
            if self._setup is not None:
                await self._restart()

    def _restart_clock(self, edition: str, start_ns: int, *, is_running: bool) -> None:
        self._clock.is_shared = bool(default_of(edition, "test_one_clock"))
        self._clock.restart(start_ns, is_running=is_running)

    async def reset(self) -> None:
        """Go back to the setup's start, also after `set_time` has moved the copy's."""
        if self._setup is not None and self._start_ns != self._own_start_ns:
            await self._build(self._setup, self._own_start_ns, keeps_keys=True)
        else:
            await self._restart()

    async def _restart(self) -> None:
        """Restart the venue from the copy of its first data."""
        await self.stop()
        self._restart_clock(self._edition, self._first_ns, is_running=False)
        self._faults.times_out_changes = bool(default_of(self._edition, "test_cancels_time_out"))
        await self._site.start_node(from_copy=True)
        self._market = MarketDriver(self._site, self._contracts, self._recordings)
        addresses = await self._site.start_services()
        try:
            await self._market.begin()
        finally:
            if self._first_ns and not self._recordings:
                self._clock.set(self._first_ns, is_running=True)
            for protocol, relay in self._relays.items():
                relay.forward_to(addresses[protocol])

    async def stop(self) -> None:
        """Disconnect the clients, and stop the venue."""
        for relay in self._relays.values():
            relay.forward_to("")
            relay.disconnect()
        if self._follower:
            self._follower.stop()
        self._follower, self.is_changed = None, False
        self._faults.clear()
        await self._site.stop()

    async def set_book(self, symbol: str, bids: Levels = (), asks: Levels = ()) -> None:
        """Replace the mirrored book."""
        contract = self._contract(symbol)
        buys = [_checked_level(contract, price, qty) for price, qty in bids]
        sells = [_checked_level(contract, price, qty) for price, qty in asks]
        if buys and sells:
            bid = max(level.price for level in buys)
            ask = min(level.price for level in sells)
            if bid >= ask:
                raise ValueError(
                    f"the bid {m.displayed(bid)} must be below the ask {m.displayed(ask)}"
                )
        messages = [_message(m.CLEAR)]
        messages += [_message(m.LEVEL, m.BID, level.price, level.qty) for level in buys]
        messages += [_message(m.LEVEL, m.ASK, level.price, level.qty) for level in sells]
        await self._market.play((message, contract.symbol) for message in messages)

    async def trade(self, symbol: str, side: str, qty: Any, price: Any) -> None:
        """Mirror a trade."""
        contract = self._contract(symbol)
        resting_side = m.BID + m.ASK - a.SIDES(side)
        level = _checked_level(contract, price, qty)
        message = _message(m.TRADE, resting_side, level.price, level.qty)
        await self._market.trade(message, contract.symbol)

    async def add_candles(self, symbol: str, interval: str, candles: _Candles) -> None:
        """Write candles that end where the present interval begins."""
        one = self._contract(symbol)
        a.check_names("interval", [interval], intervals.NAMES)
        period, messages = intervals.Interval.of(interval), list[m.Message]()
        first = period.number(self._clock.now_ns()) - len(candles)
        if first < period.number(EARLIEST_NS):
            raise ValueError(f"candles: {len(candles)} of {interval} would begin before 1971")
        for number, row in enumerate(candles):
            start_ns, end_ns = period.start_ns(first + number), period.start_ns(first + number + 1)
            try:
                messages += _bar(one, row, start_ns, end_ns)
            except ValueError as error:
                raise ValueError(f"candles[{number}]: {error}") from None
        await self._market.add_past(one, messages)

    async def step(self, duration: str | None = None) -> bool:
        """Mirror more of the recordings."""
        if not self._recordings:
            raise ValueError("step needs a recording; set the venue up with replay=[FILE]")
        if self._market.has_ended:
            return False
        if not self._clock.is_shared:
            await self._market.step_alone(a.nanoseconds(duration) if duration else None)
        elif duration:
            await self._move_to(self._clock.now_ns() + a.nanoseconds(duration))
        else:
            await self._move_to(self._market.next_ns())
        return True

    async def advance(self, duration: str) -> str:
        """Move the clock, and stop at each funding on the way."""
        if (left_ns := a.nanoseconds(duration)) > ADVANCE_MAX_NS:
            raise ValueError(f"duration: {duration} is above 366d")
        if self._clock.is_shared:
            await self._move_to(self._clock.now_ns() + left_ns)
            return await self.now()
        has_funding = any(one.kind == "perpetual" for one in self._contracts)
        while True:
            step_ns = min(left_ns, FUNDING_NS) if has_funding else left_ns
            now_ns = await self._site.set_clock(self._clock.offset_ns + step_ns)
            await self._market.play(())
            if not (left_ns := left_ns - step_ns):
                return str(now_ns)

    async def _move_to(self, end_ns: int) -> None:
        if self._follower:
            raise ValueError("the venue follows the test's clock; move that one instead")
        if end_ns >= LATEST_NS:
            raise ValueError("duration: the clock cannot pass the year 2199")
        await self._market.move_to(end_ns)

    async def now(self) -> str:
        return str(self._clock.now_ns())

    async def set_time(self, time: Any, *, running: bool = False) -> None:
        """Move the clock. If it cannot walk there, the venue starts again at that time."""
        _require_one_clock("set_time", self._edition)
        end_ns, clock = moment_ns("time", time), self._clock
        if running and self._recordings:
            raise ValueError("running: with a recording, only the test moves the clock")
        if self._follower:
            raise ValueError("the venue follows the test's clock; move that one instead")
        if not self._can_reach(end_ns):
            if self.is_changed or self._faults.has_writes or self._setup is None:
                raise ValueError(
                    f"time: the market has changed, so from {show_moment(clock.now_ns())} the "
                    f"clock can go forward by up to 366 days, but not to {show_moment(end_ns)}. "
                    "Set the time first, or give the setup a `start`"
                )
            await self._build(self._setup, end_ns, keeps_keys=True)
        clock.set(max(min(clock.now_ns(), end_ns), self._logged_ns()), is_running=False)
        await self._market.move_to(end_ns)
        clock.set(clock.now_ns(), is_running=running)

    def _logged_ns(self) -> int:
        return self._site.node.core._engine.now_ns  # noqa: SLF001

    def _can_reach(self, end_ns: int) -> bool:
        """A time just before the market's last event counts as the time of that event."""
        return self._logged_ns() - NS_PER_S <= end_ns <= self._clock.now_ns() + ADVANCE_MAX_NS

    async def follow_clock(self, time: Any) -> int:
        """Stop the clock at the test's time, and return the number for `reading`."""
        _require_one_clock("follow_clock", self._edition)
        if self._follower:
            self._follower.stop()
            self._follower = None
        await self.set_time(time)
        self._clock.followed_ns = moment_ns("time", time)
        self._follower = ClockFollower(next(self._follower_numbers), self.lock, self._follow)
        return self._follower.number

    async def reading(self, number: int, ns: int) -> bool:
        """Take the test's time. Returns when the next reading is wanted, or False if none is."""
        follower = self._follower
        return await follower.reading(ns) if follower and follower.number == number else False

    async def catch_up(self) -> None:
        """Take the test's time, if the clock follows it."""
        if self._follower:
            await self._follower.catch_up()

    async def _follow(self, ns: int) -> None:
        """The test's clock also jumps when its freeze ends, so no reading is an error."""
        before_ns, self._clock.followed_ns = self._clock.followed_ns, ns
        try:
            if not self._can_reach(ns):
                if self._can_reach(before_ns):
                    raise ValueError(f"it cannot go back, or far ahead, to {show_moment(abs(ns))}")
            elif ns > self._clock.now_ns():
                await self._market.move_to(ns)
        except ValueError as error:
            self._faults.transcript.add("FAULT", f"following the test's clock: {error}")

    async def _before_request(self) -> None:
        if self._follower:
            async with self.lock:
                await self.catch_up()

    async def _before_order(self, symbol: str, side: int | None) -> None:
        if symbol in self._market.quoted:
            async with self.lock:
                await self._market.offer_to(symbol, side)

    def _check_candles(self, query: Mapping[str, str]) -> None:
        """A bar cannot be divided, so shorter candles would show all of it in its last one."""
        name, symbol = query.get("interval", ""), query.get("symbol") or query.get("pair", "")
        if name in intervals.NAMES and name != intervals.MONTH:
            bar_s = self._market.bar_ns(symbol) // NS_PER_S
            if intervals.Interval.of(name).length_s < bar_s:
                raise invalid(
                    "interval",
                    f"{name} is shorter than the recording's bars of {bar_s} seconds; "
                    "ask for a longer interval, or replay finer data",
                )

    async def transcript(self) -> list[str]:
        """The lines for a failed test's report."""
        return self._faults.transcript.lines()

    async def orders(self, trader: str = "") -> list[dict[str, Any]]:
        """A trader's orders."""
        decimals = await self._qty_decimals()
        return [
            {
                "client_id": one.cl_ord_id,
                "symbol": one.symbol,
                "side": SIDE_NAMES[one.side],
                "status": OrdStatus(one.ord_status).name.lower(),
                "qty": decimal_of(one.order_qty, decimals[one.symbol]),
                "filled": decimal_of(one.cum_qty, decimals[one.symbol]),
                "price": m.displayed(one.price) or None,
            }
            for one in await self._site.operator.list_orders(member=self._trader(trader))
        ]

    async def balances(self, trader: str = "") -> dict[str, Decimal]:
        """A trader's assets and positions."""
        portfolio, *_ = await self._site.operator.portfolios(self._trader(trader))
        decimals = await self._qty_decimals()
        held = {}
        for row in portfolio.holdings:
            sides = {"": row.qty, " LONG": row.long_qty, " SHORT": -row.short_qty}
            for suffix, qty in sides.items():
                held[row.symbol + suffix] = decimal_of(int(qty), decimals[row.symbol])
        return {x.currency: Decimal(x.cash) for x in portfolio.balances} | {
            k: v for k, v in held.items() if v
        }

    async def reject_next(self, reason: str = "INSUFFICIENT_BALANCE", count: Count = 1) -> None:
        fault = OrderFault(RejectReason(a.word("reason", RejectReason, reason)))
        self._faults.orders += [fault] * count

    async def time_out_next(
        self,
        count: Count = 1,
        *,
        accepted: bool = True,
        silent: bool = False,
        method: _Text = "",
        path: _Text = "",
    ) -> None:
        if method or path:
            self._faults.add_for_route(RouteFault(method, path, accepted, silent), count)
        else:
            self._faults.orders += [OrderFault(None, accepted, silent)] * count

    async def fail_next(
        self,
        count: Count = 1,
        *,
        method: _Text = "",
        path: _Text = "",
        status: Annotated[int, Meta(ge=400, le=599)] = 503,
        code: Annotated[int, Meta(ge=-(10**9), le=10**9)] | None = None,
        message: _Text = "",
        accepted: bool = False,
    ) -> None:
        fault = RouteFault(method, path, accepted, status=status, code=code, message=message)
        self._faults.add_for_route(fault, count)

    async def rate_limit_next(self, count: Count = 1) -> None:
        self._faults.rate_limited += count

    async def drop_next(self, count: Count = 1, containing: str = "") -> None:
        self._faults.drops += [containing.encode()] * count

    async def disconnect(self) -> int:
        return sum(relay.disconnect() for relay in self._relays.values())

    async def _qty_decimals(self) -> dict[str, int]:
        return {x.symbol: x.qty_decimals for x in await self._site.operator.list_instruments()}

    def _contract(self, symbol: str) -> m.Contract:
        known = {plain(one.symbol): one for one in self._contracts}
        found = known.get(plain(symbol))
        found = found or next((one for one in self._contracts if is_named(one, symbol)), None)
        found = found or known.get(plain(symbol.partition(":")[0]))
        if found is None:
            names = ", ".join(one.symbol for one in self._contracts)
            raise ValueError(f"symbol: {symbol!r:.50} is not listed; the markets are {names}")
        return found

    def _trader(self, name: str) -> str:
        a.check_names("trader", filter(None, [name]), self._keys)
        return name or next(iter(self._keys))


def _require_one_clock(what: str, edition: str) -> None:
    if not default_of(edition, "test_one_clock"):
        raise ValueError(f'{what} needs edition="0.5" or later, and this venue has {edition}')


class _Level(NamedTuple):
    """A price and a quantity that a test has given, in the units of market data messages."""

    price: int
    qty: int


def _checked_level(contract: m.Contract, price: Any, qty: Any) -> _Level:
    return _Level(_checked_price(contract, price), _checked_qty(contract, qty))


def _checked_price(contract: m.Contract, price: Any) -> int:
    return _multiple_of(contract.tick, "price", price, bits=63)


def _checked_qty(contract: m.Contract, qty: Any) -> int:
    return _multiple_of(contract.lot, "qty", qty, bits=73)


def _multiple_of(step: Decimal, name: str, value: Any, *, bits: int) -> int:
    """A typed number in message units. Raises ValueError unless it is a positive multiple."""
    units = a.unsigned(name, value, bits, m.DECIMALS)
    if not units or units % int(step * m.ONE):
        raise ValueError(f"{name}: {value} must be a positive multiple of {step:f}")
    return units


def _message(kind: int, side: int = 0, price: int = 0, qty: int = 0, ts_ns: int = 0) -> m.Message:
    """A market data message without an order reference or a line number."""
    return ts_ns, kind, 0, side, price, qty, 0


def _bar(contract: m.Contract, row: tuple[Any, ...], start_ns: int, end_ns: int) -> list[m.Message]:
    """The four messages of a candle that is given as open, high, low, close and volume."""
    if len(row) != len(m.BARS) + 1:
        raise ValueError(f"it has {len(row)} values; give open, high, low, close and volume")
    *typed_prices, typed_volume = row
    prices = [_checked_price(contract, price) for price in typed_prices]
    open_price, high, low, close = prices
    if not low <= min(open_price, close) <= max(open_price, close) <= high:
        raise ValueError("its open and close must lie between its low and its high")
    volume = _checked_qty(contract, typed_volume) if a.number("volume", typed_volume) else 0
    return [
        _message(kind, m.BID, price, volume, ts_ns=start_ns if kind == m.OPEN else end_ns)
        for kind, price in zip(m.BARS, prices, strict=True)
    ]
