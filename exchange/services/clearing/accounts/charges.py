"""Broker commissions, volume tiers and rebates."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from fractions import Fraction
from functools import partial
from itertools import chain
from math import ceil

from exchange.model.money.commissions import ACCRUED
from exchange.model.money.risk import AccountType
from exchange.model.money.transfer import LEGS_MAX, ObligationChanged
from exchange.services.clearing.accounts.restatement import replace_trade
from exchange.services.clearing.accounts.valuation import valuations
from exchange.services.clearing.amounts import BP, ONE, unit_of
from exchange.services.clearing.books import shard_cash
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import (
    EngineAccrual,
    HouseAccount,
    Leg,
    OrderFills,
    TradeRow,
)
from exchange.services.clearing.calendars import add_days
from exchange.services.clearing.rules import Commission

VOLUME_DAYS = 30
FILLS_DAYS = 7
"""How long the fills of an order are kept together, for a bust or correction of one."""

Deficits = dict[tuple[int, str], Fraction]
"""By account, and by the currency in which it is valued."""

_BUY, _SELL = "buy_commission", "sell_commission"


def with_commissions(
    books: ClearingBooks, trade: TradeRow, orders: tuple[int, int], former: TradeRow | None = None
) -> TradeRow:
    """A new or corrected trade with what its client accounts owe their brokers.

    With a minimum per order, a trade bears what the order's commission of that day grows by.
    """
    owed = {}
    for field, account, order in _sides(trade, orders):
        terms = _terms(books, account)
        if terms is None:
            owed[field] = 0
        elif terms.per == "trade":
            owed[field] = _commission(books, trade, terms, abs(trade.value))
        elif former and former.date < _oldest_fills(books):  # the order has paid its minimum
            more = (abs(trade.value) - abs(former.value)) * Fraction(terms.bp) * BP
            currency = books.market.instruments[trade.instrument].currency
            owed[field] = max(getattr(former, field) + books.rounded(currency, more), 0)
        else:
            key = trade.date, account, trade.instrument, order
            fills = books.order_fills.put(key, books.order_fills.get(key) or OrderFills())
            fills.value += abs(trade.value)
            fills.trade_ids.append(trade.id)
            owed[field] = _commission(books, trade, terms, fills.value) - fills.commission
            fills.commission += owed[field]
    return trade._replace(buy_commission=owed[_BUY], sell_commission=owed[_SELL])


def orders_of(books: ClearingBooks, trades: Sequence[TradeRow]) -> dict[int, tuple[int, int]]:
    """The buy and the sell order of each trade, where they bear a commission per order; else 0."""
    wanted = {trade.id for trade in trades}
    orders = defaultdict(list)
    for (_, account, _, order), fills in books.order_fills.items():
        for trade_id in wanted.intersection(fills.trade_ids):
            orders[trade_id, account].append(order)
    return {  # an account that traded with itself has two
        x.id: (min(orders[x.id, x.buyer], default=0), max(orders[x.id, x.seller], default=0))
        for x in trades
    }


def withdraw_fill(books: ClearingBooks, trade: TradeRow, orders: tuple[int, int]) -> None:
    """Take a trade that is busted or corrected out of its orders' commissions."""
    for field, account, order in _sides(trade, orders):
        fills = books.order_fills.get(key := (trade.date, account, trade.instrument, order))
        if fills and trade.id in fills.trade_ids:
            books.order_fills.put(key, fills).trade_ids.remove(trade.id)
            fills.value -= abs(trade.value)
            fills.commission -= getattr(trade, field)


def recharge(books: ClearingBooks, busted: TradeRow, orders: tuple[int, int]) -> Iterator[TradeRow]:
    """Move the minimum that a busted trade bore to the order's last one, and yield that."""
    for field, account, order in _sides(busted, orders):
        terms = _terms(books, account)
        fills = books.order_fills.get(key := (busted.date, account, busted.instrument, order))
        last = books.history.trade(fills.trade_ids[-1]) if fills and fills.trade_ids else None
        if not (terms and fills and last):
            continue
        if more := _commission(books, last, terms, fills.value) - fills.commission:
            books.order_fills.put(key, fills).commission += more
            currency = books.market.instruments[last.instrument].currency
            books.accruals.add(("commission", account, currency), -more)
            new = last._replace(status="corrected", **{field: getattr(last, field) + more})
            replace_trade(books, last, new)
            yield new


def forget_fills(books: ClearingBooks) -> None:
    """Drop the orders of the days that are too long ago."""
    oldest = _oldest_fills(books)
    books.order_fills.drop(*(key for key in books.order_fills if key[0] < oldest))


def _oldest_fills(books: ClearingBooks) -> str:
    return add_days(books.head.date, -FILLS_DAYS)


