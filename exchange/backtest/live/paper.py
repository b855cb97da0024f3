"""Fill the books of a running venue from recordings or from its consolidated feed."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from decimal import Decimal
from functools import partial
from itertools import count, repeat
from typing import TYPE_CHECKING, Any

from exchange.api.v1.common_pb2 import Instrument
from exchange.backtest import messages as m
from exchange.backtest.live.quotes import SyntheticQuoter, UserOrder, guests_of
from exchange.backtest.messages import Levels, level_changes, merged
from exchange.backtest.mirror import MAKER, ORDERS_PER_ACCOUNT, TAKER, UNLIMITED, BookMirror
from exchange.client import (
    AsyncClient,
    ClientError,
    cancel_order,
    instrument,
    new_id,
    new_order,
    replace_order,
)
from exchange.client.messages import AccountLimits, MarginTier, Mark, PerpetualTerms, Portfolio
from exchange.model.enums import ExecType, OrderFlag, Phase
from exchange.model.money.margin import MARK_VALID_MAX_NS
from exchange.model.notation.decimals import decimal_places
from exchange.model.notation.price_scale import PriceScale
from exchange.model.units import NS_PER_S
from exchange.model.venue.venue_settings import PAPER_MIC
from exchange.sim.results import REASONS

if TYPE_CHECKING:
    from exchange.backtest.readers.recording import Recording

BATCH = 500
GAP_MAX_S = 5.0
"""A longer silence in a recording, such as a night, is shortened to this."""
FOLLOWED_LEVELS = 50
REASON = "as in the replayed market"
FUND = "insurance"
LEVERAGE, LEVERAGE_MAX, MAINTENANCE_RATE = 10, 100, "0.004"
INDEX_EVERY_S, FAR = 1.0, 0.45
_QTY_MAX = 10**15

log = logging.getLogger("lockstep.paper")


class QueuedOrders:
    """Queues the mirrored orders of one instrument for sending to a running paper venue.

    It implements `MirrorTarget`. Handles are client order ids.

    A halt or resumption is queued as a pair of the symbol and whether it is open.
    `unit` is that of the recording's `Contract`. `new_account` names one for a perpetual's orders.
    """

    def __init__(
        self,
        listed: Instrument,
        queue: list[Any],
        unit: int | Decimal = 1,
        new_account: Callable[[], str] | None = None,
    ) -> None:
        self._symbol, self._queue, self._scale = listed.symbol, queue, PriceScale.of(listed)
        self._factor, divisor = unit.as_integer_ratio()
        self._unit: int = divisor * 10 ** (m.DECIMALS - listed.qty_decimals)
        self._new_account, self._free, self._accounts = new_account, list[str](), dict[str, str]()
        prefix = new_id()[:13]
        self._ids = (f"{prefix}.{number}" for number in count())

    def place(self, side: int, price: int, qty: int, flags: str | None = None) -> str:
        """Queue a resting order."""
        if self._new_account and not self._free:
            self._free = [self._new_account()] * ORDERS_PER_ACCOUNT
        account, bits = self._free.pop() if self._free else "", OrderFlag.HIDDEN if flags else 0
        name = self._new(side, price, qty, tif="gtc", flags=bits, account=account)
        self._accounts[name] = account
        return name

    def resize(self, handle: str, total: int) -> str:
        """Queue a replace."""
        name, qty = next(self._ids), total * self._factor // self._unit
        account = self._accounts[name] = self._accounts.pop(handle)
        self._queue.append(
            replace_order(handle, qty=qty, cl_ord_id=name, scale=self._scale, account=account)
        )
        return name

    def cancel(self, handle: str) -> None:
        """Queue a cancel."""
        if account := self._accounts.pop(handle, ""):
            self._free.append(account)
        self._queue.append(cancel_order(handle, cl_ord_id=next(self._ids), account=account))

    def take(self, side: int, price: int, qty: int) -> None:
        """Queue an aggressor. It has the same member, so that one session keeps the order."""
        self._new(m.BID + m.ASK - side, price, qty, tif="ioc", account=TAKER, stp_mode="allow")

    def report(self, side: int, price: int, qty: int) -> None:
        """A running venue publishes only the trades that it makes."""

    def set_open(self, *, is_open: bool) -> None:
        """Queue a halt or resumption."""
        self._queue.append((self._symbol, is_open))

    def _new(self, side: int, price: int, qty: int, **terms: Any) -> str:
        name, amounts = next(self._ids), (qty * self._factor // self._unit, m.displayed(price))
        order = new_order(self._symbol, side, *amounts, cl_ord_id=name, scale=self._scale, **terms)
        self._queue.append(order)
        return name


def refuse_inverse(one: m.Contract) -> None:
    """Raise ValueError for an inverse contract, which the engine would settle as a linear one."""
    if one.inverse:
        raise ValueError(
            f"{one.symbol} is an inverse contract, and a venue has only linear ones, so its P&L, "
            "fees and margin would be wrong. Use `exchange backtest`, or state inverse = false "
            "in its terms to trade a linear contract at these prices"
        )


async def list_contracts(operator: AsyncClient, prices: Mapping[m.Contract, Decimal]) -> None:
    """List the instruments that the venue lacks. Raises ValueError if one has other terms."""
    listed = {one.symbol: m.Contract.of(one) for one in await operator.list_instruments()}
    for one, reference in prices.items():
        lot, is_future = one.lot * one.unit, one.kind in {"future", "perpetual"}
        if found := listed.get(one.symbol):
            if one.tick % found.tick or lot % found.lot:
                raise ValueError(
                    f"{one.symbol} is listed with tick {found.tick:f} and lot {found.lot:f}, but "
                    f"the data needs {one.tick:f} and {lot:f}; use a new data directory"
                )
            size = one.multiplier // one.unit
            if one.multiplier != 1 and not one.inverse and size != found.multiplier:
                raise ValueError(
                    f"{one.symbol} is listed with the multiplier {found.multiplier}, but the "
                    f"data has {one.multiplier}; use a new data directory"
                )
            continue
        new = instrument(
            one.symbol,
            "future" if is_future else "crypto" if one.base_asset else "equity",
            currency=one.currency,
            mic=PAPER_MIC,
            tick_size=one.tick,
            lot_size=lot,
            qty_decimals=decimal_places(lot),
            max_order_qty=_QTY_MAX,
            reference_price=reference // one.tick * one.tick,
            contract_multiplier=int(one.multiplier // one.unit),
            base_asset="" if one.inverse or is_future else one.base_asset,
        )
        await operator.create_instrument(new)
        if one.kind == "perpetual":
            await _make_perpetual(operator, one, reference)
        else:
            await _allow_price_jumps(operator, one.symbol)


async def _allow_price_jumps(operator: AsyncClient, symbol: str) -> None:
    """A mirrored market moves by any amount, so price protection would reject its trades."""
    try:
        await operator.set_price_protection(symbol, 0)
    except ClientError as error:
        if error.reason != "RULES_VERSION_TOO_OLD":  # older rules have no protection
            raise


async def _make_perpetual(operator: AsyncClient, one: m.Contract, price: Decimal) -> None:
    if FUND not in {member.name for member in await operator.list_members()}:
        await operator.create_member(FUND)
    await operator.adjust_cash(FUND, FUND, one.currency, UNLIMITED, reason=REASON)
    tier = MarginTier(
        notional_cap=str(UNLIMITED), max_leverage=LEVERAGE_MAX, maintenance_rate=MAINTENANCE_RATE
    )
    terms = PerpetualTerms(symbol=one.symbol, insurance_member=FUND, tiers=[tier])
    terms.default_leverage, terms.price_band = LEVERAGE, "0.5"
    await operator.set_perpetual(terms)
    if price:
        await _set_index(operator, one.symbol, price)


async def _set_index(operator: AsyncClient, symbol: str, price: Decimal) -> None:
    await operator.set_marks([Mark(symbol=symbol, index_price=f"{price:f}")], MARK_VALID_MAX_NS)


async def add_margin(
    operator: AsyncClient, owner: tuple[str, str], one: m.Contract, amount: Decimal
) -> None:
    """Deposit money into the perpetuals' wallet of a member's account, unless it has one."""
    member, account = owner
    wallets = (await operator.perpetual_account(account, member=member)).wallets
    if all(wallet.currency != one.currency for wallet in wallets):
        await operator.adjust_cash(member, account, one.currency, amount, reason="paper")
        await operator.move_margin(one.symbol, amount, member=member, account=account)


def overdraft(account: Portfolio, currency: str) -> Decimal:
    """How far an account's unreserved cash is below zero."""
    for balance in account.balances:
        if balance.currency == currency:
            return max(Decimal(balance.reserved) - Decimal(balance.cash), Decimal(0))
    return Decimal(0)


