"""Book the hand-over of a defaulter's perpetuals at the declaration, ahead of the engine.

The engine keeps the pools of both sides as they are until it has the transfers (R20.9). Funding
that it books to the defaulter meanwhile is passed on to the successor's pool. Once the positions
have moved, one more command brings the money in the pools to what the books say.
"""

from __future__ import annotations

from collections import defaultdict

from exchange.model.event import Event
from exchange.model.market.instrument import Instrument
from exchange.model.money.perpetual import MarginMoved, MarginWarning, PaymentCause
from exchange.model.money.risk_event import PositionAdjusted, VariationSettled
from exchange.model.money.transfer import LEGS_MAX
from exchange.services.clearing.accounting import pools
from exchange.services.clearing.amounts import unit_of, value_at
from exchange.services.clearing.assets.perpetuals import PAYMENTS
from exchange.services.clearing.books import lot_sides
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import DefaultCase, Leg, QueuedCommand
from exchange.services.clearing.defaults import futures
from exchange.services.clearing.defaults.parties import (
    holdings,
    house_accounts,
    reason_of,
    reasons_of,
)
from exchange.services.clearing.defaults.prices import CloseOutPrices

SELLERS_MAX = (LEGS_MAX - 1) // 2
"""In one transfer: each has two legs, and the successor's margin has one."""


def paused_accounts(books: ClearingBooks, member: int) -> set[int]:
    """The member's own that have a pool, and the successor's if it is to get a position."""
    sellers = {account for some in _positions(books, member).values() for account, _ in some}
    funded = {account for account, _ in books.in_perpetuals}
    own = sellers | funded.intersection(house_accounts(books, member))
    return own | {books.defaulted[member][1]} if sellers else own


def hand_over(books: ClearingBooks, member: int) -> None:
    """Sell the positions to the successor, and turn the money in the sellers' pools into cash."""
    case = books.default_cases.put(member, books.default_cases[member])
    case.margins_ahead = {account: {} for account in sorted(paused_accounts(books, member))}
    for key, sellers in sorted(_positions(books, member).items()):
        _sell(books, member, books.market.instruments[key], sellers)
    case.successor_margins = {}
    wallets = {_wallet(books, key) for key in books.market.perpetuals}
    for account in sorted(case.margins_ahead.keys() - {books.defaulted[member][1]}):
        for key in sorted(wallets, key=lambda x: (-books.shard_of(x), x)):  # home has the rest
            shard, balance = books.shard_of(key), (account, books.market.instruments[key].currency)
            margin = books.shard_margins.get((shard, *balance), 0)
            _add(
                books,
                case,
                account,
                key,
                -(margin if shard else books.in_perpetuals.get(balance, 0)),
            )
            books.general.warned.drop(balance)


def move_margins(books: ClearingBooks, member: int) -> None:
    """Queue what the pools lack of the books' amounts. The engine has moved the positions."""
    by_shard = defaultdict(list)
    for account, amounts in sorted(books.default_cases[member].margins_ahead.items()):
        for key, amount in sorted(amounts.items()):
            if amount:
                by_shard[books.shard_of(key)].append((account, key, amount))
    for shard, rows in sorted(by_shard.items()):
        for start in range(0, len(rows), LEGS_MAX):
            terms = {"shard": shard, "margins": rows[start : start + LEGS_MAX]}
            books.command("transfer", reason_of(books, member), is_funded=True, **terms)


def catch_up(books: ClearingBooks, member: int) -> None:
    """Follow the engine again. It pays the deficit of a wallet without positions from cash."""
    case = books.default_cases.put(member, books.default_cases[member])
    for account, amounts in case.margins_ahead.items():
        for key, amount in amounts.items():
            books.add_margin(account, key, -amount)
    case.margins_ahead = {}


