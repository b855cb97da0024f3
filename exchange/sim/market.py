"""`Market`, the entry point of the simulation library."""

from __future__ import annotations

from collections.abc import Mapping
from decimal import Decimal
from pathlib import Path
from typing import TYPE_CHECKING, Any, Self, Unpack

from msgspec import structs

from exchange.engine.build import AUTO, build_engine
from exchange.engine.port import ENGINE_NAMES, Engine, InstrumentView, OrderView
from exchange.files.extras import install_hint
from exchange.model import command as c
from exchange.model.enums import Phase, Side
from exchange.model.market.instrument import Instrument
from exchange.model.money.risk import FIXED_FEE_DECIMALS, CashDirection, FeeSchedule
from exchange.model.money.risk_command import AdjustCash, SetAccountLimits, SetFeeSchedule
from exchange.model.orders.order_limits import LIST_SIZES
from exchange.model.orders.terms import NO_TERMS, NOTHING_CHANGED
from exchange.model.venue.editions import library_edition
from exchange.scenario.venue import START_NS
from exchange.sim import arguments as a
from exchange.sim import commands, native
from exchange.sim.directory import units_of
from exchange.sim.edition import edition_of, opening_commands, select_rules
from exchange.sim.generated import AllTerms, Changeable
from exchange.sim.log import OPERATOR, EngineDriver
from exchange.sim.perpetuals import Perpetuals
from exchange.sim.results import CASH, Book, Level, Order, Quantity, QueuedOrder, Result, order_of
from exchange.sim.risk import RiskControls

if TYPE_CHECKING:
    from exchange.sim.bulk import BulkResult


class SubmitOptions(AllTerms, total=False):
    """The keyword arguments of `Market.submit`."""

    account: str
    order_type: str | int | None
    expire_ns: int | None
    stp: str | int | None


class ReplaceOptions(Changeable, total=False):
    """The keyword arguments of `Market.replace`."""

    cl_ord_id: str | None
    order_type: str | int | None
    tif: str | int | None
    expire_ns: int | None


