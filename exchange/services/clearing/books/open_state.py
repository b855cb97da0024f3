"""Settled balances, and the postings that change them.

For every account and unit: settled + pending = the engine's balance + transfers not yet applied.
On a sharded venue that balance is the sum over all shards, with what is in transit between them.
"""

from __future__ import annotations

import hashlib
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from fractions import Fraction
from itertools import chain
from typing import Any

import sqlalchemy as sa

from exchange.model.enums import AssetClass, InstrumentStatus, PositionSide
from exchange.model.market.fences import CLEARING_PREFIX
from exchange.model.market.instrument import Instrument
from exchange.model.money.perpetual import PaymentCause
from exchange.model.money.risk import FEE_OPERATOR
from exchange.model.money.transfer import LEGS_MAX
from exchange.model.versions.rules_version import RULES_10, RULES_11, RULES_12
from exchange.services.clearing.amounts import ONE, unit_of, unit_size
from exchange.services.clearing.books import chart_of_accounts
from exchange.services.clearing.books.balance_index import (
    BalanceIndex,
    StoredBalances,
    SummedBalances,
)
from exchange.services.clearing.books.general_ledger import TRANSFER, GeneralLedger
from exchange.services.clearing.books.history import ClearingHistory
from exchange.services.clearing.books.market import ClearingMarket
from exchange.services.clearing.books.records import (
    BooksHeader,
    CorporateActionRecord,
    DeclaredReceivables,
    DefaultCase,
    EngineAccrual,
    EngineView,
    FixingSource,
    HouseAccount,
    Incident,
    InterestDay,
    Leg,
    MemberCollateral,
    Obligation,
    OrderFills,
    PendingExercise,
    QueuedCommand,
)
from exchange.services.clearing.books.stored import TrackedTable, json_text, save_all
from exchange.services.clearing.books.tables import JOURNAL, NOTICES
from exchange.services.clearing.rules import Rules

Plan = Callable[[], str]
"""Applies a request that has passed its checks, and returns a summary."""

COMMAND_PREFIX = CLEARING_PREFIX
_APPLIED = "a shard applied this before another shard was restored"
ALREADY_APPLIED = f"{_APPLIED}; discard this repeat"
ALREADY_MOVED = f"{_APPLIED}; reverse that, then retry this command"

_REPEATABLE = {"exercise", "declare_owed", "hold_ex_date", "release_commissions", "set_extras"}

HOLD_PREFIX = "clr-hold-"
"""Starts the request id of a withdrawal hold that this service sets."""

AWAY_TRADE = "away trade"
FLOWS = frozenset({"deposit", "withdrawal", "collateral"})
"""Journal kinds that are not investment results."""

_OTHER_SIDES = {
    **{cause.name.lower().replace("_", " "): chart_of_accounts.VARIATION for cause in PaymentCause},
    "variation": chart_of_accounts.VARIATION,
    AWAY_TRADE: chart_of_accounts.AWAY,
    "cash in lieu": chart_of_accounts.ISSUERS,
    "correction": chart_of_accounts.FEES,
    FEE_OPERATOR: chart_of_accounts.FEES,
}
"""In the general ledger, of the journal kinds whose rows need not sum to zero."""