def in_time_order(recordings: Sequence[Recording]) -> Iterator[tuple[m.Message, str]]:
    """The messages of all, each with its symbol."""
    return merged([zip(x, repeat(x.contract.symbol)) for x in recordings], lambda pair: pair[0][0])


class PaperMarket:
    """Supplies a paper venue's liquidity by sending a recorded or live market as orders.

    It trades as the member `MAKER`, whose accounts have no limits.
    """

    def __init__(self, operator: AsyncClient, member: AsyncClient) -> None:
        self._operator, self._member = operator, member
        self._queue: list[Any] = []
        self._mirrors: dict[str, BookMirror] = {}
        self._venues: dict[str, QueuedOrders] = {}
        self._quotes: dict[str, SyntheticQuoter] = {}
        self._contracts: dict[str, m.Contract] = {}
        self._warned: set[str] = set()
        self._indexed: dict[str, tuple[float, int]] = {}  # time and price, by perpetual
        self._unfunded: list[tuple[str, str]] = []  # symbol and account
        self._numbers = count(1)

    async def open(self, symbols: Sequence[str], recorded: Sequence[m.Contract] = ()) -> None:
        """Open listed instruments, and remove the orders of an earlier run."""
        operator = self._operator
        if MAKER not in {one.name for one in await operator.list_members()}:
            await operator.create_member(MAKER)
        if TAKER not in {one.account for one in await operator.portfolios(MAKER)}:
            await operator.create_account(MAKER, TAKER)
        for own in await operator.portfolios(MAKER):
            if own.limits.account_type:  # the venue makes every new account a cash account
                await operator.set_account_limits(MAKER, own.account, AccountLimits())
        perpetuals = {one.symbol for one in await operator.perpetuals()}
        for symbol in symbols:
            listed = await operator.get_instrument(symbol)
            contract = next((x for x in recorded if x.symbol == symbol), m.Contract.of(listed))
            new_account = partial(self._new_account, symbol) if symbol in perpetuals else None
            orders = QueuedOrders(listed, self._queue, contract.unit, new_account)
            self._contracts[symbol], self._mirrors[symbol] = contract, BookMirror(orders, contract)
            self._venues[symbol] = orders
            if new_account:
                self._indexed[symbol] = -INDEX_EVERY_S, 0
                self._unfunded.append((symbol, TAKER))
            await self._member.mass_cancel(symbol=symbol)
            await self._set_open(symbol, is_open=True)

    async def quote(self, symbols: Sequence[str], *, prints_volume: bool = True) -> None:
        """Quote the opened instruments whose data has no book; see `SyntheticQuoter`."""
        for symbol in symbols:
            listed, contract = await self._operator.get_instrument(symbol), self._contracts[symbol]
            read = partial(self._guests, listed, contract)
            venue = self._venues[symbol]
            self._quotes[symbol] = SyntheticQuoter(
                venue, contract, read, prints_volume=prints_volume
            )

    async def offer_to(self, symbol: str, side: int | None) -> None:
        async with self._member.order_session() as session:
            self._send = session.send
            await self._quotes[symbol].offer_to(side)
            await self._flush(session.send)

    async def _guests(self, listed: Instrument, contract: m.Contract) -> list[UserOrder]:
        if self._queue:
            await self._flush(self._send, 0)
        orders = await self._operator.list_orders(symbol=listed.symbol, live_only=True)
        unit = Decimal(10 ** (m.DECIMALS - listed.qty_decimals)) / contract.unit
        return guests_of([x for x in orders if x.member != MAKER], PriceScale.of(listed), unit)

    async def _apply(self, message: m.Message, symbol: str) -> None:
        """A book without a time, which a test sets, replaces the quotes until a recorded price."""
        mirror, quotes, kind = self._mirrors[symbol], self._quotes.get(symbol), message[1]
        is_price = kind in m.TRADES or kind in m.BARS
        if quotes and is_price and mirror.is_open and (message[0] or not quotes.is_withdrawn):
            if quotes.is_withdrawn:
                mirror.apply((0, m.CLEAR, 0, 0, 0, 0, 0))
            await quotes.follow(message)
            return
        if quotes and kind == m.CLEAR:
            quotes.withdraw()
        mirror.apply(message)

    async def _finish(self, index_every_s: float = INDEX_EVERY_S) -> None:
        for quotes in self._quotes.values():
            await quotes.finish()
        await self._flush(self._send, index_every_s)

    async def replay(self, recordings: Sequence[Recording], speed: float = 1.0) -> None:
        """Send recordings at a multiple of their pace. The last book stays."""
        now = asyncio.get_running_loop().time
        async with self._member.order_session() as session:
            last_ns, due, self._send = 0, now(), session.send
            for number, (message, symbol) in enumerate(in_time_order(recordings)):
                if last_ns and any(one.is_open for one in self._mirrors.values()):
                    due += min((message[0] - last_ns) / NS_PER_S, GAP_MAX_S) / speed
                if (message[0] != last_ns and due > now()) or not number % BATCH:
                    await self._finish()
                    await asyncio.sleep(due - now())
                last_ns = message[0]
                await self._apply(message, symbol)
            await self._finish(0)

    async def play(self, messages: Iterable[tuple[m.Message, str]]) -> set[str]:
        """Send messages at once, and return the reasons for which any were rejected."""
        self._warned = set()
        async with self._member.order_session() as session:
            self._send = session.send
            for message, symbol in messages:
                await self._apply(message, symbol)
                if len(self._queue) >= BATCH:
                    await self._flush(session.send, 0)
            await self._finish(0)
        return self._warned

    async def follow(self) -> None:
        """Mirror the consolidated book and tape of the opened instruments, until canceled."""
        books: dict[str, Levels] = {}
        feed = self._operator.watch_consolidated(*self._mirrors, depth=FOLLOWED_LEVELS)
        async with self._member.order_session() as session, feed as updates:
            async for update in updates:
                for trade in update.trades:
                    side = {"sell": m.BID, "buy": m.ASK}.get(trade.aggressor)
                    if side and trade.kind == "trade":
                        for price, qty in self._on_grid(trade.symbol, side, [trade]):
                            self._mirrors[trade.symbol].apply((0, m.TRADE, 0, side, price, qty, 0))
                for book in update.books:
                    before, books[book.symbol] = books.get(book.symbol, {}), self._levels(book)
                    for message in level_changes(before, books[book.symbol], 0, 0):
                        self._mirrors[book.symbol].apply(message)
                await self._flush(session.send)

    def _levels(self, book: Any) -> Levels:
        """Where the sources cross each other, the levels that cross are left out."""
        bids = dict(self._on_grid(book.symbol, m.BID, book.bids))
        asks = dict(self._on_grid(book.symbol, m.ASK, book.asks))
        while bids and asks and max(bids) >= min(asks):
            del bids[max(bids)], asks[min(asks)]
        sides = (m.BID, bids), (m.ASK, asks)
        return {(side, price): qty for side, levels in sides for price, qty in levels.items()}

    def _on_grid(self, symbol: str, side: int, rows: Sequence[Any]) -> Iterator[tuple[int, int]]:
        """Prices rounded away from the spread to the tick, and their sums down to the lot."""
        contract, sums = self._contracts[symbol], dict[int, int]()
        tick, lot = int(contract.tick * m.ONE), int(contract.lot * m.ONE)
        for row in rows:
            price = int(Decimal(row.price) * m.ONE)
            price += -(price % tick) if side == m.BID else -price % tick
            sums[price] = sums.get(price, 0) + int(Decimal(row.qty) * m.ONE)
        return ((price, qty - qty % lot) for price, qty in sums.items() if price > 0 and qty >= lot)

    def _new_account(self, symbol: str) -> str:
        self._unfunded.append((symbol, name := f"{MAKER}.{next(self._numbers)}"))
        return name

    async def _fund_accounts(self) -> None:
        """Fund the accounts of the queued orders."""
        operator = self._operator
        while self._unfunded:
            symbol, account = self._unfunded.pop()
            currency = self._contracts[symbol].currency
            accounts = {row.account: row for row in await operator.portfolios(MAKER)}
            if account not in accounts:
                await operator.create_account(MAKER, account)
            elif owed := overdraft(accounts[account], currency):  # from replayed spot trades
                await operator.adjust_cash(MAKER, account, currency, owed, reason="paper")
            await add_margin(operator, (MAKER, account), self._contracts[symbol], UNLIMITED)

    async def _follow_indexes(self, every_s: float, *, only_far: bool = False) -> None:
        """Set each to the mirrored midpoint.

        That comes after the orders, so that a liquidation meets the new book, unless they are so
        far from the old index that its price band would reject them.
        """
        now = asyncio.get_running_loop().time()
        for symbol, (since, before) in self._indexed.items():
            mirror = self._mirrors[symbol]
            price = mirror.midpoint() or mirror.last_price or mirror.lone_price()
            if (quotes := self._quotes.get(symbol)) and not quotes.is_withdrawn:
                price = quotes.price
            if price and (
                abs(price - before) > before * FAR if only_far else now >= since + every_s
            ):
                self._indexed[symbol] = now, price
                await _set_index(self._operator, symbol, m.displayed(price))

    async def _flush(
        self, send: Callable[[list[Any]], Any], index_every_s: float = INDEX_EVERY_S
    ) -> None:
        await self._fund_accounts()
        await self._follow_indexes(index_every_s, only_far=True)
        queue = self._queue
        while queue:
            if isinstance(queue[0], tuple):
                symbol, is_open = queue.pop(0)
                await self._set_open(symbol, is_open=is_open)
                continue
            size = next((n for n, x in enumerate(queue[:BATCH]) if isinstance(x, tuple)), BATCH)
            for result in await send(queue[:size]):
                rejected = (x for x in result.reports if x.exec_type == ExecType.REJECTED)
                reason = (
                    result.fault.reason or REASONS[next((x.reject_reason for x in rejected), 0)]
                )
                if reason and reason not in self._warned:
                    self._warned.add(reason)
                    log.warning("the venue rejects replayed orders with %s", reason)
            del queue[:size]
        await self._follow_indexes(index_every_s)

    async def _set_open(self, symbol: str, *, is_open: bool) -> None:
        phase = int((await self._operator.get_instrument(symbol)).phase)
        if is_open and phase == Phase.CLOSED:
            await self._operator.open_session(symbol)
        elif is_open and phase == Phase.HALTED:
            await self._operator.resume(REASON, symbol=symbol, direct=True)
        elif not is_open and phase == Phase.CONTINUOUS:
            await self._operator.halt(REASON, symbol=symbol)
