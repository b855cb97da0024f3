"""The whole mutable state of the engine, and the mutations that keep its indexes in step.

Nothing that outlives a command is kept anywhere else, so `canonical.py` needs only this. Rules live
in the rule module files; here stands what must never come apart: an order in its queue, in the
open-order indexes and in the timers.
"""

from __future__ import annotations

from collections import Counter, deque
from typing import NamedTuple

from msgspec.structs import astuple
from sortedcontainers import SortedDict, SortedList

from exchange.engine.port import KillSwitchView
from exchange.engine.reference.book.open_orders import OpenOrders
from exchange.engine.reference.book.order import IdKey, Order
from exchange.engine.reference.book.order_book import Book
from exchange.engine.reference.book.stop_index import StopIndex
from exchange.engine.reference.control.matching_state import (
    BandSample,
    OptionState,
    PriceDiscovery,
    PriceGuard,
    TradingHours,
    no_matching_state,
)
from exchange.engine.reference.control.session_state import SessionState
from exchange.engine.reference.control.timers import TimerKind, Timers, later
from exchange.engine.reference.dark.dark_book import DarkBook
from exchange.engine.reference.fences.fence_book import FenceBook
from exchange.engine.reference.orders.bracket_book import BracketBook
from exchange.engine.reference.orders.contingent import is_contingent
from exchange.engine.reference.orders.idempotency import NAMING, RememberedOrder, RememberedRequest
from exchange.engine.reference.orders.order_names import OrderNames
from exchange.engine.reference.orders.quote_book import QuoteBook
from exchange.engine.reference.perpetuals.books import Backstop, Contract, PerpetualBooks
from exchange.engine.reference.retirement.retired_ids import RetiredIds
from exchange.engine.reference.risk.risk_state import RiskState
from exchange.engine.retirement_views import RetiredId
from exchange.errors import InvariantViolation
from exchange.model.command import NewOrder
from exchange.model.enums import (
    AssetClass,
    HaltScope,
    InstrumentStatus,
    OptionType,
    OrderFlag,
    OrdType,
    Phase,
    Side,
    Standing,
    TimeInForce,
)
from exchange.model.market.band import NO_BAND, Band
from exchange.model.market.dark import is_dark
from exchange.model.market.instrument import Account, Instrument, Member
from exchange.model.market.trading_rules import DayEnd
from exchange.model.money.margin import MarginTerms, MarkChanged, SuppliedMark
from exchange.model.money.valuation import GUARD_REVIEW_NS, ValuationChanged
from exchange.model.orders.identity import former_id_key, id_key
from exchange.model.orders.position_side import position_side_of
from exchange.model.orders.retirement import DEFAULT_WINDOW
from exchange.model.orders.terms import OrderTerms
from exchange.model.reject import RejectReason
from exchange.model.store.record_store import StoredRecord
from exchange.model.units import NS_PER_S
from exchange.model.versions.rules_version import NEWEST_RULES, RULES_9, RULES_10, RULES_12

_GTD = TimeInForce.GTD.value
_AT_THE_CLOSE = TimeInForce.AT_THE_CLOSE.value
_CLOSING_AUCTION = Phase.CLOSING_AUCTION.value
_BUY = Side.BUY.value
_FUTURE = AssetClass.FUTURE.value
_ACTIVE = InstrumentStatus.ACTIVE.value
_PEGGED = OrdType.PEGGED.value
_ALL_OR_NONE = OrderFlag.ALL_OR_NONE.value
_REDUCE_ONLY = OrderFlag.REDUCE_ONLY.value


class Session(NamedTuple):
    """An open client session (R9.2)."""

    session_id: int
    member_id: int
    cancel_on_disconnect: int