def _sides(trade: TradeRow, orders: tuple[int, int]) -> Iterator[tuple[str, int, int]]:
    return zip((_BUY, _SELL), (trade.buyer, trade.seller), orders, strict=True)


def _terms(books: ClearingBooks, account: int) -> Commission | None:
    member = books.market.members[books.market.accounts[account].member_id]
    return None if account == _broker(books, account) else books.rules.commissions.get(member)


def _commission(books: ClearingBooks, trade: TradeRow, terms: Commission, value: int) -> int:
    amount = max(value * Fraction(terms.bp) * BP, Fraction(terms.minimum) * ONE)
    return books.rounded(books.market.instruments[trade.instrument].currency, amount)


def count_trade(books: ClearingBooks, trade: TradeRow, sign: int) -> None:
    """Accrue (1) or reverse (-1) a trade's commissions and volume."""
    market = books.market
    instrument = market.instruments[trade.instrument]
    for account, owed in (
        (trade.buyer, trade.buy_commission),
        (trade.seller, trade.sell_commission),
    ):
        books.accruals.add(("commission", account, instrument.currency), -sign * owed)
    buyer, seller = (market.accounts[key].member_id for key in (trade.buyer, trade.seller))
    counts = books.rules.tiers and buyer != seller
    rate = partial(market.rate, through_money=True)
    if counts and rate(unit_of(instrument))[0] == books.rules.tier_currency:
        volume = abs(trade.worth)
        if trade.currency is not None:
            volume = round(volume * rate(trade.currency or instrument.currency)[1])
        for member in (buyer, seller):
            books.volumes.add((member, books.head.date), sign * volume)


def collect_commissions(books: ClearingBooks) -> None:
    """Move accrued commissions to their brokers, as far as the accounts can pay."""
    owing = _owing(books)
    _pay_brokers(books, owing, _deficits(books, chain.from_iterable(owing.values())))
    _release_accruals(books)


def collect_for_defaulter(books: ClearingBooks, member: int) -> None:
    """Collect a member's commissions for the last time.

    It answers for its accounts' deficits, so margin accounts pay in full. What a cash account
    lacks is waived, because that account is emptied.
    """
    owing = _owing(books, set(books.market.accounts_of[member]))
    _pay_brokers(books, owing, {})
    for currency, accounts in owing.items():
        books.accruals.drop(*(("commission", account, currency) for account in accounts))
    _release_accruals(books)


def _pay_brokers(books: ClearingBooks, owing: dict[str, list[int]], deficits: Deficits) -> None:
    for currency, accounts in owing.items():
        means = {account: _means(books, account, currency) for account in accounts}
        owed = {x: _take(books, x, currency, means[x], deficits) for x in accounts}
        earned: Counter[int] = Counter()
        for account, amount in owed.items():
            earned[_broker(books, account)] -= amount
        debits = [Leg(account, currency, amount) for account, amount in owed.items()]
        _debit(
            books, books.book("commission", books.head.date, debits, HouseAccount.TREASURY), means
        )
        payments = [Leg(account, currency, amount) for account, amount in earned.items()]
        books.post("brokerage", books.head.date, payments, HouseAccount.TREASURY)


def _owing(books: ClearingBooks, only: Collection[int] | None = None) -> dict[str, list[int]]:
    """The accounts that have accrued commissions, by currency."""
    found: defaultdict[str, list[int]] = defaultdict(list)
    for _, account, currency in sorted(key for key in books.accruals if key[0] == "commission"):
        if only is None or account in only:
            found[currency].append(account)
    return found


def _deficits(books: ClearingBooks, accounts: Iterable[int]) -> Deficits:
    """The negative equity of those that are margin accounts, after all that they owe."""
    types = books.market.account_types
    on_margin = {account for account in accounts if types.get(account) == AccountType.MARGIN}
    equity: defaultdict[tuple[int, str], Fraction] = defaultdict(Fraction)
    for row in valuations(books) if on_margin and books.has_rules_12() else ():
        if row.account in on_margin:
            root, rate = books.market.rate(row.currency, through_money=True)
            equity[row.account, root] += row.value * rate
    return {key: -value for key, value in equity.items() if value < 0}


def _take(
    books: ClearingBooks, account: int, currency: str, means: dict[int, int], deficits: Deficits
) -> int:
    """What an account cannot pay stays accrued, so the venue advances nothing to its broker."""
    key = "commission", account, currency
    amount = max(books.accruals[key], -sum(means.values())) if means else books.accruals[key]
    root, rate = books.market.rate(currency, through_money=True)
    if amount < 0 and rate and (deficit := deficits.get((account, root))):
        step = books.minor_unit(currency)
        unpaid = min(ceil(deficit / rate / step) * step, -amount)
        deficits[account, root] = max(deficit - unpaid * rate, Fraction(0))  # for other currencies
        amount += unpaid
    books.accruals.add(key, -amount)
    return amount