class ClearingBooks:
    """Clearing's open state: settled balances, obligations, collateral and pending commands.

    It is a function of the log, and only the store's writer thread changes it.

    Attributes:
        pending: the sum of open obligations by account and unit.
        netting: the obligation that takes further trades, by its key.
        accruals: charges not yet posted, by kind, account and currency.
        holds: the engine's withdrawal hold, and the one that an operator last set.
        in_perpetuals: the part of a settled balance that is in wallets and isolated margins.
        perpetual_costs: the signed entry value of each position in a perpetual, by account and id.
        future_costs: the same for dated futures, since their last settlement.
        position_sides: in hedge mode, the signed quantity and cost by account, id and side.
        unread_futures: what older books lack of a future: the accounts whose cost is unknown, and
            for a perpetual the margin modes.
        expiries: when each live contract or bond expires.
        fixings: by how much a contract of each expired option was above its strike, as a ratio.
        equalised: what writers paid per unit, as a ratio, by option and the last trade before that.
        coupons_due: each bond's coupon that waits for a business day: that day, and the amounts.
        order_fills: by trade date, account, instrument and order.
        owed: dividends and coupons that the engine counts before they are paid, by name.
        exercises: those that the engine has yet to answer, by request id.
        engine_rules: the rules version of each shard, from version 10 on.
        defaulted: the next step of each default, and the successor's account.
        ported: the account at a successor that has replaced each account of a customer.
        to_forward: those of the replaced accounts in which something may have arrived.
        revocable: the account of each withdrawal that can still be rejected, by its id.
        price_waits: why a "default", "fail", "expiry" or "action" waits, by its member or id.
        close_outs_due: when to look again at a default that waits for a price or for funds.
        ex_date_holds: from when the engine has been told to hold each instrument, in log time.
        engine_holds: from when it does hold each, from rules version 12 on.
        engine_views: the instruments in which the books are ahead of the engine.
        engine_accruals: by shard, account and currency.
        shard_cash: the balances in each further shard's engine, by shard, account and asset.
        shard_margins: the parts of those that are in perpetuals.
        arriving: the funds in transit, by the shard that will get them.
        queued_cash: the queued legs by their shard, and the state of the queue that they are from.
        shard_interest: the accrued interest on loans that is owed on each further shard.
        interest_days: by account and currency, oldest first.
        sequence: the `QueuedCommand.sequence` of the commands that are queued now.
        event_shard: the shard of the event that those commands carry out.
        incidents: those with pending trades.
        splits: its keys are the instrument and the number of the last trade before each split.
        last_trade_ids: by shard, since these books were loaded.
        booked_before: up to where each shard's events were in the books that these replace.
        unsent_notices: those that the former books had not delivered.
        is_replaying: the events now applied were in the former books.
        cause: the shard and sequence number of the event that is being applied.
        skipped: notices of what could not be applied, until the bookkeeper raises them.
        exercises_read: how many the books have applied since they were loaded.
        causeless: commands of this service that a shard has applied, and whose cause another lost.
        channels: where each member's notices go.
        shards: their numbers by name; empty on an unsharded venue.
    """

    def __init__(
        self,
        db: sa.Connection,
        channels: Mapping[str, Sequence[str]],
        shards: Mapping[str, int] | None = None,
    ) -> None:
        self.history, self.market, self.channels = ClearingHistory(db), ClearingMarket(db), channels
        self.now_ns, self.shards = 0, shards or {}
        self._heads = TrackedTable(db, "head", int, BooksHeader)
        self.head = self._heads.get(0, BooksHeader(knows_shard_cash=True, states_adjustment=False))
        self.head.knows_shard_cash |= not self.shards
        self.general = GeneralLedger(db, self.market, self.head)
        self._index = BalanceIndex()
        self.settled = StoredBalances(db, "settled", self._index)
        self.obligations = TrackedTable(db, "obligation", int, Obligation)
        self.effects = TrackedTable(db, "effect", str, QueuedCommand)
        self.causes = TrackedTable(db, "cause", str, int)
        self.actions = TrackedTable(db, "action", int, CorporateActionRecord)
        self.covers = TrackedTable(db, "cover", tuple[int, str], MemberCollateral)
        self.defaulted = TrackedTable(db, "defaulted", int, tuple[str, int])
        self.default_cases = TrackedTable(db, "default_case", int, DefaultCase)
        self.ported = TrackedTable(db, "ported", int, int)
        self.to_forward = TrackedTable(db, "to_forward", int, int)
        self.revocable = TrackedTable(db, "revocable", str, int)
        self.accruals = TrackedTable(db, "accrual", tuple[str, int, str], int)
        self.volumes = TrackedTable(db, "volume", tuple[int, str], int)
        self.tiers = TrackedTable(db, "tier", int, int)
        self.flows = TrackedTable(db, "flow", tuple[int, str, bool], int)
        self.reporting_currencies = TrackedTable(db, "reporting_currency", int, str)
        self.holds = TrackedTable(db, "hold", tuple[int, str], tuple[int, int])
        self._open_perpetual_tables(db)
        self.expiries = TrackedTable(db, "expiry", int, int)
        self.final_prices = TrackedTable(db, "final_price", int, int)
        self.fixings = TrackedTable(db, "fixing", int, tuple[int, int])
        self.fixing_sources = TrackedTable(db, "fixing_source", int, FixingSource)
        self.equalised = TrackedTable(db, "equalised", tuple[int, int], tuple[int, int])
        self.coupons_due = TrackedTable(
            db, "coupon_due", int, tuple[str, dict[int, tuple[int, int]]]
        )
        self.order_fills = TrackedTable(db, "order_fills", tuple[str, int, int, int], OrderFills)
        self.abandoned = TrackedTable(db, "abandoned", tuple[int, int], int)
        self.owed = TrackedTable(db, "owed", str, DeclaredReceivables)
        self.exercises = TrackedTable(db, "exercise", str, PendingExercise)
        self.engine_rules = TrackedTable(db, "engine_rules", int, int)
        self.price_waits = TrackedTable(db, "price_wait", tuple[str, int], str)
        self.close_outs_due = TrackedTable(db, "close_out_due", int, int)
        self.ex_date_holds = TrackedTable(db, "ex_date_hold", int, int)
        self.engine_holds = TrackedTable(db, "engine_hold", int, int)
        self.engine_views = TrackedTable(db, "engine_view", int, EngineView)
        self.engine_accruals = TrackedTable(
            db, "engine_accrual", tuple[int, int, str], EngineAccrual
        )
        self.interest_days = TrackedTable(db, "interest_days", tuple[int, str], list[InterestDay])
        self.sequence: tuple[int, ...] = ()
        self.event_shard = 0
        self.incidents = TrackedTable(db, "incident", str, Incident)
        self.splits = TrackedTable(db, "split", tuple[int, int], int)
        self.last_trade_ids: dict[int, int] = {}
        self.booked_before = TrackedTable(db, "booked_before", int, int)
        self.unsent_notices = TrackedTable(db, "unsent_notice", str, int)
        self.is_replaying, self.cause = False, (0, 0)
        self.skipped: list[str] = []
        self.exercises_read = 0
        self.causeless = TrackedTable(db, "causeless", str, QueuedCommand)
        self.pending = SummedBalances(self._index)
        self.netting = {o.key: o for o in self.obligations.values() if not o.is_external}
        self._sum_obligations()
        self._load_shards(db)
        self._load_futures(db)

    def _open_perpetual_tables(self, db: sa.Connection) -> None:
        self.in_perpetuals = StoredBalances(db, "in_perpetuals", self._index)
        self.perpetual_costs = TrackedTable(db, "perpetual_cost", tuple[int, int], int)
        self.position_sides = TrackedTable(
            db, "position_side", tuple[int, int, int], tuple[int, int]
        )

    def _load_futures(self, db: sa.Connection) -> None:
        self.future_costs = TrackedTable(db, "future_cost", tuple[int, int], int)
        self.unread_futures = TrackedTable(db, "unread_future", int, list[int])
        for key, one in () if self.head.follows_futures else self.market.instruments.items():
            if one.asset_class == AssetClass.FUTURE and one.status != InstrumentStatus.RETIRED:
                self.unread_futures.put(key, list(self.holders(one)))
        self.head.follows_futures = True

    def _load_shards(self, db: sa.Connection) -> None:
        self._shard_holds = {
            shard: TrackedTable(db, f"hold@{shard}", tuple[int, str], tuple[int, int])
            for shard in self.shards.values()
            if shard
        }
        self.in_transit = TrackedTable(db, "in_transit", tuple[int, str], int)
        self.shard_cash = TrackedTable(db, "shard_cash", tuple[int, int, str], int)
        self.shard_margins = TrackedTable(db, "shard_margin", tuple[int, int, str], int)
        self.arriving = TrackedTable(db, "arriving", tuple[int, int, str], int)
        self.queued_cash: tuple[tuple[int, int], Counter[tuple[int, int, str]]] = (0, 0), Counter()
        self.shard_interest = TrackedTable(db, "shard_interest", tuple[int, int, str], int)

    def _sum_obligations(self) -> None:
        for obligation in self.obligations.values():
            instrument = self.market.instruments[obligation.instrument]
            for account, (qty, amount) in obligation.parts.items():
                self.pending[account, unit_of(instrument)] += qty * unit_size(instrument)
                self.pending[account, instrument.currency] += amount

    @property
    def rules(self) -> Rules:
        return self.head.rules

    def has_risk_model(self, instrument: Instrument) -> bool:
        """Whether the instrument's shard runs rules version 10 or later."""
        return self.shard_of(instrument.instrument_id) in self.engine_rules

    def has_rules_11(self, instrument: Instrument) -> bool:
        """Whether the instrument's shard runs rules version 11 or later."""
        return self.engine_rules.get(self.shard_of(instrument.instrument_id), 0) >= RULES_11

    def has_fences(self, instrument: Instrument) -> bool:
        """Whether the instrument's shard runs rules version 12 or later."""
        return self.has_rules_12(self.shard_of(instrument.instrument_id))

    def has_rules_12(self, shard: int = 0) -> bool:
        """Whether a shard, by default the home shard, runs rules version 12 or later."""
        return self.engine_rules.get(shard, 0) >= RULES_12

    @property
    def settles_by_shard(self) -> bool:
        """Whether an event counts only on the money that its own shard has (rules version 12)."""
        return bool(self.shards) and self.head.is_by_shard

    def shard_of(self, key: int) -> int:
        return self.market.traded_on.get(key, 0)

    def paid_on(self, shard: int) -> dict[str, Any]:
        """The arguments of a transfer whose debits a shard has already set aside or margined."""
        return {"shard": shard, "is_local": True} if self.settles_by_shard else {"shard": shard}

    def note_rules(self, shard: int, version: int) -> None:
        """Follow the rules version of a shard."""
        if version >= RULES_10:
            self.engine_rules.put(shard, version)

    def save(self) -> None:
        """Write all changes in the current transaction."""
        self._heads.put(0, self.head)
        self.history.flush()
        self.general.save(self.history.db)
        parts = chain(vars(self).values(), vars(self.market).values(), self._shard_holds.values())
        save_all(self.history.db, parts)

    def holds_on(self, shard: int) -> TrackedTable[tuple[int, str], tuple[int, int]]:
        return self._shard_holds[shard] if shard else self.holds

    def total(self, account: int, unit: str) -> int:
        """A trade-date balance."""
        return self.settled.get((account, unit), 0) + self.pending.get((account, unit), 0)

    def free_total(self, account: int, unit: str) -> int:
        """A trade-date balance without the margin of perpetuals, which secures nothing else."""
        return self.total(account, unit) - self.in_perpetuals.get((account, unit), 0)

    def free_settled(self, account: int, unit: str) -> int:
        """A settled balance without the margin of perpetuals."""
        return self.settled.get((account, unit), 0) - self.in_perpetuals.get((account, unit), 0)

    def count_perpetual(self, account: int, key: int, cost: int, margin: int) -> None:
        """If an instrument is a perpetual, add to a position's cost and to the account's margin."""
        if key in self.market.perpetuals:
            self.perpetual_costs.add((account, key), cost)
            balance = account, self.market.instruments[key].currency
            self.add_margin(account, key, margin)
            for own, pool in self.general.warned.get(balance, {}).items():
                # An isolated side of a hedge is warned again instead (R18.11).
                is_own = own == key and not self.sides_of(account, key)
                if is_own or not (own or {key, -key} & pool.isolated.keys()):
                    pool.money += margin
                    self.general.warned.changed.add(balance)

    def sides_of(self, account: int, key: int) -> dict[int, tuple[int, int]]:
        """The quantity and cost of the open sides of a hedge, by `PositionSide`."""
        found = (
            (side.value, self.position_sides.get((account, key, side))) for side in PositionSide
        )
        return {side: held for side, held in found if held}

    def put_side(self, account: int, key: int, side: int, held: tuple[int, int]) -> None:
        """Keep the quantity and cost of one side of a hedge, unless it is closed."""
        if held[0]:
            self.position_sides.put((account, key, side), held)
        else:
            self.position_sides.drop((account, key, side))

    def add_margin(self, account: int, key: int, amount: int) -> None:
        """Add to the money that an account has in the pools of a perpetual's shard."""
        currency = self.market.instruments[key].currency
        self.in_perpetuals.add((account, currency), amount)
        if shard := self.shard_of(key):
            self.shard_margins.add((shard, account, currency), amount)

    def totals(self, accounts: Sequence[int] | None = None) -> dict[tuple[int, str], int]:
        """The trade-date balances of members' accounts where anything is settled or pending."""
        settled, pending, margins = self.settled, self.pending, self.in_perpetuals
        if accounts:
            keys = {(one, unit) for one in accounts for unit in self._index.units_of(one)}
        else:
            keys = {x for x in chain(settled, pending, margins) if x[0] in self.market.accounts}
        used = (key for key in keys if key in settled or pending.get(key) or key in margins)
        return {key: self.total(*key) for key in sorted(used)}

    def holders(self, instrument: Instrument) -> dict[int, int]:
        """Trade-date positions by account."""
        unit, size = unit_of(instrument), unit_size(instrument)
        accounts = (key for key in self._index.accounts_in(unit) if key in self.market.accounts)
        held = {key: self.total(key, unit) // size for key in sorted(accounts)}
        return {account: qty for account, qty in held.items() if qty}

    def decimals_of(self, currency: str) -> int:
        """To how many decimals payments are rounded."""
        return self.rules.decimals_of(currency, knows_all=0 in self.engine_rules)

    def minor_unit(self, currency: str) -> int:
        """The smallest payment."""
        return ONE // int(10 ** self.decimals_of(currency))

    def rounded(self, currency: str, amount: Fraction | int) -> int:
        """Round to the minor unit, half to even."""
        step = self.minor_unit(currency)
        return round(Fraction(amount, step)) * step

    def record(
        self,
        kind: str,
        detail: str,
        leg: Leg,
        value: int | None = None,
        lots: str = "",
        *,
        is_internal: bool = False,
    ) -> None:
        """Change a settled balance, write its journal row, and book it in the general ledger.

        With `is_internal` other accounts have the other side, so custody does not change.
        """
        account, unit, amount, _ = leg
        self.general.follow(
            TRANSFER if is_internal else kind,
            leg,
            _OTHER_SIDES.get(kind, chart_of_accounts.UNASSIGNED),
        )
        self.settled.add((account, unit), amount)
        if kind in FLOWS and account > 0:
            currency, rate = self.market.rate(unit)
            flow = round(amount * rate) or value or 0
            self.flows.add((account, currency, amount > 0), abs(flow))
        head = self.head
        head.last_entry += 1
        place = head.last_entry, head.last_trade, head.date, int(account)
        cost = (None, "") if value is None else (str(value), self.market.rate(unit)[0])
        self.history.add(
            JOURNAL, *place, kind, unit, detail.replace("\0", " "), str(amount), *cost, lots
        )

    def post(
        self,
        kind: str,
        detail: str,
        legs: Iterable[Leg],
        against: HouseAccount = HouseAccount.ISSUERS,
        *,
        at_cost: bool = True,
    ) -> None:
        """`book` legs here, and queue them for the engine."""
        self.transfer(f"{kind} {detail}", self.book(kind, detail, legs, against, at_cost=at_cost))

    def book(
        self,
        kind: str,
        detail: str,
        legs: Iterable[Leg],
        against: HouseAccount = HouseAccount.ISSUERS,
        *,
        at_cost: bool = True,
    ) -> list[Leg]:
        """Book legs and return the members'. A house account takes what does not sum to zero.

        Without `at_cost` the tax lots ignore them.
        """
        legs = [leg for leg in legs if leg.amount]
        rest: Counter[str] = Counter()
        for leg in legs:
            rest[leg.unit] -= leg.amount
            self.record(kind, detail, leg, self.market.cost(*leg[1:]) if at_cost else None)
        for unit, amount in rest.items():
            if amount:
                self.record(kind, detail, Leg(against, unit, amount))
        return [leg for leg in legs if leg.account > 0]

    def pay(
        self,
        kind: str,
        detail: str,
        currency: str,
        exact: Mapping[int, Fraction | int],
        payer: HouseAccount = HouseAccount.ISSUERS,
        *,
        withheld: Mapping[int, int] | None = None,
        **arguments: Any,
    ) -> None:
        """Pay accounts rounded amounts. The payer bears the exact sum, ROUNDING the residue."""
        legs = [Leg(key, currency, self.rounded(currency, exact[key])) for key in sorted(exact)]
        residue = round(sum(exact.values())) - sum(leg.amount for leg in legs)
        legs = self.book(
            kind, detail, [*legs, Leg(HouseAccount.ROUNDING, currency, residue)], payer
        )
        if withheld:
            taxes = [Leg(key, currency, -tax) for key, tax in sorted(withheld.items())]
            self.book("withholding tax", detail, taxes, HouseAccount.TAX)
            net = (leg._replace(amount=leg.amount - withheld.get(leg.account, 0)) for leg in legs)
            legs = [leg for leg in net if leg.amount]
        self.transfer(f"{kind} {detail}", legs, **arguments)

    def transfer(self, reason: str, legs: list[Leg], **arguments: Any) -> None:
        """Queue legs for the engine that the books already show."""
        step = LEGS_MAX // 2  # each may need a balancing leg
        for group in _by_security(legs) if self.shards else [legs]:
            for start in range(0, len(group), step):
                self.queue_transfer(reason, group[start : start + step], arguments)

    def queue_transfer(
        self, reason: str, legs: list[Leg], arguments: dict[str, Any], later: Sequence[Leg] = ()
    ) -> QueuedCommand:
        """As `transfer`, for legs that fit one command. `later` become its `later_legs`."""
        paid = [
            key
            for key, earlier in self.causeless.items()
            if earlier.reason == reason and _moves(earlier.legs) == _moves(legs)
        ][:1]
        if self.sequence and self.settles_by_shard:
            arguments = self.paid_on(self.event_shard) | arguments
        key, effect = self._queue("transfer", reason, arguments)
        effect.legs, effect.later_legs = legs, list(later)
        if not paid:
            return effect
        if paid[0] in self.causeless:
            self.causeless.drop(paid[0])
        self.rebook(key, effect)
        return effect

    def rebook(self, key: str, effect: QueuedCommand) -> None:
        """Count a queued transfer as paid. Its payment is booked as deposits and withdrawals."""
        legs, reason, arguments = effect.legs, effect.reason, effect.arguments
        has_changed_lots = any(self.market.cost(*leg[1:]) is not None for leg in legs)
        if has_changed_lots or effect.later_legs:
            self.effects.put(key, effect).error = ALREADY_MOVED
            return
        self.effects.drop(key)
        for leg in legs:
            kind = "withdrawal" if leg.amount > 0 else "deposit"
            back = leg._replace(amount=-leg.amount)
            is_internal = not sum(one.amount for one in legs if one.unit == leg.unit)
            self.record(kind, f"rebooked as {reason}", back, is_internal=is_internal)
        if name := arguments.get("settles"):
            rows = [(leg.account, 0) for leg in legs]
            terms = {"name": name, "shard": arguments["shard"], "currency": legs[0].unit}
            self.command("declare_owed", f"{name} was paid before", rows=rows, **terms)

    def command(self, action: str, reason: str, **arguments: Any) -> QueuedCommand:
        """Queue an engine command. Its id follows from its cause, so a replay recognises it."""
        return self._queue(action, reason, arguments)[1]

    def was_applied(self, action: str, reason: str) -> bool:
        """Whether a shard applied such a command before another lost its cause."""
        return self._next_id(action, reason)[1] in self.causeless

    def queued_as(self, sent: str) -> str:
        """The key in `effects` of a command in the log; `sent` if it has none.

        Former books that read its cause late, after a shard's outage, dated its id later.
        """
        if self.shards and sent not in self.effects:
            for key, effect in sorted(self.effects.items(), key=lambda item: item[1].number):
                cause, today = self._next_id(effect.action, effect.reason)
                if today == sent:
                    self.causes.add(cause, 1)
                    return key
        return sent

    def _next_id(self, action: str, reason: str) -> tuple[str, str]:
        cause = f"{self.head.date} {action} {reason}"
        digest = hashlib.sha256(f"{cause} {self.causes.get(cause, 0) + 1}".encode()).hexdigest()
        return cause, f"{COMMAND_PREFIX}{digest[:24]}"

    def _queue(
        self, action: str, reason: str, arguments: dict[str, Any]
    ) -> tuple[str, QueuedCommand]:
        cause, key = self._next_id(action, reason)
        self.causes.add(cause, 1)
        self.head.last_effect += 1
        effect = QueuedCommand(
            self.head.last_effect, action, reason, arguments, sequence=self.sequence
        )
        if earlier := self.causeless.get(key):
            effect.attempt = earlier.attempt + 1  # the engine has seen the request id
            if action not in _REPEATABLE:
                effect.error = ALREADY_MOVED if action == "transfer" else ALREADY_APPLIED
            self.causeless.drop(key)
        return key, self.effects.put(key, effect)

    def notify(self, member: int, kind: str, data: Mapping[str, object]) -> None:
        """Queue a notice on each of a member's channels.

        A body can recur, as when a correction is taken back, so the id also covers its cause.
        """
        for channel in self.channels.get(self.market.members[member], ()):
            body = json_text({"type": kind, "data": data})
            event_id = body_id = _digest(body)
            if kind != "trade.confirmed":
                event_id = _digest(f"{self.cause} {self.now_ns} {body}")
            keys = [f"{channel} {one}" for one in (event_id, body_id)]  # 0.2.0 queued the second
            if not self.is_replaying or any(key in self.unsent_notices for key in keys):
                self.unsent_notices.drop(*keys)
                self.history.add(NOTICES, channel, event_id, body)


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:32]


def _moves(legs: list[Leg]) -> list[tuple[int, str, int]]:
    return sorted(leg[:3] for leg in legs)


def _by_security(legs: list[Leg]) -> Iterable[list[Leg]]:
    """Securities may be on different shards. Cash goes with the first."""
    first = next((leg.unit for leg in legs if leg.unit.startswith("#")), "")
    groups = defaultdict(list)
    for leg in legs:
        groups[leg.unit if leg.unit.startswith("#") else first].append(leg)
    return groups.values()
