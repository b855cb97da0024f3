"""Interest on settled cash: accrued at each midnight, and posted at the end of the month.

An outage can hold up a future's last payment, or the refund of a withdrawal. Under rules version
12 such an amount earns interest from the day on which it was due, so the delay changes nothing.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Mapping

from exchange.model.enums import AssetClass
from exchange.services.clearing.amounts import BP
from exchange.services.clearing.assets import amounts_owed
from exchange.services.clearing.books import shard_cash
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.ported import current
from exchange.services.clearing.books.records import HouseAccount, InterestDay, Leg
from exchange.services.clearing.calendars import add_days
from exchange.services.clearing.rules import Interest

_NAME_PREFIX = "interest on "


def accrue(books: ClearingBooks) -> None:
    """Accrue the day that ends."""
    is_month_end = add_days(books.head.date, 1).endswith("-01")
    causes = _open_causes(books)
    books.interest_days.drop(*(key for key in books.interest_days if key[0] not in causes))
    balances = Counter({(account, unit): 0 for account in causes for unit in books.rules.interest})
    for account, unit in {*books.settled, *books.in_perpetuals}:
        if account > 0 and unit in books.rules.interest:
            balances[current(books, account), unit] += books.free_settled(account, unit)
    for (account, unit), balance in balances.items():
        terms = books.rules.interest[unit]
        amount = _daily(terms, balance)
        shard = _paying_shard(books, account, unit) if amount < 0 or account in causes else 0
        _add(books, (shard, account, unit), amount, charge=min(amount, 0))
        if account in causes:
            accrued = books.accruals.get(("interest", account, unit), 0)
            posted = accrued if is_month_end else None
            day = InterestDay(books.head.date, terms, balance, shard, causes[account], posted)
            _keep(books, account, unit, day)
    if is_month_end:
        _post(books)
    declare(books)


def _daily(terms: Interest, balance: int) -> int:
    rate = BP * (terms.credit_bp if balance > 0 else terms.debit_bp) / terms.year_days
    return round(balance * rate)


def _add(books: ClearingBooks, where: tuple[int, int, str], amount: int, *, charge: int) -> None:
    """Accrue an amount, of which `charge` is interest on a loan."""
    shard, account, unit = where
    books.accruals.add(("interest", account, unit), amount)
    if shard:
        books.shard_interest.add(where, charge)


def _paying_shard(books: ClearingBooks, account: int, unit: str) -> int:
    """The shard that has the loan; or if that is being repaid, the one with the most cash."""
    if not books.settles_by_shard:
        return 0
    shards = sorted(books.shards.values())
    cash = {shard: shard_cash.free_on(books, shard, account, unit) for shard in shards}
    choose = min if min(cash.values()) < 0 else max
    return choose(shards, key=cash.__getitem__)


def _by_shard(books: ClearingBooks) -> dict[tuple[int, str], dict[int, int]]:
    """The accrued amounts by shard and currency. Home has what is not owed elsewhere."""
    found: defaultdict[tuple[int, str], dict[int, int]] = defaultdict(dict)
    for (kind, account, currency), amount in sorted(books.accruals.items()):
        if kind == "interest":
            found[0, currency][account] = amount
    for (shard, account, currency), amount in sorted(books.shard_interest.items()):
        part = found[shard, currency][account] = books.rounded(currency, amount)
        found[0, currency][account] = found[0, currency].get(account, 0) - part
    return found


def _post(books: ClearingBooks) -> None:
    label = "interest", books.head.date[:7]
    for (shard, currency), amounts in _by_shard(books).items():
        name = _owed_name(shard, currency)
        amounts_owed.pay(
            books, name, label, currency, amounts, payer=HouseAccount.TREASURY, shard=shard
        )
    books.accruals.drop(*(key for key in books.accruals if key[0] == "interest"))
    books.shard_interest.drop(*books.shard_interest)


def hand_over(books: ClearingBooks, moves: Mapping[int, int]) -> None:
    """What has accrued follows ported customers to their new accounts."""
    for kind, old, unit in [x for x in books.accruals if x[0] == "interest" and x[1] in moves]:
        books.accruals.add((kind, moves[old], unit), books.accruals[kind, old, unit])
        books.accruals.drop((kind, old, unit))
    for shard, old, unit in [x for x in books.shard_interest if x[1] in moves]:
        books.shard_interest.add((shard, moves[old], unit), books.shard_interest[shard, old, unit])
        books.shard_interest.drop((shard, old, unit))
    for old, unit in [x for x in books.interest_days if x[0] in moves]:
        books.interest_days.put((moves[old], unit), books.interest_days[old, unit])
        books.interest_days.drop((old, unit))
    declare(books)


def declare(books: ClearingBooks) -> None:
    """Interest on loans is payable as it accrues. Interest on cash counts once it is paid."""
    if not books.has_rules_12():
        return
    accrued = _by_shard(books)
    declared = ((x.shard, x.currency) for name, x in books.owed.items() if is_owed_name(name))
    for shard, currency in sorted({*accrued, *declared}):
        amounts = accrued.get((shard, currency), {})
        payable = {account: amount for account, amount in amounts.items() if amount < 0}
        amounts_owed.declare_on(books, _owed_name(shard, currency), shard, currency, payable)


def _owed_name(shard: int, currency: str) -> str:
    return f"{_NAME_PREFIX}{currency} loans" + (f" on shard {shard}" if shard else "")


def is_owed_name(name: str) -> bool:
    """Whether interest on loans is owed under a name."""
    return name.startswith(_NAME_PREFIX)


def _open_causes(books: ClearingBooks) -> dict[int, list[str]]:
    """By account: the futures and withdrawals that may yet pay it something as of today."""
    found: defaultdict[int, list[str]] = defaultdict(list)
    if not books.has_rules_12() or not books.rules.interest:
        return {}
    for effect in sorted(books.effects.values(), key=lambda one: one.number):
        if effect.action != "retire":
            continue
        contract = books.market.instruments[effect.arguments["instrument"]]
        for account in books.holders(contract) if contract.asset_class == AssetClass.FUTURE else ():
            found[current(books, account)].append(future_cause(contract.instrument_id))
    for payment_id, account in sorted(books.revocable.items()):
        if (payment := books.history.payment(payment_id)) and payment.booked < 0:  # it is debited
            found[current(books, account)].append(payment_id)
    return dict(found)


def future_cause(key: int) -> str:
    """Names the payments of a future for `back_value`."""
    return f"#{key}"


def _keep(books: ClearingBooks, account: int, unit: str, today: InterestDay) -> None:
    """Keep the days back to the first one that an open cause can still change."""
    days = [*books.interest_days.get((account, unit), ()), today]
    first = next(n for n, day in enumerate(days) if set(day.causes) & set(today.causes))
    books.interest_days.put((account, unit), days[first:])


def awaits_future(books: ClearingBooks) -> bool:
    """Whether a future's last payment is on its way, and will change interest that has accrued."""
    due = {
        future_cause(effect.arguments["instrument"])
        for effect in books.effects.values()
        if effect.action == "retire" and not effect.error
    }
    return bool(due) and any(due & set(days[-1].causes) for days in books.interest_days.values())