def _means(books: ClearingBooks, account: int, currency: str) -> dict[int, int]:
    """The most that each shard can debit from an account; empty if it may borrow."""
    is_cash = books.market.account_types.get(account) == AccountType.CASH
    if not is_cash or not books.has_rules_12():
        return {}
    found = {0: max(shard_cash.free_on(books, 0, account, currency), 0)}
    for shard in filter(None, books.shards.values()) if books.settles_by_shard else ():
        accrual = books.engine_accruals.get((shard, account, currency), EngineAccrual())
        cash = max(shard_cash.free_on(books, shard, account, currency), 0)
        found[shard] = min(cash, accrual.uncollected)
    return found


def follow_accrual(books: ClearingBooks, shard: int, event: ObligationChanged) -> None:
    """Note what an engine has set aside for commissions (R20.7)."""
    if event.name != ACCRUED or not books.has_rules_12(shard):
        return
    key = shard, event.obligation.account_id, event.obligation.currency
    total, former = -event.obligation.amount, books.engine_accruals.get(key, EngineAccrual())
    # Without the cap, a collection that is repeated after a fork would release an amount twice.
    uncollected = min(former.uncollected + max(total - former.total, 0), total)
    if total:
        books.engine_accruals.put(key, EngineAccrual(total, uncollected))
    else:
        books.engine_accruals.drop(key)


def _debit(books: ClearingBooks, legs: list[Leg], means: dict[int, dict[int, int]]) -> None:
    """Take each commission from the shards that have set it aside, and the rest from home."""
    reason = f"commission {books.head.date}"
    for shard in sorted(books.shards.values(), reverse=True) or [0]:
        parts, rest = [], []
        for leg in legs:
            owed = max(-leg.amount, 0)
            most = min(owed, means[leg.account].get(shard, owed))
            part = _collect(books, (shard, leg.account, leg.unit), most)
            parts.append(leg._replace(amount=-part))
            rest.append(leg._replace(amount=leg.amount + part))
        taken = [leg for leg in parts if leg.amount]
        books.transfer(reason, taken, settles=ACCRUED, **books.paid_on(shard))
        legs = [leg for leg in rest if leg.amount]
    books.transfer(reason, legs)


def _collect(books: ClearingBooks, key: tuple[int, int, str], most: int) -> int:
    """Count up to an amount of an engine's accrual as collected, and return how much."""
    accrual = books.engine_accruals.get(key, EngineAccrual())
    if part := min(most, accrual.uncollected):
        books.engine_accruals.put(key, accrual).uncollected -= part
    return part


def _release_accruals(books: ClearingBooks) -> None:
    """End what the engines have set aside beyond the commissions that are still owed."""
    found = defaultdict(list)
    kept: Counter[tuple[int, str]] = Counter()
    for key, accrual in sorted(books.engine_accruals.items()):
        shard, account, currency = key
        owed = -books.accruals.get(("commission", account, currency), 0) - kept[account, currency]
        if surplus := _collect(books, key, max(accrual.uncollected - owed, 0)):
            found[shard, currency].append((account, surplus))
        kept[account, currency] += accrual.uncollected
    for (shard, currency), rows in found.items():
        for start in range(0, len(rows), LEGS_MAX):
            terms = {"shard": shard, "currency": currency, "rows": rows[start : start + LEGS_MAX]}
            books.command("release_commissions", "commissions are paid", **terms)


def review_tiers(books: ClearingBooks) -> None:
    """Give each member the tier of its rolling volume, and that tier's rebate on today's."""
    rules, today = books.rules, books.head.date
    too_old = add_days(today, -VOLUME_DAYS)
    books.volumes.drop(*(key for key in books.volumes if key[1] <= too_old))
    volumes, rebates = Counter(dict.fromkeys(books.tiers, 0)), {}
    for (member, _), volume in books.volumes.items():
        volumes[member] += volume
    for member, volume in sorted(volumes.items()):
        reached = (tier for tier in rules.tiers if Fraction(tier.volume) * ONE <= volume)
        best = max(reached, key=lambda tier: tier.volume, default=None)
        if (tier := best.tier if best else 0) != books.tiers.get(member, 0):
            name = books.market.members[member]
            books.command(
                "set_tier", f"volume of {name}", member=name, tier=books.tiers.put(member, tier)
            )
        if best:
            rebate = books.volumes.get((member, today), 0) * Fraction(best.rebate_bp) * BP
            rebates[books.market.accounts_of[member][0]] = rebate
    books.pay("rebate", today, rules.tier_currency, rebates, HouseAccount.TREASURY)


def _broker(books: ClearingBooks, account: int) -> int:
    return books.market.accounts_of[books.market.accounts[account].member_id][0]
