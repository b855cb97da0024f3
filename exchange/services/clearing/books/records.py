"""The records of the books. They are stored by field name, so a new field needs a default."""

from __future__ import annotations

from enum import IntEnum
from typing import Any, NamedTuple

import msgspec

from exchange.model.market.instrument import Instrument
from exchange.model.money.margin import MarkChanged
from exchange.model.money.valuation import ValuationChanged
from exchange.services.clearing.rules import Interest, Rules


class HouseAccount(IntEnum):
    """The clearing house's own accounts. To the engine they are the outside world."""

    ISSUERS = -1
    ROUNDING = -2
    PENALTIES = -3
    TREASURY = -4
    MARGIN = -5
    DEFAULT_FUND = -6
    CAPITAL = -7
    DEPOSITORY = -8
    TAX = -9


class BooksHeader(msgspec.Struct):
    """The header of clearing's books: business date, rules and counters.

    `last_trade` is a `TradeRow.number`.

    In a sandbox, the time of the books is `ahead_ns` later than that of the log.
    `knows_shard_cash` is false in books of a release that did not follow each shard's cash, until
    that is read from the engines. `is_by_shard` is true once the log shows that it had been.
    Unless the rules' `option_adjustment` was stated, it follows the edition. In books of a
    release that did not note this, `states_adjustment` is None until it is read from the log.
    `holds_for_loans` is the edition's `loans_hold_unsettled`, unless `hold_unsettled` is stated.
    `follows_futures` is false in books of a release that did not keep `future_costs`.
    `fenced_members` are those that the home shard's fence of a default names.
    `fence_delays` has, by shard, the time from an expiry to its fence, as that engine knows it.
    """

    date: str = ""
    rules: Rules = Rules()
    last_trade: int = 0
    last_obligation: int = 0
    last_entry: int = 0
    last_effect: int = 0
    last_trade_id: int = 0
    ahead_ns: int = 0
    last_incident: int = 0
    knows_shard_cash: bool = False
    is_by_shard: bool = False
    has_occ_edition: bool = False
    states_adjustment: bool | None = None
    holds_for_loans: bool = False
    states_hold: bool = False
    follows_futures: bool = False
    fenced_members: list[int] = []
    fence_delays: dict[int, int] = {}


class StatedPrice(msgspec.Struct, frozen=True):
    """A mark that no trade gave, such as a new reference price. Later trades replace it."""

    price: int
    after_trade: int


class OpeningTrades(msgspec.Struct):
    """The trades behind the mark with which the books were opened from a snapshot.

    Attributes:
        stated: that mark. These trades count only for it, not for a price that is stated later.
        prices: the ids and prices of those that still stand, the newest first.
        reference_price: what applies if none does.
    """

    stated: StatedPrice
    prices: list[tuple[int, int]]
    reference_price: int


class FixingSource(msgspec.Struct):
    """Where an expired option's price came from, in the terms that held at its expiry.

    Attributes:
        price: the underlying's at expiry; 0 = none.
        last_trade: the number of the books' last trade before expiry.
        stated: what applies if no trade stands; None if the price does not depend on trades.
        was_closed: the underlying was closed at expiry, so `price` is its closing price.
        auction: the price of a closing auction since, which takes precedence.
        valuation, anchor: what `price` is held to and checked against; None if it is not.
        guard_path: the guard prices up to expiry, which show whether they lagged the trades.
        is_provisional: an earlier corporate action had not been applied at expiry.
        equalised: what writers have paid per contract since, as a ratio; negative for a put.
        unpaid: the size of the part of that which only exercised contracts get, at settlement.
        contracts: how many contracts splits have made of one since.
        extras: the same for each further share that it delivers, with a strike of 0 and the base
            units as its multiplier.
        takes_auctions: false once the shares that it delivers have changed.
    """

    underlying: int
    strike: int
    multiplier: int
    price: int
    last_trade: int
    stated: StatedPrice | None
    was_closed: bool
    auction: int = 0
    valuation: ValuationChanged | None = None
    anchor: StatedPrice | None = None
    guard_path: tuple[StatedPrice, ...] = ()
    is_provisional: bool = False
    equalised: tuple[int, int] = (0, 1)
    unpaid: tuple[int, int] = (0, 1)
    contracts: int = 1
    extras: list[FixingSource] = []
    takes_auctions: bool = True