class Listing:
    """The engine's live state of one instrument: phase, last trade, book and special orders.

    A last trade of 0 = none yet.

    Attributes:
        dark: the dark midpoint book beside the lit one.
        session: calls, halts, schedule and protection.
        stops: waiting stops (R4.7).
        prints: prices of trades that the stops have not seen; empty between commands.
        pegs: live PEGGED orders (R4.6), also those that have no price now.
        peg_reference: best bid and ask without pegs when the pegs were last priced; (0, 0) = the
            next settlement prices them.
        pairs: the later order of each live OCO (R3.3).
        whole_bids, whole_asks: (price, order_id) of resting all-or-none orders (R4.8).
        underlying, options: the links of options, from rules version 10 on (R16).
        extras, extra_of: the further shares that an option delivers, with their base units per base
            unit of it, and the reverse (R14.5). Such an option is also among a share's `options`.
        margin, supplied: its margin terms, and the prices that a service supplied.
        samples: the trades in the window of its limit up-limit down reference, oldest first.
    """

    __slots__ = (
        "book",
        "dark",
        "discovery",
        "extra_of",
        "extras",
        "guard",
        "hours",
        "instrument",
        "last_price",
        "last_qty",
        "margin",
        "matching",
        "option_state",
        "options",
        "pairs",
        "peg_reference",
        "pegs",
        "perpetual",
        "phase",
        "prints",
        "samples",
        "session",
        "stops",
        "supplied",
        "underlying",
        "whole_asks",
        "whole_bids",
    )

    def __init__(self, instrument: Instrument, book: Book, dark: DarkBook) -> None:
        self.instrument = instrument
        self.book = book
        self.dark = dark
        self.phase: int = Phase.CLOSED.value
        self.last_price = 0
        self.last_qty = 0
        self.session = SessionState(instrument.instrument_id)
        self.stops = StopIndex()
        self.prints: list[int] = []
        self.pegs: dict[int, Order] = {}
        self.peg_reference = (0, 0)
        self.pairs: dict[int, Order] = {}
        self.whole_bids: SortedList = SortedList()
        self.whole_asks: SortedList = SortedList()
        number = instrument.instrument_id
        self.underlying: Listing | None = None
        self.options: dict[int, Listing] = {}
        self.extras: list[tuple[Listing, int]] = []
        self.extra_of: list[Listing] = []
        self.option_state = OptionState(number)
        self.margin = MarginTerms(number)
        self.supplied = MarkChanged(0, SuppliedMark(number))
        self.matching = no_matching_state(number)
        self.samples: deque[BandSample] = deque()
        self.perpetual: Contract | None = None
        self.guard = PriceGuard(ValuationChanged(number))
        self.discovery = PriceDiscovery(number)
        self.hours = TradingHours(number)

    def static_band(self) -> Band:
        """R7.1: the hard daily limits, which an IPO does not have."""
        return NO_BAND if self.discovery.is_unbanded else self.instrument.band()

    @property
    def is_guarded(self) -> bool:
        """Whether it has a guard price, or takes its first price as one."""
        return bool(self.guard.valuation.price or self.guard.valuation.protection_bp)

    @property
    def contract(self) -> Contract:
        """`perpetual`, for callers that know it is one (R18)."""
        if self.perpetual is None:
            raise InvariantViolation("is_a_perpetual", symbol=self.instrument.symbol)
        return self.perpetual

    @property
    def scale(self) -> int:
        """Cash units per price unit and base unit."""
        return self.instrument.cash_scale

    @property
    def is_future(self) -> bool:
        """Whether its trades move variation margin instead of their notional."""
        return self.instrument.asset_class == _FUTURE

    @property
    def is_active(self) -> bool:
        """Whether it is neither retired nor moved."""
        return self.instrument.status == _ACTIVE

    @property
    def is_call(self) -> bool:
        """Whether it is a call option."""
        return self.instrument.option.option_type == OptionType.CALL

    @property
    def has_margin_terms(self) -> bool:
        """Whether any of its margin terms is set."""
        return any(astuple(self.margin)[1:])

    @property
    def delivered(self) -> list[Listing]:
        """An option's underlying, and the further shares that it delivers."""
        return [self.underlying, *(share for share, _ in self.extras)] if self.underlying else []

    @property
    def halts_options(self) -> bool:
        """Whether its options must not trade (R7.7)."""
        is_paused = self.phase in {Phase.HALTED, Phase.VOLATILITY_AUCTION}
        return self.is_active and bool(is_paused or self.session.holds or self.session.is_barred)

    def is_expired(self, now_ns: int) -> bool:
        """Whether trading has ended at its expiry."""
        return 0 < self.instrument.expiry_ts_ns <= now_ns

    def why_gone(self) -> RejectReason:
        """The reject reason for an instrument that is not ACTIVE."""
        is_moved = self.instrument.status == InstrumentStatus.MOVED
        return RejectReason.SYMBOL_MOVED if is_moved else RejectReason.INSTRUMENT_RETIRED

    def record_print(self, price: int, qty: int) -> None:
        """Take note of a trade: the last price, and for the stops of this command."""
        self.last_price, self.last_qty = price, qty
        self.prints.append(price)

    def whole(self, side: int) -> SortedList:
        """The all-or-none orders of a side."""
        return self.whole_bids if side == _BUY else self.whole_asks