def back_value(books: ClearingBooks, cause: str, payment: Leg) -> bool:
    """Correct the interest of the days on which a payment was due; False if there are none."""
    account, unit, amount = current(books, payment.account), payment.unit, payment.amount
    days = books.interest_days.get((account, unit), [])
    first = next((n for n, day in enumerate(days) if cause in day.causes), None)
    if first is None:
        return False
    unposted: list[tuple[int, int, int]] = []
    for day in days[first:]:
        former, right = _daily(day.terms, day.balance), _daily(day.terms, day.balance + amount)
        unposted.append((day.shard, former, right))
        day.balance += amount
        if day.posted is not None:
            total = day.posted + sum(right - former for _, former, right in unposted)
            amount += _correct_posting(books, day, account, unit, (day.posted, total))
            day.posted, unposted = total, []
    books.interest_days.put((account, unit), days)
    for shard, former, right in unposted:
        charge = min(right, 0) - min(former, 0)
        _add(books, (shard, account, unit), right - former, charge=charge)
    return True


def _correct_posting(
    books: ClearingBooks, day: InterestDay, account: int, unit: str, totals: tuple[int, int]
) -> int:
    """Pay the difference between two exact totals of a month, and return what the account gets."""
    former, right = totals
    paid = books.rounded(unit, right) - books.rounded(unit, former)
    legs = [Leg(account, unit, paid), Leg(HouseAccount.ROUNDING, unit, right - former - paid)]
    books.post("interest", day.date[:7], legs, HouseAccount.TREASURY)
    return paid