class Obligation(msgspec.Struct, omit_defaults=True, gc=False):
    """A member's net position towards the clearing house. Positive values are received.

    Attributes:
        parts: the open quantity and amount of each account.
        references: of the depository's confirmations so far: a hash of the content, then a space
            and the message id if it had one. Release 0.2.0 stored the AcctSvcrTxId instead.
        trade_date: the day of its first trade; "" if release 0.2.0 created it.
    """

    id: int
    member: int
    instrument: int
    date: str
    status: str = "provisional"
    parts: dict[int, tuple[int, int]] = {}
    settled_qty: int = 0
    settled_amount: int = 0
    age: int = 0
    reason: str = ""
    is_external: bool = False
    references: tuple[str, ...] = ()
    trade_date: str = ""

    @property
    def is_rejected(self) -> bool:
        """Whether the depository's latest advice says that it will not settle the instruction."""
        return self.is_external and not {"rejected", "canceled"}.isdisjoint(self.reason.split())

    @property
    def shown_status(self) -> str:
        """The status in the API."""
        return "rejected" if self.status == "instructed" and self.is_rejected else self.status

    @property
    def key(self) -> tuple[int, int, str]:
        """What it is netted by."""
        return self.member, self.instrument, self.date

    @property
    def qty(self) -> int:
        """The open quantity."""
        return sum(qty for qty, _ in self.parts.values())

    @property
    def amount(self) -> int:
        """The open amount."""
        return sum(amount for _, amount in self.parts.values())


class Leg(NamedTuple):
    """One account's movement of cash or securities in a clearing transfer.

    `price` is what a security costs its receiver, in price units.
    """

    account: int
    unit: str
    amount: int
    price: int = 0


class QueuedCommand(msgspec.Struct):
    """A command that clearing has queued and that the engine has yet to apply.

    `action` names a method of `EngineCommandSender`.

    `later_legs` are booked, but go in a second transfer that depends on the result of this one.
    They are in the shares of before `split_since`.

    It waits for earlier commands with one of the instruments in its `sequence`. `was_fenced` says
    that its `error` came from a fence.
    """

    number: int
    action: str
    reason: str
    arguments: dict[str, Any] = {}
    legs: list[Leg] = []
    attempt: int = 0
    error: str = ""
    later_legs: list[Leg] = []
    split_since: tuple[int, int] = (1, 1)
    sequence: tuple[int, ...] = ()
    was_fenced: bool = False


class EngineView(msgspec.Struct):
    """The engine's older view of an instrument, while clearing is a corporate action ahead.

    The action is on `share`.
    """

    share: int
    instrument: Instrument
    valuation: ValuationChanged | None
    supplied: MarkChanged | None


class EngineAccrual(msgspec.Struct):
    """The commissions that a shard counts as owed, and the part that no collection has covered."""

    total: int = 0
    uncollected: int = 0


class InterestDay(msgspec.Struct):
    """A day's interest on a balance, which the late payment of one of its `causes` would change.

    `shard` is where a charge is owed. At the end of a month, `posted` is that month's exact total.
    """

    date: str
    terms: Interest
    balance: int
    shard: int
    causes: list[str]
    posted: int | None


class CorporateActionRecord(msgspec.Struct):
    """A corporate action in clearing's books, such as a dividend, split or merger.

    Attributes:
        amount: cash per displayed share.
        acquirer: the instrument that holders receive.
        entitled: the quantity on which each account is still to be paid.
        claims: the part of it that was unsettled on the record date.
        distributed: the holdings on which a spin-off or rights have been delivered.
        split_since: by what splits since the ex-date have multiplied the shares.
        ex_ns: the log time at which it went ex; 0 before rules version 12.
        deferred: what the holders of calls get from covered writers (negative) on the pay date.
    """

    id: int
    kind: str
    instrument: int
    symbol: str
    announcement_date: str
    ex_date: str
    record_date: str
    pay_date: str
    amount: int = 0
    ratio: tuple[int, int] = (0, 1)
    new_symbol: str = ""
    acquirer: int = 0
    status: str = "announced"
    last_cum_trade: int = 0
    entitled: dict[int, int] = {}
    claims: dict[int, int] = {}
    withholding_percent: str = ""
    cost_percent: str = ""
    distributed: dict[int, int] = {}
    split_since: tuple[int, int] = (1, 1)
    ex_ns: int = 0
    deferred: dict[int, int] = {}


class OrderFills(msgspec.Struct):
    """Today's trades of an order whose commission has one minimum."""

    value: int = 0
    commission: int = 0
    trade_ids: list[int] = []


class DeclaredReceivables(msgspec.Struct):
    """The receivables by account that clearing has declared to one shard's engine."""

    shard: int
    currency: str
    amounts: dict[int, int] = {}


class PendingExercise(msgspec.Struct):
    """A request to exercise an option that awaits the engine's answer.

    `effect` is the number of its queued command.
    """

    effect: int
    option: int
    fingerprint: str = ""
    summary: str = ""


class MemberCollateral(msgspec.Struct):
    """A member's collateral at the clearing house in one currency, and its open margin call."""

    margin: int = 0
    default_fund: int = 0
    call: int = 0
    deadline_ns: int = 0
    is_overdue: bool = False