def set_aside(books: ClearingBooks, effect: QueuedCommand | None, event: Event) -> bool:
    """Whether an event reports on a pool in which the books are ahead of it."""
    if not isinstance(event, MarginMoved | MarginWarning | PositionAdjusted):
        return False
    for member, case in books.default_cases.items():
        if event.account_id not in case.margins_ahead:
            continue
        if isinstance(event, MarginWarning):
            return True
        if not (effect and effect.reason in reasons_of(books, member)):
            continue
        if isinstance(event, MarginMoved):
            pools.follow(books, event)
            books.default_cases.put(member, case)
            amount = 0 if event.isolated else event.amount
            _note(books, case, event.account_id, event.instrument_id, -amount)
        return True
    return False


def pass_on(books: ClearingBooks, event: VariationSettled) -> None:
    """The books have applied a payment. A defaulter's pool no longer takes any."""
    account, key, amount = event.account_id, event.instrument_id, event.amount
    member = books.market.accounts[account].member_id
    case = books.default_cases.get(member)
    if not (event.cause and case and account in case.margins_ahead):
        return
    _add(books, books.default_cases.put(member, case), account, key, -amount)
    successor = books.defaulted[member][1]
    if event.cause == PaymentCause.FUNDING and successor in case.margins_ahead:
        legs = [Leg(account, event.currency, -amount), Leg(successor, event.currency, amount)]
        books.book(PAYMENTS[event.cause], books.market.instruments[key].symbol, legs)
        books.transfer(reason_of(books, member), legs, shard=books.shard_of(key), is_funded=True)
        _add(books, case, successor, key, amount)


def _positions(books: ClearingBooks, member: int) -> dict[int, list[tuple[int, int]]]:
    """The member's own accounts and their quantities, by perpetual."""
    found = defaultdict(list)
    for (account, unit), qty in holdings(books, house_accounts(books, member)).items():
        if (one := books.market.security(unit)) and one.instrument_id in books.market.perpetuals:
            found[one.instrument_id].append((account, qty))
    return found


def _sell(
    books: ClearingBooks, member: int, perpetual: Instrument, sellers: list[tuple[int, int]]
) -> None:
    case, successor = books.default_cases[member], books.defaulted[member][1]
    key, unit, name = perpetual.instrument_id, unit_of(perpetual), books.market.members[member]
    price, legs = CloseOutPrices(books, case).of(perpetual), []
    for account, qty in sellers:
        cost, value = books.perpetual_costs.get((account, key), 0), qty * value_at(perpetual, price)
        futures.book_gain(books, case, perpetual, account, value - cost)
        sides = books.sides_of(account, key)
        books.count_perpetual(account, key, -cost, value - cost)
        books.count_perpetual(successor, key, value, 0)
        for side, (part, _) in (sides or {0: (qty, cost)}).items():  # a leg closes one side
            legs += [Leg(account, unit, -part, price), Leg(successor, unit, part, price)]
            for leg, lots in zip(legs[-2:], (lot_sides.instruction(side), ""), strict=True):
                books.record("close-out", name, leg, books.market.cost(*leg[1:]), lots)
        books.position_sides.drop(*((account, key, side) for side in sides))
    _add(books, case, successor, key, margin := case.successor_margins.get(key, 0))
    for start in range(0, len(legs), 2 * SELLERS_MAX):
        terms = {"margins": [(successor, key, margin)]} if margin and not start else {}
        books.queue_transfer(f"close-out {name}", legs[start : start + 2 * SELLERS_MAX], terms)


def _add(books: ClearingBooks, case: DefaultCase, account: int, key: int, amount: int) -> None:
    """Book a move of cash into a pool, ahead of the engine."""
    books.add_margin(account, key, amount)
    _note(books, case, account, key, amount)


def _note(books: ClearingBooks, case: DefaultCase, account: int, key: int, amount: int) -> None:
    key = (
        _wallet(books, key) if account in case.accounts else key
    )  # the defaulter has no other pool
    case.margins_ahead[account][key] = case.margins_ahead[account].get(key, 0) + amount


def _wallet(books: ClearingBooks, key: int) -> int:
    """The first of the perpetuals that share a wallet with one."""
    listed, shard = books.market.instruments, books.shard_of(key)
    same = (x for x in books.market.perpetuals if listed[x].currency == listed[key].currency)
    return min(x for x in same if books.shard_of(x) == shard)
