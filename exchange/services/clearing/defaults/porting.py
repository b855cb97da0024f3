"""Move a defaulter's customers to accounts of their own at the successor."""

from __future__ import annotations

from collections import Counter, defaultdict
from fractions import Fraction
from itertools import count

from msgspec.structs import replace

from exchange.model.enums import AssetClass
from exchange.services.clearing.accounts import interest
from exchange.services.clearing.assets import corporate_actions
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import DefaultCase
from exchange.services.clearing.defaults.close_out import accrued
from exchange.services.clearing.defaults.parties import (
    families,
    holdings,
    name_of,
    reason_of,
    unported,
)
from exchange.services.clearing.defaults.prices import CloseOutPrices

NAME_CHARS_MAX = 32


def new_names(books: ClearingBooks, member: int) -> dict[int, str]:
    """Of the accounts that are still to be opened. A name that is taken gets a number."""
    market, opened = books.market, books.default_cases[member].opened
    successor = market.accounts[books.defaulted[member][1]].member_id
    others = set(market.accounts_of[successor]) - set(opened.values())
    taken, found = {market.accounts[key].name for key in others}, dict[int, str]()
    for family in families(books, member):
        main = market.accounts[family[0]].name
        ends = {k: market.accounts[k].name[len(main) :] for k in family if k not in books.ported}
        room, stem = NAME_CHARS_MAX - max(map(len, ends.values()), default=0), main
        for number in count(2):
            if taken.isdisjoint(stem + end for end in ends.values()):
                break
            stem = f"{main[: max(room - len(str(number)) - 1, 0)]}-{number}".lstrip("-")
        taken.update(stem + end for end in ends.values())
        found |= {key: stem + end for key, end in ends.items() if key not in opened}
    return found


def open_accounts(books: ClearingBooks, member: int) -> bool:
    """Queue the new accounts; returns whether any were missing."""
    names, successor = new_names(books, member), books.defaulted[member][1]
    for key, name in names.items():
        books.command("open_account", reason_of(books, member), old=key, at=successor, name=name)
    return bool(names)


def note_opened(books: ClearingBooks, old: int, new: int) -> None:
    """Apply a new account. It gets the controls of the old one before any money."""
    member = books.market.accounts[old].member_id
    books.default_cases.put(member, books.default_cases[member]).opened[old] = new
    books.command("copy_controls", reason_of(books, member), old=old, new=new)


def note_unvalued(books: ClearingBooks, member: int) -> None:
    """The waterfall is to find the deficits of the customers that have yet to move."""
    case = books.default_cases.put(member, books.default_cases[member])
    known = {family[0] for family in case.unvalued} | books.ported.keys()
    case.unvalued += [family for family in families(books, member) if family[0] not in known]


def port(books: ClearingBooks, member: int) -> None:
    """Queue the move of each customer's balances and users, and carry over its dividends."""
    case, market = books.default_cases.put(member, books.default_cases[member]), books.market
    moves = {key: books.ported.put(key, case.opened[key]) for key in unported(books, member)}
    if not moves:
        return
    case.unvalued = [list(map(moves.get, family, family, strict=True)) for family in case.unvalued]
    case.opened, taxes = {}, dict(books.rules.withholding)
    for old, new in moves.items():
        for step in ("copy_controls", "link_accounts"):  # controls may have changed in a wait
            books.command(step, reason_of(books, member), old=old, new=new)
        if name_of(market, old) in taxes:
            taxes[name_of(market, new)] = taxes[name_of(market, old)]
        if old in books.reporting_currencies:
            books.reporting_currencies.put(new, books.reporting_currencies[old])
    books.head.rules = replace(books.rules, withholding=taxes)
    for action in books.actions.ordered():
        if not moves.keys().isdisjoint({*action.entitled, *action.deferred}):
            books.actions.put(action.id, action)
            action.entitled = {moves.get(key, key): qty for key, qty in action.entitled.items()}
            action.claims = {moves.get(key, key): qty for key, qty in action.claims.items()}
            action.deferred = {moves.get(key, key): n for key, n in action.deferred.items()}
    corporate_actions.declare_owed(books)
    if case.is_fenced:
        interest.hand_over(books, moves)
    forward(books, list(moves), case)
    books.command("move_users", reason_of(books, member), moves=sorted(moves.items()))


def forward(books: ClearingBooks, accounts: list[int], case: DefaultCase) -> None:
    """Queue the move of all that ported accounts have. Dated futures need a price."""
    for old in books.general.reversed.keys() & accounts:
        books.general.reversed.put(books.ported[old], 1)
    futures: dict[int, list[tuple[int, int]]] = {}
    hedges = [(x, f"#{key}") for x, key, _ in sorted(books.position_sides) if x in accounts]
    for account, unit in dict.fromkeys([*books.totals(accounts), *hedges]):
        prices, security = futures.setdefault(account, []), books.market.security(unit)
        if security and security.asset_class == AssetClass.FUTURE:
            prices.append((security.instrument_id, CloseOutPrices(books, case).of(security)))
    for old, prices in futures.items():
        reason = reason_of(books, books.market.accounts[old].member_id)
        books.command("port_balances", reason, old=old, new=books.ported[old], prices=prices)


def worths(books: ClearingBooks, case: DefaultCase) -> list[tuple[list[int], Counter[str]]]:
    """What each of the `unvalued` customers is worth, by asset."""
    market, prices = books.market, CloseOutPrices(books, case)
    mains = {key: family[0] for family in case.unvalued for key in family}
    found: defaultdict[int, Counter[str]] = defaultdict(Counter)
    pools = Counter({key: n for key, n in books.in_perpetuals.items() if key[0] in mains})
    for (account, unit), amount in holdings(books, mains).items():
        security = market.security(unit)
        if security is None:
            found[mains[account]][unit] += amount
        elif security.instrument_id in market.perpetuals:
            cost = books.perpetual_costs.get((account, security.instrument_id), 0)
            pools[account, security.currency] += amount * prices.value(security) - cost
        elif security.asset_class != AssetClass.FUTURE:
            value = amount * prices.value(security) + accrued(books, security, account)
            found[mains[account]][security.currency] += value
    for (account, unit), equity in (+pools).items():  # a pool's deficit is insured
        found[mains[account]][unit] += equity
    for owed in books.owed.values():
        for account in owed.amounts.keys() & mains.keys():
            found[mains[account]][owed.currency] += owed.amounts[account]
    return [(family, found[family[0]]) for family in case.unvalued]


def net(worth: Counter[str], prices: CloseOutPrices) -> Counter[str]:
    """Set debts off against assets, where there is a rate."""
    left = {unit: Fraction(amount) for unit, amount in worth.items()}
    for debt in sorted(-worth):
        for asset in sorted(+worth):
            if (rate := prices.rate(asset, debt, worth[asset])) > 0:
                amount = min(-left[debt], left[asset] * rate)
                left[debt], left[asset] = left[debt] + amount, left[asset] - amount / rate
    return Counter({unit: int(amount) for unit, amount in left.items()})