class AssetLink(NamedTuple):
    """How an asset is valued: by `pair` in `parent`, and so on up to `root`, which has no pair."""

    root: str
    parent: str = ""
    pair: Listing | None = None


def is_in_closing_call(listing: Listing) -> bool:
    """Whether the closing call runs, or a halt interrupts it."""
    return _CLOSING_AUCTION in (listing.phase, listing.session.halted_from)


def awaits_regular_hours(listing: Listing, order: NewOrder | Order, terms: OrderTerms) -> bool:
    """R2: whether an extended session runs in which an order neither trades nor triggers."""
    if not listing.hours.extended_from or order.time_in_force == _AT_THE_CLOSE:
        return False
    opts_in = terms.more_flags & OrderFlag.EXTENDED_HOURS or order.flags & OrderFlag.QUOTE
    return not opts_in or order.time_in_force == TimeInForce.AT_THE_OPENING


def is_parked(listing: Listing, order: Order) -> bool:
    """Whether a lit order waits beside the book for the closing call or the regular session."""
    if order.time_in_force == _AT_THE_CLOSE:
        return not is_in_closing_call(listing)
    return awaits_regular_hours(listing, order, order.terms) and order.ord_type != _PEGGED


def joins_halted_call(state: State, listing: Listing, order: Order) -> bool:
    """Whether an at-the-close order is in the book, although the phase implies that it waits."""
    is_halted_call = listing.phase != _CLOSING_AUCTION and is_in_closing_call(listing)
    is_at_the_close = order.time_in_force == _AT_THE_CLOSE
    return is_at_the_close and is_halted_call and state.rules_version >= RULES_12