class Market(RiskControls, Perpetuals):
    """A whole exchange in this process. Deterministic; use it from one thread at a time.

    A malformed argument raises ValueError. An order that the rules reject has a `Result.reason`.

    Args:
        engine: "native", "reference", or "auto" for the fastest one installed.
        start_ns: the clock's first reading, in nanoseconds since 1970.
        record: keep all events until `drain` is called.
        edition: selects the defaults and the rules version of its release, such as "0.6". Without
            one, the market has the defaults of 0.4 on rules version 12.
        rules: a rules version to run instead.
    """

    def __init__(
        self,
        engine: str = AUTO,
        *,
        start_ns: int = START_NS,
        record: bool = False,
        edition: str | None = None,
        rules: int | None = None,
    ) -> None:
        a.check_names("engine", [engine], (AUTO, *ENGINE_NAMES))
        new_engine = build_engine(engine)
        select_rules(new_engine, edition, rules)
        self._attach(new_engine, record=record)
        self._log.run_timers(a.unsigned("start_ns", start_ns))
        self._log.append(opening_commands(new_engine, library_edition(edition)))

    def _attach(self, engine: Engine, *, record: bool) -> None:
        self._log = EngineDriver(engine, record=record)
        self._context = self._log.context  # read by the native shortcuts

    # Orders

    @a.keywords(SubmitOptions)
    def submit(  # noqa: PLR0917 - an order reads best in its usual word order
        self,
        member: str,
        symbol: str,
        side: str | int,
        qty: a.Number | None,
        price: a.Number | None = None,
        tif: str | int = "day",
        flags: str | int | None = None,
        cl_ord_id: str | None = None,
        **terms: Unpack[SubmitOptions],
    ) -> Result:
        """Enter an order; without a price it is a market order."""
        log = self._log
        if not terms:
            result = log.submit(member, symbol, side, qty, price, tif, flags, cl_ord_id)
            if result is not None:
                return result
        account, basics = terms.pop("account", ""), (side, qty, price, tif, flags, cl_ord_id)
        order, extra = commands.new_order(log.directory.listing(symbol), basics, terms)
        member_id, account_id = log.ids_of(member, account)
        order = structs.replace(order, member_id=member_id, account_id=account_id)
        return self.apply(c.with_terms(order, extra))

    def submit_list(
        self, member: str, symbol: str, *orders: Mapping[str, Any], account: str = ""
    ) -> Result:
        """Enter an OCO pair, or an entry and its exits: all or none.

        Each order is a dict of the arguments of `submit`, linked by `oco` and `parent`.
        """
        if len(orders) not in LIST_SIZES:
            raise ValueError(f"orders: a list has 2 or 3, not {len(orders)}")
        log, listed = self._log, []
        listing, (member_id, account_id) = (
            log.directory.listing(symbol),
            log.ids_of(member, account),
        )
        for number, given in enumerate(orders):
            terms = {"tif": "day", "cl_ord_id": log.next_id(number), **given}
            names = ("side", "qty", "price", "tif", "flags", "cl_ord_id")
            basics = tuple(terms.pop(name, None) for name in names)
            order, extra = commands.new_order(listing, basics, terms)
            order = structs.replace(order, member_id=member_id, account_id=account_id)
            listed.append(c.with_terms(order, extra))
        return self.apply(c.order_list(listed))

    def cancel(self, member: str, order: int | str) -> Result:
        """Cancel an order, given by order id or client order id."""
        result = self._log.cancel(member, order)
        if result is not None:
            return result
        member_id, order_id, name, _ = self._target(member, order)
        return self.apply(c.CancelOrder(member_id, order_id, "", name))

    @a.keywords(ReplaceOptions)
    def replace(
        self,
        member: str,
        order: int | str,
        qty: a.Number | None = None,
        price: a.Number | None = None,
        **terms: Unpack[ReplaceOptions],
    ) -> Result:
        """Change an order's total quantity, price, type, time in force or terms, but not its id."""
        result = None if terms else self._log.replace(member, order, qty, price)
        if result is not None:
            return result
        cl_ord_id = a.client_id("cl_ord_id", terms.pop("cl_ord_id", None) or "")
        member_id, order_id, name, view = self._target(member, order)
        listing = self._log.directory.by_id.get(view.order.instrument_id if view else 0)
        if listing is None:  # no such order, which the engine will report
            return self.apply(c.ReplaceOrder(member_id, order_id, 0, 0, cl_ord_id, name))
        units = listing.units
        new = (0 if qty is None else units.qty(qty), 0 if price is None else units.price(price))
        plain = c.ReplaceOrder(member_id, order_id, *new, cl_ord_id, name)
        extra = commands.changed_terms(
            units, terms if view else {}, view.terms if view else NO_TERMS
        )
        return self.apply(
            plain if extra == NOTHING_CHANGED else c.ReplaceOrderWithTerms(plain, extra)
        )

    def cancel_all(self, member: str, symbol: str | None = None) -> Result:
        """Cancel a member's open orders, in one instrument or all."""
        instrument_id = self._instrument_id(symbol)
        return self.apply(c.MassCancel(self.member_id(member), 0, instrument_id, 0, ""))

    def submit_many(self, table: Any = None, /, **columns: Any) -> BulkResult:
        """Apply rows of orders, cancels and replaces from NumPy, Arrow, pandas or lists."""
        try:
            from exchange.sim.bulk import submit_many  # noqa: PLC0415 - NumPy is optional
        except ModuleNotFoundError as error:
            error.add_note(f"submit_many needs: {install_hint('sim')}")
            raise
        return submit_many(self._log, table, columns)

    def apply(self, *model_commands: c.Command) -> Result:
        """Apply any `exchange.model` commands, in integer units. Empty ids are filled in."""
        return self._log.read((self._log.append(model_commands),))

    # Administration

    def add_instrument(
        self,
        symbol: str,
        tick: a.Number = "0.01",
        lot: a.Number = 1,
        *,
        phase: str | int = "continuous",
        **fields: Any,
    ) -> Instrument:
        """List an instrument and open it. `fields` are those of `Instrument`, and `min_price`.

        An option takes `underlying` (a symbol), `strike`, `option_type` and `style`.
        """
        wanted = a.word("phase", Phase, phase)
        units = units_of(*commands.scales(tick, lot, fields))
        if "underlying" in fields:
            underlying_id = self._instrument_id(fields.pop("underlying"))
            fields["option"] = commands.option_terms(underlying_id, units, fields)
            fields.setdefault("asset_class", "option")
        made = commands.instrument(symbol, tick, lot, units, fields)
        if made.symbol in self._log.directory.by_symbol:
            raise ValueError(f"symbol: {symbol!r} is already listed")
        self._log.administer(c.CreateInstrument(made, "", OPERATOR))
        self.set_phase(symbol, wanted)
        return self.instrument(symbol)

    def set_phase(self, symbol: str, phase: str | int) -> Result:
        """Move an instrument to a trading phase. Leaving an auction uncrosses it."""
        wanted, view = a.word("phase", Phase, phase), self._view(symbol)
        instrument_id = view.instrument.instrument_id
        if wanted == view.phase:
            return self.apply()
        command: c.Command = c.SetPhase(instrument_id, wanted, "", OPERATOR)
        if wanted == Phase.HALTED:
            command = c.Halt(instrument_id, 0, 0, "", OPERATOR, OPERATOR)
        elif (view.phase, wanted) == (Phase.HALTED, Phase.CONTINUOUS):
            command = c.Resume(instrument_id, 0, 1, "", OPERATOR, OPERATOR)
        try:
            return self._log.administer(command)
        except ValueError as error:
            now = self.phase(symbol)
            raise ValueError(f"phase: {symbol} cannot go from {now} to {phase} ({error})") from None

    def set_schedule(self, schedule: str | Path | Mapping[str, Any]) -> None:
        """Load a schedule file, or a mapping with its keys. Past steps are skipped."""
        from exchange.sim.schedules import schedule_commands  # noqa: PLC0415 - slow to import

        for command in schedule_commands(schedule, self.engine, self.now_ns, self._instrument_id):
            self._log.administer(command)

    def end_day(self) -> Result:
        """Close every instrument, expire day orders, settle futures and begin the next day."""
        return self._log.administer(c.CloseSession(0, "", OPERATOR))

    def deposit(
        self, member: str, amount: a.Number, asset: str = "USD", *, account: str = ""
    ) -> None:
        """Add cash or coins to an account; a negative amount withdraws."""
        units = a.scaled("amount", amount, CASH.decimals, 127)
        way = CashDirection.WITHDRAWAL if units < 0 else CashDirection.DEPOSIT
        account_id = self.account_id(member, account)
        self._log.administer(
            AdjustCash(account_id, way, abs(units), "", OPERATOR, str(asset).upper(), OPERATOR)
        )

    def set_limits(self, member: str, *, account: str = "", **limits: Any) -> None:
        """Replace an account's limits with these fields of `AccountLimits`."""
        made = commands.account_limits(limits)
        made = structs.replace(made, account_id=self.account_id(member, account))
        self._log.administer(SetAccountLimits(made, "", OPERATOR))

    def set_fees(
        self,
        symbol: str | None = None,
        *,
        maker_ppm: int = 0,
        taker_ppm: int = 0,
        auction_ppm: int = 0,
        round_to_minor_unit: bool = False,
        **fixed: a.Number,
    ) -> None:
        """Set fees in millionths of the traded value, for one instrument or as the default.

        `fixed` are amounts on top: maker_per_unit, taker_per_unit, auction_per_unit and per_order.
        """
        names = ("maker_per_unit", "taker_per_unit", "auction_per_unit", "per_order")
        a.check_names("argument", fixed, names)
        given = {"maker_ppm": maker_ppm, "taker_ppm": taker_ppm, "auction_ppm": auction_ppm}
        rates = {name: a.scaled(name, rate, 0) for name, rate in given.items()}
        rates |= {name: a.scaled(name, fee, FIXED_FEE_DECIMALS) for name, fee in fixed.items()}
        rates["rounds_to_minor_unit"] = int(bool(round_to_minor_unit))
        schedule = FeeSchedule(self._instrument_id(symbol), 0, **rates)
        self._log.administer(SetFeeSchedule(schedule, "", OPERATOR))

    def member_id(self, member: str) -> int:
        """The engine's id of a member, which is created if it is new."""
        return self._log.ids_of(member)[0]

    def account_id(self, member: str, account: str = "") -> int:
        """The engine's id of an account, which is created if it is new."""
        return self._log.ids_of(member, account)[1]

    # Time and history

    @property
    def now_ns(self) -> int:
        """The simulated time."""
        return self._log.now_ns

    def advance(self, duration: a.Duration) -> Result:
        """Move the clock by nanoseconds, a timedelta or text such as "1.5s"."""
        return self.advance_to(self.now_ns + a.nanoseconds(duration))

    def advance_to(self, ts_ns: int) -> Result:
        """Move the clock to a time. Each timer on the way fires at its own time."""
        until_ns = a.unsigned("ts_ns", ts_ns)
        if until_ns < self.now_ns:
            raise ValueError(f"ts_ns: {ts_ns} is before the market's time, {self.now_ns}")
        return self._log.read((*self._log.run_timers(until_ns), self._log.append(())))

    def drain(self) -> Result:
        """Everything that happened since the last drain."""
        recorded = self._log.recorded
        if recorded is None:
            raise ValueError("record: drain needs Market(record=True)")
        result = self._log.read(tuple(recorded))
        recorded.clear()
        return result

    def snapshot(self) -> bytes:
        """The whole state, including the clock."""
        return self.engine.snapshot()

    @classmethod
    def restore(cls, snapshot: bytes, engine: str = AUTO, *, record: bool = False) -> Self:
        """A market that continues from a snapshot made by either engine."""
        market = cls(engine)
        market.engine.restore(snapshot)
        market._attach(market.engine, record=record)
        return market

    def fork(self) -> Self:
        """An independent copy, without the events that wait for `drain`."""
        return self.restore(
            self.snapshot(), self.engine.name, record=self._log.recorded is not None
        )

    def __getstate__(self) -> tuple[bytes, bool, dict[str, Any]]:
        attributes = vars(self) | {"_log": None, "_context": None}
        return self.snapshot(), self._log.recorded is not None, attributes

    def __setstate__(self, state: tuple[bytes, bool, dict[str, Any]]) -> None:
        snapshot, record, attributes = state
        vars(self).update(attributes)
        self._attach(Market.restore(snapshot).engine, record=record)

    # Views

    @property
    def edition(self) -> str:
        """The edition whose defaults apply."""
        return edition_of(self.engine)

    @property
    def rules(self) -> int:
        """The rules version that the engine runs."""
        return self.engine.rules_version

    @property
    def engine(self) -> Engine:
        """The engine, for further queries in integer units. Change it only through the market."""
        return self._log.engine

    def instrument(self, symbol: str) -> Instrument:
        """An instrument's terms, in integer units."""
        return self._view(symbol).instrument

    def phase(self, symbol: str) -> str:
        """An instrument's trading phase."""
        return Phase(self._view(symbol).phase).name.lower()

    def trading_session(self, symbol: str) -> str:
        """The kind of an instrument's present session: "regular" or "extended"."""
        current = self.engine.trading_sessions(self._instrument_id(symbol))[0]
        return "extended" if current.is_extended else "regular"

    def last_price(self, symbol: str) -> Decimal | None:
        """The price of the last lit trade."""
        units = self._view(symbol).last_price
        return self._log.directory.listing(symbol).units.scale.decimal(units) if units else None

    def depth(self, symbol: str, levels: int = 0) -> Book[Level]:
        """The level 2 book: the best `levels` prices of each side, or all."""
        instrument_id, _, units = self._log.directory.listing(symbol)
        prices, qtys = units.shown_price, units.shown_qty
        sides = self.engine.depth(instrument_id, a.unsigned("levels", levels)) or ()
        return Book(*([Level(prices[p], qtys[q], n) for p, q, n in side] for side in sides))

    def queues(self, symbol: str, levels: int = 0) -> Book[QueuedOrder]:
        """The level 3 book: the displayed orders at those prices, in priority order."""
        instrument_id, _, units = self._log.directory.listing(symbol)
        book: Book[QueuedOrder] = Book([], [])
        for side, rows, shown in zip(Side, book, self.depth(symbol, levels), strict=True):
            for price, _, _ in shown:
                queue = self.engine.queue(instrument_id, side, units.price[price])
                rows.extend(QueuedOrder(price, units.shown_qty[qty], no) for no, qty in queue)
        return book

    def order(self, order_id: int) -> Order | None:
        """An open or recently finished order."""
        view = self.engine.order(a.unsigned("order_id", order_id))
        return order_of(self._log.directory, view.order) if view else None

    def open_orders(self, member: str | None = None, symbol: str | None = None) -> list[Order]:
        """Open orders by order id, including hidden orders and waiting stops."""
        instrument_id, directory = self._instrument_id(symbol), self._log.directory
        member_id = 0 if member is None else directory.find(member)[0]
        if member is not None and not member_id:
            return []
        count = self.engine.open_order_count
        views = self.engine.orders(member_id, instrument_id, 0, count, live=True)
        return [order_of(directory, view.order) for view in views]

    def position(self, member: str, symbol: str, *, account: str = "") -> Quantity:
        """An account's signed position; for a spot pair, its balance of the base asset."""
        instrument_id, _, units = self._log.directory.listing(symbol)
        account_id = self._log.directory.find(member, account)[1]
        held = self.engine.positions(account_id) if account_id else []
        qty = sum(row.qty for row in held if row.instrument_id == instrument_id)
        asset = "" if qty else self.instrument(symbol).base_asset
        return self.cash(member, asset, account=account) if asset else units.shown_qty[qty]

    def cash(self, member: str, asset: str = "USD", *, account: str = "") -> Decimal:
        """An account's balance of a currency or coin."""
        portfolio = self.engine.portfolio(self._log.directory.find(member, account)[1])
        balances = portfolio.balances if portfolio else []
        return CASH.decimal(sum(row.cash for row in balances if row.currency == asset.upper()))

    def _instrument_id(self, symbol: str | None) -> int:
        return 0 if symbol is None else self._log.directory.listing(symbol).instrument_id

    def _view(self, symbol: str) -> InstrumentView:
        view = self.engine.instrument(self._instrument_id(symbol))
        if view is None:
            raise ValueError(f"symbol: {symbol!r} is not listed")
        return view

    def _target(self, member: str, order: int | str) -> tuple[int, int, str, OrderView | None]:
        """Member id, order id, the client order id where there is no order id, and the order."""
        member_id = self._log.directory.find(member)[0]
        if not isinstance(order, str):
            order_id = a.unsigned("order", order)
            return member_id, order_id, "", self.engine.order(order_id)
        view = self.engine.order_by_cl_ord_id(member_id, a.client_id("order", order))
        if view and view.order.order_id:
            return member_id, view.order.order_id, "", view
        return member_id, 0, order, None


native.add_shortcuts(Market, "submit", "cancel", "replace")