class WarnedPool(msgspec.Struct):
    """The money and positions of a margin pool of perpetuals at its last margin warning.

    `isolated` has the quantity and cost at the warning, by instrument: of its own position, or for
    a wallet of the account's isolated positions. The short of a hedge has the negated id.
    """

    money: int
    isolated: dict[int, tuple[int, int]]


class WaterfallClaim(msgspec.Struct):
    """What a layer of the default waterfall has paid and not got back, by member.

    Member 0 is the house.

    `account` is that of an insurance fund, and 0 for the other layers.
    """

    layer: str
    currency: str
    amounts: dict[int, int]
    account: int = 0


class DefaultCase(msgspec.Struct):
    """The record of a clearing member's default: prices, accounts, successor and progress.

    Attributes:
        prices, rates: as stated on `date`, by instrument and by BASE/QUOTE.
        accounts: its own when it was declared. They stay so, even if it attaches an investor.
        with_investor: the accounts that had one then, independent or not.
        opened: the new account of each customer that has yet to move.
        unvalued: the new accounts of each customer whose deficit is still to be found.
        claims: what the defaulter owes. The last is repaid first.
        is_recovery: the next run of the waterfall only uses money that has come in since.
        is_settled: it owes nothing, so its money is its own again.
        awaits_refunds: others are charged once its withdrawals have been taken back.
        is_released: staff have released its kill switch.
        is_fenced: it was declared under rules version 12, so the books act ahead of the engine.
        fixed: the prices at the close-out, by instrument, until the default has run.
        booked_ahead: the P&L of futures that the engine has yet to pay, by account and instrument.
        successor_margins: the cash that the successor was checked to add, by perpetual.
        margins_ahead: the cash that the engine has yet to move into pools, by account and
            perpetual. It has every account whose pools are paused.
    """

    date: str = ""
    prices: dict[int, int] = {}
    rates: dict[str, int] = {}
    accounts: list[int] = []
    opened: dict[int, int] = {}
    unvalued: list[list[int]] = []
    claims: list[WaterfallClaim] = []
    is_recovery: bool = False
    is_settled: bool = False
    with_investor: set[int] = set()
    awaits_refunds: bool = False
    is_released: bool = False
    is_fenced: bool = False
    fixed: dict[int, int] = {}
    booked_ahead: dict[int, dict[int, int]] = {}
    successor_margins: dict[int, int] = {}
    margins_ahead: dict[int, dict[int, int]] = {}


class PendingBust(msgspec.Struct, frozen=True):
    """A trade that is approved for a bust but not busted yet.

    `orders` are those that bear a commission per order, else 0.
    """

    price: int
    qty: int
    orders: tuple[int, int]
    is_late: bool


class Incident(msgspec.Struct):
    """A set of erroneous trades that are busted under one approval.

    Each is in one of the dictionaries, by its id.

    Attributes:
        pending: in the order in which they are sent.
        busted: whether that was after the trade's trading day.
    """

    id: str
    number: int
    date: str
    reason: str
    summary: str
    preview_id: str
    pending: dict[int, PendingBust] = {}
    busted: dict[int, bool] = {}
    refusals: dict[int, str] = {}


class TradeRow(NamedTuple):
    """A cleared trade. `worth` is its value in `currency`; "" is the instrument's at that time.

    `number` is its place in the books. It differs from `id` only on a sharded venue, whose trade
    ids are not in the order of time. Rows from before store version 3 have None as their currency
    and as the types and flags of their orders.
    """

    id: int
    ts_ns: int
    date: str
    settlement_date: str
    is_deferred: int
    status: str
    instrument: int
    buyer: int
    seller: int
    price: int
    qty: int
    value: int
    accrued: int
    buy_fee: int
    sell_fee: int
    buy_commission: int
    sell_commission: int
    worth: int
    number: int
    currency: str | None
    buy_type: int | None
    sell_type: int | None
    buy_flags: int | None
    sell_flags: int | None


class AccountJournalRow(NamedTuple):
    """A row of an account's journal in clearing: a change of one balance, with its cause.

    With an amount of 0 it only instructs the tax lots.

    `value` is the signed cost of the amount in `currency`; None leaves the lots alone.

    `lots` is "out N" or "in N SOURCES" for a move between accounts whose first row is N, "acquired
    DATE", "becomes COIN SIZE" for a position in a new pair, or "side N" for a `PositionSide`.
    Before store version 3, it and `currency` are None.
    """

    id: int
    after_trade: int
    date: str
    account: int
    kind: str
    unit: str
    detail: str
    amount: int
    value: int | None
    currency: str | None
    lots: str | None


class TermsChange(NamedTuple):
    """An instrument's former terms, with the date and the books' counters when they changed."""

    instrument: int
    date: str
    last_trade: int
    last_entry: int
    last_obligation: int


class DailyValuation(NamedTuple):
    """An account's value at the end of a day, and that day's deposits and withdrawals."""

    account: int
    date: str
    currency: str
    value: int
    inflow: int
    outflow: int
