"""What a test can do to its venue. `Venue` documents each control."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from decimal import Decimal
from typing import Annotated, Any

from msgspec import Meta
from msgspec.structs import replace

from exchange.backtest import messages as m
from exchange.backtest.instruments import plain
from exchange.backtest.live.paper import PaperMarket, in_time_order
from exchange.files import documents
from exchange.model.enums import OrdStatus
from exchange.model.notation.decimals import decimal_of
from exchange.model.reject import RejectReason
from exchange.model.units import DAY_NS
from exchange.model.venue.editions import library_edition
from exchange.sim import arguments as a
from exchange.sim.results import SIDE_NAMES
from exchange.testing.faults import Faults, OrderFault
from exchange.testing.local_site import Site
from exchange.testing.relay import Relay
from exchange.testing.venue_setup import Setup

Count = Annotated[int, Meta(ge=1, le=10_000)]
Levels = Annotated[tuple[tuple[Any, Any], ...], Meta(max_length=10_000)]
ADVANCE_MAX_NS = 366 * DAY_NS
_FUNDING_NS = DAY_NS // 3
NAMES = (
    *("describe", "set_up", "reset", "set_book", "trade", "step", "advance", "orders", "balances"),
    *("reject_next", "time_out_next", "rate_limit_next", "drop_next", "disconnect"),
)


class Controls:
    """Call one at a time. A bad argument raises ValueError, OperatorFault or ClientError."""

    def __init__(self, site: Site, faults: Faults, relays: dict[str, Relay]) -> None:
        self._site, self._faults, self._relays = site, faults, relays
        self._setup: Setup | None = None
        self._first_edition: str | None = None  # the default of later setups

    async def describe(self) -> dict[str, Any]:
        """Addresses, keys, symbols and the edition."""
        web, fix, grpc = (self._relays[name].address for name in ("http", "fix", "grpc"))
        places = {"url": f"http://{web}", "ws_url": f"ws://{web}", "fix": fix, "grpc": grpc}
        symbols = [contract.symbol for contract in self._contracts]
        edition = self._site.node.core.directory.edition
        return places | {"keys": self._keys, "symbols": symbols, "edition": edition}

    async def set_up(self, **given: Any) -> dict[str, Any]:
        """Start anew. If the venue refuses a setup, it starts with the one before."""
        given.setdefault("edition", self._first_edition)
        setup, site = documents.convert(given, Setup), self._site
        edition = library_edition(setup.edition)
        self._first_edition = self._first_edition or edition
        setup = replace(setup, edition=edition)
        if setup == self._setup and not setup.replay:
            await self.reset()
            return await self.describe()
        recordings = setup.recordings()
        listings = setup.listings(recordings)
        try:
            await self.stop()
            site.configure(setup.web_settings())
            await site.start_node(from_copy=False, edition=edition)
            keys = await setup.apply(site.operator, listings)
            await PaperMarket(site.operator, site.maker).open([one.symbol for one in listings])
            await site.start_services()
            await site.stop()
            site.keep_copy()
            self._setup, self._recordings, self._contracts = setup, recordings, list(listings)
            self._keys: dict[str, dict[str, str]] = keys
        finally:
            if self._setup is not None:
                site.configure(self._setup.web_settings())
                await self.reset()
        return await self.describe()

    async def reset(self) -> None:
        """Start from the copy."""
        await self.stop()
        await self._site.start_node(from_copy=True)
        self._paper: PaperMarket | None = None
        self._messages = in_time_order(self._recordings)
        self._next = next(self._messages, None)
        self._played_ns = self._next[0][0] if self._next else 0
        addresses = await self._site.start_services()
        for protocol, relay in self._relays.items():
            relay.forward_to(addresses[protocol])

    async def stop(self) -> None:
        """Disconnect the clients, and stop the venue."""
        for relay in self._relays.values():
            relay.forward_to("")
            relay.disconnect()
        self._faults.clear()
        await self._site.stop()

    async def set_book(self, symbol: str, bids: Levels = (), asks: Levels = ()) -> None:
        """Replace the mirrored book."""
        one, sides = self._contract(symbol), ((m.BID, bids), (m.ASK, asks))
        buys, sells = ([_message(one, m.LEVEL, side, *x) for x in rows] for side, rows in sides)
        if buys and sells and (bid := max(buys)[4]) >= (ask := min(sells)[4]):
            raise ValueError(f"the bid {m.displayed(bid)} must be below the ask {m.displayed(ask)}")
        await self._play((x, one.symbol) for x in [(0, m.CLEAR, 0, 0, 0, 0, 0), *buys, *sells])

    async def trade(self, symbol: str, side: str, qty: Any, price: Any) -> None:
        """Mirror a trade."""
        one, resting = self._contract(symbol), m.BID + m.ASK - a.SIDES(side)
        await self._play([(_message(one, m.TRADE, resting, price, qty), one.symbol)])

    async def step(self, duration: str | None = None) -> bool:
        """Mirror more of the recordings."""
        if not self._recordings:
            raise ValueError("step needs a recording; set the venue up with replay=[FILE]")
        if self._next is None:
            return False
        self._played_ns = (
            self._played_ns + a.nanoseconds(duration) if duration else self._next[0][0]
        )
        await self._play(self._due())
        return True

    def _due(self) -> Iterator[tuple[m.Message, str]]:
        while self._next and self._next[0][0] <= self._played_ns:
            yield self._next
            self._next = next(self._messages, None)

    async def advance(self, duration: str) -> str:
        """Move the clock, and stop at each funding on the way."""
        if (left_ns := a.nanoseconds(duration)) > ADVANCE_MAX_NS:
            raise ValueError(f"duration: {duration} is above 366d")
        has_funding = any(one.kind == "perpetual" for one in self._contracts)
        while True:
            step_ns = min(left_ns, _FUNDING_NS) if has_funding else left_ns
            self._faults.offset_ns += step_ns
            now_ns = await self._site.set_clock(self._faults.offset_ns)
            await self._play(())
            if not (left_ns := left_ns - step_ns):
                return str(now_ns)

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
        own = (await self._site.operator.portfolios(self._trader(trader)))[0]
        decimals = await self._qty_decimals()
        held = {x.symbol: decimal_of(int(x.qty), decimals[x.symbol]) for x in own.holdings}
        return {x.currency: Decimal(x.cash) for x in own.balances} | {
            k: v for k, v in held.items() if v
        }

    async def reject_next(self, reason: str = "INSUFFICIENT_BALANCE", count: Count = 1) -> None:
        """Queue rejections."""
        fault = OrderFault(RejectReason(a.word("reason", RejectReason, reason)))
        self._faults.orders += [fault] * count

    async def time_out_next(
        self, count: Count = 1, *, accepted: bool = True, silent: bool = False
    ) -> None:
        """Queue time-outs."""
        self._faults.orders += [OrderFault(None, accepted, silent)] * count

    async def rate_limit_next(self, count: Count = 1) -> None:
        """Queue refusals."""
        self._faults.rate_limited += count

    async def drop_next(self, count: Count = 1, containing: str = "") -> None:
        """Queue losses."""
        self._faults.drops += [containing.encode()] * count

    async def disconnect(self) -> int:
        """Cut the connections."""
        return sum(relay.disconnect() for relay in self._relays.values())

    async def _play(self, messages: Iterable[tuple[m.Message, str]]) -> None:
        if self._paper is None:
            self._paper = PaperMarket(self._site.operator, self._site.maker)
            await self._paper.open([one.symbol for one in self._contracts], self._contracts)
        reasons = await self._paper.play(messages)
        await self._site.caught_up()
        if reasons:
            raise ValueError(f"the engine rejects these orders with {', '.join(sorted(reasons))}")

    async def _qty_decimals(self) -> dict[str, int]:
        return {x.symbol: x.qty_decimals for x in await self._site.operator.list_instruments()}

    def _contract(self, symbol: str) -> m.Contract:
        known = {plain(one.symbol): one for one in self._contracts}
        found = known.get(plain(symbol)) or known.get(plain(symbol.partition(":")[0]))
        if found is None:
            names = ", ".join(one.symbol for one in self._contracts)
            raise ValueError(f"symbol: {symbol!r:.50} is not listed; the markets are {names}")
        return found

    def _trader(self, name: str) -> str:
        a.check_names("trader", filter(None, [name]), self._keys)
        return name or next(iter(self._keys))


def _message(one: m.Contract, kind: int, side: int, price: Any, qty: Any) -> m.Message:
    units = []
    for name, value, step in (("price", price, one.tick), ("qty", qty, one.lot)):
        units.append(a.unsigned(name, value, 63 if name == "price" else 73, m.DECIMALS))
        if not units[-1] or units[-1] % int(step * m.ONE):
            raise ValueError(f"{name}: {value} must be a positive multiple of {step:f}")
    return 0, kind, 0, side, units[0], units[1], 0