class State:
    """The matching engine's whole mutable state: books, accounts, sessions and timers.

    Counters hold the last id given (R1.4); `next_event_seq` the next one. `dirty`, `dark_touched`,
    `halts_touched` and `moved` (positions that have reduce-only orders) are empty between commands;
    `calls_touched` and `entry_hash` belong to the entry that is being applied. Dicts keyed by a
    counter are in rising order of their keys.
    """

    def __init__(self) -> None:
        self.rules_version: int = NEWEST_RULES
        self.applied_index = 0
        self.next_event_seq = 1
        self.now_ns = 0
        self.events_digest = bytes(16)
        self.trading_day = 1
        self.epoch = 0
        self.node = ""
        self.last_instrument_id = 0
        self.last_member_id = 0
        self.last_account_id = 0
        self.last_session_id = 0
        self.last_order_id = 0
        self.last_trade_id = 0
        self.listings: dict[int, Listing] = {}
        self.instrument_ids: dict[str, int] = {}
        self.members: dict[int, Member] = {}
        self.member_ids: dict[str, int] = {}
        self.accounts: dict[int, Account] = {}
        self.account_ids: dict[tuple[int, str], int] = {}
        self.sub_accounts: dict[int, set[int]] = {}  # by main account
        self.sessions: dict[int, Session] = {}
        self.kill_switches: dict[tuple[int, int], KillSwitchView] = {}
        self.orders: dict[int, Order] = {}
        self.open_orders = OpenOrders()
        self.remembered_orders: dict[IdKey, RememberedOrder] = {}
        self.names = OrderNames()
        self.remembered_requests: dict[tuple[int, str], RememberedRequest] = {}
        self.id_window = DEFAULT_WINDOW
        self.recent: deque[tuple[int, IdKey]] = deque()  # (time, id), oldest first
        self.retired = RetiredIds()
        self.trade_marks: deque[tuple[int, int]] = deque()  # (second, its first trade id)
        self.oldest_trade_id = self.day_first_trade_id = 1
        self.day_start_ns = 0
        self.carried_ns = 0  # when the last day was due to end, while its ids are carried over
        self.timers = Timers()
        self.positions: dict[int, dict[int, int]] = {}
        self.risk = RiskState()
        self.perpetuals = PerpetualBooks()
        self.withdrawal_holds: dict[tuple[int, str], int] = {}
        self.changed_seqs: dict[int, int] = {}  # by instrument, 0 = all: its last change (R12.2)
        self.records: SortedDict = SortedDict()
        self.record_bytes = 0
        self.fences = FenceBook()
        self.brackets = BracketBook()
        self.quotes = QuoteBook()
        self.asset_links: dict[str, AssetLink] | None = None  # derived on demand
        self.reduce_only: dict[tuple[int, int], dict[int, Order]] = {}
        self.contingent: Counter[tuple[int, int]] = Counter()
        self.moved: set[tuple[int, int]] = set()
        self.day_ends: deque[DayEnd] = deque()
        self.dirty: dict[int, Book] = {}
        self.dark_touched: dict[int, DarkBook] = {}
        self.calls_touched: set[int] = set()
        self.halts_touched: set[int] = set()
        self.with_extras: list[Listing] = []
        self.entry_hash = 0

    def find_record(self, namespace: str, key: str) -> StoredRecord | None:
        record: StoredRecord | None = self.records.get((namespace, key))
        return record

    def add_listing(self, instrument: Instrument) -> Listing:
        """List an instrument, CLOSED and with an empty book."""
        instrument_id = instrument.instrument_id
        book, dark = Book(instrument_id, self.dirty), DarkBook(instrument_id, self.dark_touched)
        listing = Listing(instrument, book, dark)
        self.listings[instrument_id] = listing
        self.asset_links = None
        self.instrument_ids[instrument.symbol] = instrument_id
        return listing

    def link_option(self, listing: Listing) -> None:
        """Link an option with its underlying, as its terms now say."""
        number = listing.instrument.instrument_id
        if listing.underlying:
            del listing.underlying.options[number]
        found = self.listings.get(listing.instrument.option.underlying_id)
        is_linked = found and self.rules_version >= RULES_10
        listing.underlying = None
        if found and is_linked and not found.instrument.option.underlying_id:
            listing.underlying, found.options[number] = found, listing
        self.note_halt(listing)

    def link_options(self) -> None:
        for listing in self.listings.values():
            self.link_option(listing)

    def note_halt(self, listing: Listing) -> None:
        """The phase or the holds of an instrument may have changed; options must follow."""
        if listing.options or listing.underlying or listing.session.holds & HaltScope.UNDERLYING:
            self.halts_touched.add(listing.instrument.instrument_id)

    def drop_supplied(self, listing: Listing) -> None:
        """Forget an instrument's supplied prices."""
        number = listing.instrument.instrument_id
        self.timers.discard(listing.supplied.until_ts_ns, TimerKind.MARK_EXPIRY, number)
        listing.supplied = MarkChanged(0, SuppliedMark(number))

    def note_quotes(self, listing: Listing) -> None:
        """Have the guard price reviewed if the quotes may move or confirm it."""
        if listing.is_guarded:
            (bid, _, ask, _), valuation = listing.book.bbo(), listing.guard.valuation
            is_near = bid <= valuation.high and ask >= valuation.low
            if bid and ask and (not is_near or valuation.low == valuation.high):
                self.review_guard_soon(listing)

    def note_price(self, listing: Listing, price: int) -> None:
        """Have the guard price reviewed if a trade may move or confirm it."""
        guard = listing.guard
        if guard.valuation.low < price < guard.valuation.high:
            guard.strays = 0
        elif listing.is_guarded:
            guard.strays = min(guard.strays + 1, 2)
            self.review_guard_soon(listing)

    def review_guard_soon(self, listing: Listing) -> None:
        """Have the guard price reviewed."""
        due_ns = later(self.now_ns, GUARD_REVIEW_NS)
        if not listing.guard.review_ns and due_ns > self.now_ns:
            listing.guard.review_ns = due_ns
            self.timers.add(due_ns, TimerKind.GUARD_REVIEW, listing.instrument.instrument_id)

    def follow_band_soon(self, listing: Listing) -> None:
        """Have the orders that follow the band reviewed, if there may be any."""
        discovery = listing.discovery
        if not discovery.has_followers or discovery.follow_ns:
            return
        due_ns = later(self.now_ns, GUARD_REVIEW_NS)
        if due_ns > self.now_ns:
            discovery.follow_ns = due_ns
            self.timers.add(due_ns, TimerKind.FOLLOW_BAND, discovery.instrument_id)

    def expect_followers(self, listing: Listing) -> None:
        """Note that an order may now be following the band."""
        if self.rules_version >= RULES_12:
            listing.discovery.has_followers = 1
            self.follow_band_soon(listing)

    def put_contract(self, contract: Contract) -> None:
        """Make an instrument a perpetual."""
        number = contract.terms.instrument_id
        self.listings[number].perpetual = self.perpetuals.contracts[number] = contract
        self.perpetuals.backstops[number] = Backstop(number)

    def in_perpetuals(self, account_id: int, currency: str) -> int:
        """An account's money in its wallet and isolated margins."""
        pools = self.perpetuals.balances.get(account_id, {}).items()
        return sum(
            n for x, n in pools if self.listings[x.wallet_id].instrument.currency == currency
        )

    def total_cash(self, account_id: int, currency: str) -> int:
        """The balance that events report: it includes the money in perpetuals."""
        return self.risk.balance(account_id, currency) + self.in_perpetuals(account_id, currency)

    def put_member(self, member: Member) -> None:
        """Add a member or its new standing."""
        self.members[member.member_id] = member
        self.member_ids[member.name] = member.member_id

    def put_account(self, account: Account) -> None:
        """Add an account or its new standing."""
        self.accounts[account.account_id] = account
        self.account_ids[account.member_id, account.name] = account.account_id
        if account.parent_id:
            self.sub_accounts.setdefault(account.parent_id, set()).add(account.account_id)

    def covered_by(self, account_id: int) -> list[int]:
        """An account, then its sub-accounts by id."""
        return [account_id, *sorted(self.sub_accounts.get(account_id, ()))]

    def main_account(self, account_id: int) -> Account:
        """The parent of a sub-account; any other account itself."""
        return self.accounts[self.accounts[account_id].parent_id or account_id]

    def relatives(self, account_id: int) -> list[int]:
        """The other accounts of a family: a main account with its sub-accounts."""
        family = self.covered_by(self.main_account(account_id).account_id)
        return [other for other in family if other != account_id]

    def is_disabled(self, account_id: int) -> bool:
        """Whether an account or its main account is disabled."""
        standings = self.accounts[account_id].standing, self.main_account(account_id).standing
        return Standing.DISABLED in standings

    def add_order(self, order: Order) -> None:
        """Take in an accepted order; it does not rest yet."""
        self.orders[order.order_id] = order
        account = self.accounts.get(order.account_id)
        order.is_independent = bool(account and account.independent)
        if order.first_order_id:
            self.names.moved.setdefault(order.first_order_id, []).append(order.order_id)

    def rest(self, order: Order) -> None:
        """Put a live order into its book at the back of its queue, and into all indexes.

        An AT_THE_CLOSE order waits beside the book until the closing call.
        """
        listing = self.listings[order.instrument_id]
        if is_dark(order.flags):
            listing.dark.add(order)
        elif is_parked(listing, order):
            listing.book.park(order)
        else:
            listing.book.add(order)
        if order.flags & _ALL_OR_NONE:
            listing.whole(order.side).add((order.price, order.order_id))
        self.keep(order)

    def keep(self, order: Order) -> None:
        """Index a live order that is now in the market, whether or not it stands in a queue."""
        self.open_orders.add(order)
        self.reserve(order)
        if order.time_in_force == _GTD:
            timer = (order.expire_ts_ns, TimerKind.GOOD_TILL_DATE, order.order_id)
            self.timers.discard(*timer)
            self.timers.add(*timer)

    def watch(self, order: Order) -> None:
        """Count an order that begins to live if it is contingent, and index it by what moves it."""
        if not is_contingent(order.ord_type, order.flags, order.terms):
            return
        key = (order.account_id, order.instrument_id)
        self.contingent[key] += 1
        if order.flags & OrderFlag.QUOTE:
            self.quotes.open[*key, order.side] = order
        if order.ord_type == _PEGGED:
            self.listings[order.instrument_id].pegs[order.order_id] = order
        self.watch_reducer(order)

    def watch_reducer(self, order: Order) -> None:
        """Index a reduce-only order, unless it is an exit that still waits for its entry."""
        if order.flags & _REDUCE_ONLY and not order.is_suspended:
            key = (order.account_id, order.instrument_id)
            self.reduce_only.setdefault(key, {})[order.order_id] = order

    def withdraw(self, order: Order) -> None:
        """Take a live order out of its queue or from the waiting stops; it stays indexed as open.

        The caller puts it back, lets it act as an incoming order, or ends it.
        """
        listing = self.listings[order.instrument_id]
        if order.is_resting and is_dark(order.flags):
            listing.dark.remove(order)
        elif order.is_resting:
            listing.book.remove(order)
            if order.flags & _ALL_OR_NONE:
                listing.whole(order.side).remove((order.price, order.order_id))
        elif order.is_waiting:
            listing.stops.discard(order)

    def lower(self, order: Order, qty: int) -> None:
        """Make a live order smaller by `qty` (less than its leaves); it keeps its place."""
        listing = self.listings[order.instrument_id]
        if order.is_resting and is_dark(order.flags):
            listing.dark.lower(order, qty)
        elif order.is_resting:
            listing.book.reduce(order, qty)
        order.order_qty -= qty
        order.leaves_qty -= qty
        order.last_ts_ns = self.now_ns
        self.reserve(order)

    def link(self, order: Order, other: Order) -> None:
        """Make two live orders an OCO (R3.3)."""
        order.linked_id, other.linked_id = other.order_id, order.order_id
        self.note_pair(order)
        if (
            order.account_id in self.risk.reduce_only_accounts
        ):  # a pair counts as reduce-only only if both are
            self.moved.add((order.account_id, order.instrument_id))
        self.reserve(order)

    def note_pair(self, order: Order) -> None:
        """Index a linked order if it is the later one of the two."""
        if 0 < order.linked_id < order.order_id:
            self.listings[order.instrument_id].pairs[order.order_id] = order

    def twin_of(self, order: Order) -> Order | None:
        """The other order of an OCO, if it is on the same side: only one of the two executes."""
        other = self.orders[order.linked_id] if order.linked_id else None
        return other if other is not None and other.side == order.side else None

    def leave(self, order: Order, ord_status: int) -> int:
        """End an order's life with a terminal status; returns the quantity that was open."""
        self.withdraw(order)
        if order.linked_id:
            other = self.orders[order.linked_id]
            self.listings[order.instrument_id].pairs.pop(max(order.order_id, other.order_id), None)
            order.linked_id = other.linked_id = 0
            self.reserve(other)
        if is_contingent(order.ord_type, order.flags, order.terms):
            self.unwatch(order)
        order.is_waiting = False
        order.shown_qty = 0
        open_qty = order.leaves_qty
        order.leaves_qty = 0
        order.ord_status = ord_status
        order.last_ts_ns = self.now_ns
        self.reserve(order)
        self.open_orders.discard(order)
        self.brackets.note(order)
        self.queue_id(order.id_key)
        if order.time_in_force == _GTD:
            self.timers.discard(order.expire_ts_ns, TimerKind.GOOD_TILL_DATE, order.order_id)
        return open_qty

    def reserve(self, order: Order) -> None:
        """Reserve what the order has open now, at its price now (R8); nothing if it is done."""
        scale, twin = self.listings[order.instrument_id].scale, self.twin_of(order)
        self.risk.exposures.hold(order, twin, scale)
        if twin is not None:
            self.risk.exposures.hold(twin, order, scale)

    def end_session(self, session_id: int) -> None:
        """Forget an open session and its order rate."""
        del self.sessions[session_id]
        self.risk.session_buckets.pop(session_id, None)

    def is_moved(self, instrument_id: int) -> bool:
        """Whether an instrument has left for another shard."""
        listing = self.listings.get(instrument_id)
        return listing is not None and listing.instrument.status == InstrumentStatus.MOVED

    def position(self, account_id: int, instrument_id: int) -> int:
        """Signed quantity of an account in an instrument."""
        return self.positions.get(account_id, {}).get(instrument_id, 0)

    def is_hedged(self, account_id: int, instrument_id: int) -> bool:
        """Whether an account has a long and a short in an instrument (R18.13)."""
        is_perpetual = instrument_id in self.perpetuals.contracts
        return is_perpetual and bool(self.accounts[account_id].hedge_mode)

    def closed_by(self, account_id: int, instrument_id: int, side: int) -> int:
        """The signed position that a reduce-only order of a side works on."""
        if not self.is_hedged(account_id, instrument_id):
            return self.position(account_id, instrument_id)
        held = position_side_of(side, _REDUCE_ONLY)
        return self.perpetuals.position(account_id, instrument_id, held).side_qty

    def unwatch(self, order: Order) -> None:
        """Undo `watch` for a contingent order."""
        key = (order.account_id, order.instrument_id)
        self.contingent[key] -= 1
        if order.flags & OrderFlag.QUOTE:
            del self.quotes.open[*key, order.side]
        if not self.contingent[key]:
            del self.contingent[key]
        if order.ord_type == _PEGGED:
            del self.listings[order.instrument_id].pegs[order.order_id]
        if order.flags & _REDUCE_ONLY and not order.is_suspended:
            del self.reduce_only[key][order.order_id]
            if not self.reduce_only[key]:
                del self.reduce_only[key]

    def move_position(self, account_id: int, instrument_id: int, qty: int) -> None:
        """Add a signed quantity to a position; a position of zero is not kept."""
        if (account_id, instrument_id) in self.reduce_only:
            self.moved.add((account_id, instrument_id))
        held = self.positions.setdefault(account_id, {})
        now = held.get(instrument_id, 0) + qty
        if now:
            held[instrument_id] = now
            return
        held.pop(instrument_id, None)
        if not held:
            del self.positions[account_id]

    def put_id(self, key: IdKey, known: RememberedOrder) -> None:
        """Remember a client order id."""
        self.remembered_orders[key] = known
        if known.outcome in NAMING:
            self.names.add_scoped(key)

    def order_id_of(self, member_id: int, cl_ord_id: str) -> int:
        """The order of a recent client order id that has no scope; 0 if there is none."""
        known = self.remembered_orders.get((member_id, cl_ord_id, 0))
        return known.order_id if known else 0

    def knows_id(self, member_id: int, cl_ord_id: str, scope: int = 0) -> bool:
        """Whether a member has used a client order id, retired or not."""
        key = (member_id, cl_ord_id, scope)
        return key in self.remembered_orders or self.retired_id(*key) is not None

    def stored_key(self, key: IdKey) -> int:
        """The hash under which an id is stored from now on."""
        return id_key(*key) if self.rules_version >= RULES_10 else former_id_key(*key)

    def stored_keys(self, key: IdKey) -> list[int]:
        """The hashes under which an id may have been retired."""
        is_mixed = self.retired.former_keys_before and id_key(*key) != former_id_key(*key)
        return [id_key(*key), former_id_key(*key)] if is_mixed else [self.stored_key(key)]

    def retired_id(self, member_id: int, cl_ord_id: str, scope: int = 0) -> RetiredId | None:
        """The compact record of a retired id."""
        if self.retired.counts[member_id]:
            for key in self.stored_keys((member_id, cl_ord_id, scope)):
                if record := self.retired.find_key(member_id, key):
                    return record
        return None

    def expect_former_keys(self) -> None:
        """Note that the ids retired so far may have keys of rules version 9."""
        if self.rules_version >= RULES_10 and any(self.retired.counts.values()):
            self.retired.former_keys_before = self.now_ns // NS_PER_S + 1

    def queue_id(self, key: IdKey) -> None:
        """Queue an id for retirement: no open order goes by it any more."""
        if self.rules_version >= RULES_9:
            self.recent.append((self.now_ns, key))

    def is_retired_trade(self, trade_id: int) -> bool:
        """Whether a trade has left the engine and is still young enough for a bust."""
        is_between = self.oldest_trade_id <= trade_id < self.risk.first_recent_trade_id
        return self.rules_version >= RULES_9 and is_between
