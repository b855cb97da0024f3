"""Exercises that the engine checks and books, and what cash accounts can fund at expiry."""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from fractions import Fraction
from itertools import product
from math import ceil, gcd, lcm
from typing import NamedTuple

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.model.enums import AssetClass, InstrumentStatus, OptionType
from exchange.model.market.corporate_action import OptionExercised
from exchange.model.market.instrument import Instrument
from exchange.model.money.risk import AccountType
from exchange.model.units import NOTIONAL_MAX
from exchange.services.clearing.amounts import ONE, apportion, unit_of, unit_size, value_at
from exchange.services.clearing.assets import deliverables
from exchange.services.clearing.books import shard_cash, valuation_price
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import (
    EngineAccrual,
    Leg,
    PendingExercise,
    QueuedCommand,
)
from exchange.services.clearing.books.tables import REQUESTS
from exchange.services.clearing.calendars import settlement_date
from exchange.services.clearing.settlement.fails import purchase
from exchange.services.clearing.settlement.netting import defer

_LEGS_PER_SALE = 4


class WriterShares(NamedTuple):
    """Shares with which an assigned option writer can pay, in base units, and their price."""

    writer: int
    share: Instrument
    price: int
    qty: int


def queue(
    books: ClearingBooks,
    request: pb.ExerciseOptionRequest,
    option: Instrument,
    account: int,
    qty: int,
) -> QueuedCommand:
    """Send an exercise to the engine. The request has no outcome until the engine answers."""
    effect = books.command(
        "exercise",
        f"exercise of {option.symbol}",
        option=option.instrument_id,
        underlying=option.option.underlying_id,
        account=account,
        qty=qty,
        cash_settled=books.rules.of(option).cash_settled,
    )
    books.exercises.put(request.request_id, PendingExercise(effect.number, option.instrument_id))
    return effect


def fund_writers(books: ClearingBooks, option: Instrument, qty: int, gain: Fraction) -> None:
    """Fetch cash from the writers' other shards first, or the engine would sell their shares."""
    if not books.shards:
        return
    writers = {account: -held for account, held in books.holders(option).items() if held < 0}
    value = value_at(option, ceil(gain * 10**option.price_decimals))
    for account, assigned in apportion(min(qty, sum(writers.values())), writers).items():
        if assigned and value and _is_cash(books, account):
            terms = {"option": option.instrument_id, "account": account, "amount": assigned * value}
            books.command("fund_assignment", f"assignment of {option.symbol}", **terms)


def equalise(
    books: ClearingBooks,
    option: Instrument,
    contracts: Mapping[int, int],
    gain: Fraction = Fraction(0),
) -> None:
    """Pay for what an adjustment after expiry has cut off, less any loss on the rest."""
    source = books.fixing_sources.get(option.instrument_id)
    unpaid = Fraction(*source.unpaid) if source else Fraction(0)
    amount = unpaid + min(gain, Fraction(0)) * option.contract_multiplier
    if amount > 0:
        per_unit = amount * ONE / 10**option.qty_decimals
        amounts = {account: qty * per_unit for account, qty in contracts.items()}
        books.pay("equalisation", option.symbol, option.currency, amounts)


def reserve(books: ClearingBooks, effect: QueuedCommand, request_id: str, spot: Fraction) -> None:
    """Have a queued exercise in cash first reserve what its holder may pay for writers' shares.

    That is the value of all the shares, because the engine sets the price and the writers later.
    A margin account may borrow for them, and a payable could bring it a margin call.
    """
    terms = effect.arguments
    option, asset = (books.market.instruments[terms[key]] for key in ("option", "underlying"))
    is_call = option.option.option_type == OptionType.CALL
    if is_call and spot > 0 and books.has_rules_11(option) and _is_cash(books, terms["account"]):
        shares = ceil(terms["qty"] * contract_size(option, asset))
        value = shares * value_at(asset, ceil(spot * 10**asset.price_decimals) + asset.price_offset)
        name = f"exercise-{hashlib.sha256(request_id.encode()).hexdigest()[:20]}"
        terms["reserve"] = [name, min(value, NOTIONAL_MAX)]


def release(books: ClearingBooks, effect: QueuedCommand) -> None:
    """End the reserve, if any, after the commands queued so far. The request waits for that."""
    if "reserve" not in (terms := effect.arguments):
        return
    last = books.command(
        "declare_owed",
        effect.reason,
        name=terms["reserve"][0],
        shard=books.shard_of(terms["option"]),
        currency=books.market.instruments[terms["option"]].currency,
        rows=[(terms["account"], 0)],
    )
    for request_id, one in list(books.exercises.items()):
        if one.effect == effect.number:
            books.exercises.put(request_id, one).effect = last.number


def answer(books: ClearingBooks, effect_number: int, reason: str = "", message: str = "") -> None:
    """Store the engine's answer as the outcome of the request; no reason = accepted."""
    for request_id, one in list(books.exercises.items()):
        if one.effect == effect_number:
            books.exercises.drop(request_id)
            books.history.add(REQUESTS, request_id, one.fingerprint, reason, message or one.summary)


def book(
    books: ClearingBooks,
    events: Sequence[OptionExercised],
    effect: QueuedCommand | None = None,
    *,
    moved: Sequence[Leg] = (),
) -> None:
    """Book an exercise that the engine has made, on `effect` or on another's command.

    `moved` are all of its legs. In cash, each account has two, and any more are payments in shares.
    """
    books.exercises_read += 1
    option = books.market.instruments[events[0].instrument_id]
    asset = books.market.instruments[option.option.underlying_id]
    bought = {one.account_id: one.underlying_qty for one in events if one.underlying_qty}
    legs = purchase(option, {one.account_id: -one.qty for one in events}, events[0].price)
    strike = events[0].underlying_price
    payoff = events[0].price if books.has_rules_11(option) else 0
    contracts, sales = {one.account_id: one.qty for one in events}, []
    is_call = option.option.option_type == OptionType.CALL
    if payoff and is_call and not (has_ended(books, asset) or books.has_fences(option)):
        spot = Fraction(option.option.strike_price + payoff, 10**option.price_decimals)
        prices = round(spot * 10**asset.price_decimals), payoff
        sales = payment_in_shares(books, option, contracts, legs, prices)
    parts = deliveries(books, option, bought, strike)
    books.book("exercise", option.symbol, legs + [x for part in parts for x in delivery(*part)])
    for part in parts:
        defer_delivery(books, *part)
    if events[0].price:
        books.book("exercise", option.symbol, moved[2 * len(events) :])
    equalise(books, option, contracts)
    for start in range(0, len(sales), _LEGS_PER_SALE):
        sale = books.book("exercise", option.symbol, sales[start : start + _LEGS_PER_SALE])
        has_shares = len(sale) == _LEGS_PER_SALE  # else it was rounded down to none
        later = [leg for leg in sale if has_shares and contracts[leg.account] > 0]
        first, where = [leg for leg in sale if leg not in later], {"option": option.instrument_id}
        books.queue_transfer(f"exercise {option.symbol}", first, where, later)
    if effect:
        release(books, effect)
    for account, qty in contracts.items():
        if books.shards and payoff and qty < 0 and _is_cash(books, account):
            reason = f"assignment of {option.symbol}"
            books.command("fund_writer", reason, option=option.instrument_id, account=account)


def finish_payment(books: ClearingBooks, payment: QueuedCommand) -> None:
    """Queue the holder's side of a payment in shares, now that the writer's has been applied.

    The engine frees the shares at the exercise. A writer that has sold them since has the cash, so
    the same transfer reverses that part, and the holder never has shares that it must return.
    """
    option = books.market.instruments[payment.arguments["option"]]
    asset = books.market.instruments[option.option.underlying_id]
    writer, shares = payment.legs[0].account, payment.later_legs[0]
    cash, held = free_cash(books, writer, option), free_shares(books, writer, option, asset)
    split = Fraction(*payment.split_since)
    price = max(round(shares.price / split), 1)
    qty = min(-held, shares.amount * split // unit_size(asset), cash // value_at(asset, price))
    reversal = purchase(asset, {writer: qty, shares.account: -qty}, price) if qty > 0 else []
    net: Counter[Leg] = Counter()
    for leg in payment.later_legs + books.book("exercise", option.symbol, reversal):
        net[leg._replace(amount=0)] += leg.amount
    legs = [leg._replace(amount=amount) for leg, amount in net.items() if amount]
    rest = books.queue_transfer(f"delivery on exercise of {option.symbol}", legs, payment.arguments)
    rest.number = payment.number  # ahead of the reserve's release, and of a split queued since


def has_ended(books: ClearingBooks, asset: Instrument) -> bool:
    """Whether an underlying can no longer be delivered."""
    return asset.status == InstrumentStatus.RETIRED or 0 < asset.expiry_ts_ns <= books.now_ns


def deliveries(
    books: ClearingBooks, option: Instrument, bought: Mapping[int, int], strike: int
) -> list[tuple[Instrument, Mapping[int, int], int]]:
    """Each share that comes with these quantities of the underlying, and its part of the strike.

    The parts are about as the shares' values, and add up exactly.
    """
    (asset, size), *extras = sizes(books, option)
    if not (extras and bought):
        return [(asset, bought, strike)]
    found: list[tuple[Instrument, Mapping[int, int], int]] = []
    per_unit, rest = int(size) * asset.cash_scale, strike
    for (share, qty), price in zip(extras, _share_prices(books, option, strike)[1:], strict=True):
        weight = int(qty) * share.cash_scale
        cost = price - price % lcm(share.tick_size, per_unit // gcd(per_unit, weight))
        found.append((share, {key: int(n / size * qty) for key, n in bought.items()}, cost))
        rest -= cost * weight // per_unit
    return [(asset, bought, rest), *found]


def _share_prices(books: ClearingBooks, option: Instrument, whole: int) -> list[int]:
    """The prices at which its shares together are worth the underlying's part at `whole`."""
    shares = sizes(books, option)
    if len(shares) == 1:
        return [whole]
    worth = sum(qty * valuation_price.unit_value(books, share) for share, qty in shares)
    factor = shares[0][1] * value_at(shares[0][0], whole) / (worth or 1)
    prices = ((x.tick_size, valuation_price.price_of(books, x) * factor) for x, _ in shares)
    return [price // tick * tick for tick, price in prices]


def delivery(asset: Instrument, bought: Mapping[int, int], strike: int) -> list[Leg]:
    """The legs by which the underlying changes hands. A future is not paid for."""
    legs = purchase(asset, bought, strike)
    is_future = asset.asset_class == AssetClass.FUTURE
    return [leg for leg in legs if not (is_future and leg.unit == asset.currency)]


def defer_delivery(
    books: ClearingBooks, asset: Instrument, bought: Mapping[int, int], strike: int
) -> None:
    """Let a booked delivery settle on the underlying's cycle."""
    if books.rules.cycle(asset) is not None:
        due = settlement_date(books.rules, asset, books.head.date)
        for account, qty in bought.items():
            defer(books, asset, due, account, (qty, -qty * value_at(asset, strike)))


def contract_size(option: Instrument, asset: Instrument) -> Fraction:
    """Base units of the underlying per base unit of the option."""
    return Fraction(
        option.contract_multiplier * 10**asset.qty_decimals,
        asset.contract_multiplier * 10**option.qty_decimals,
    )


def sizes(books: ClearingBooks, option: Instrument) -> list[tuple[Instrument, Fraction]]:
    """Each share that an option delivers, with its units per option unit, the underlying first."""
    asset = books.market.instruments[option.option.underlying_id]
    extras = ((share, Fraction(qty)) for share, qty in deliverables.extras(books, option))
    return [(asset, contract_size(option, asset)), *extras]


def cash_writers(books: ClearingBooks, option: Instrument) -> dict[int, int]:
    """What each cash account has written."""
    held = books.holders(option).items()
    return {account: -qty for account, qty in held if qty < 0 and _is_cash(books, account)}


def can_pay(books: ClearingBooks, option: Instrument, amount: Fraction) -> bool:
    """Whether each of them has a displayed amount per contract to spare."""
    per_unit = amount * ONE / 10**option.qty_decimals
    return amount <= 0 or all(
        qty * per_unit <= free_cash(books, account, option)
        for account, qty in cash_writers(books, option).items()
    )


def unfunded(
    books: ClearingBooks, option: Instrument, contracts: Mapping[int, int], strike: int, payoff: int
) -> Counter[int]:
    """The part of the exercised (positive) and assigned contracts to settle in cash at expiry.

    It is what cash accounts cannot pay for or deliver. On the other side it goes first to the
    writers that can pay the intrinsic value.
    """
    asset = books.market.instruments[option.option.underlying_id]
    size, gain = int(contract_size(option, asset)), value_at(option, payoff)
    found, shares = Counter[int](), sizes(books, option)
    for account, qty in contracts.items():
        if qty < 0 or not _is_cash(books, account):
            continue
        if asset.asset_class == AssetClass.FUTURE:
            funded = 0
        elif option.option.option_type == OptionType.CALL:
            funded = free_cash(books, account, option) // max(size * value_at(asset, strike), 1)
        else:
            funded = min(free_shares(books, account, option, x) // n for x, n in shares)
        found[account] = qty - min(max(funded, 0), qty)
    left = found.total()
    writers = {account: -qty for account, qty in sorted(contracts.items()) if left and qty < 0}
    able = {
        account: max(free_cash(books, account, option), 0) // max(gain, 1)
        for account in writers
        if _is_cash(books, account)
    }
    for limits in (able, {}):
        for account, assigned in writers.items():
            part = min(left, assigned + found[account], limits.get(account, assigned))
            found[account] -= part
            left -= part
    return found


def payment_in_shares(
    books: ClearingBooks,
    option: Instrument,
    in_cash: Mapping[int, int],
    legs: list[Leg],
    prices: tuple[int, int],
) -> list[Leg]:
    """Legs by which covered writers sell to the holders what pays a call's intrinsic value.

    The sale is rounded up to a base unit unless the holder is a cash account that cannot pay for
    that. Then it is rounded down, and the holder forgoes the rest. `legs` are those of the
    exercise so far, and `prices` that of the deliverable and the intrinsic value.
    """
    asset = books.market.instruments[option.option.underlying_id]
    if asset.asset_class == AssetClass.FUTURE or asset.currency != option.currency:
        return []
    gain, spots = value_at(option, prices[1]), _share_prices(books, option, prices[0])
    shares = [(*one, spot) for one, spot in zip(sizes(books, option), spots, strict=True)]
    cash = {key: max(free_cash(books, key, option), 0) for key, qty in in_cash.items() if qty}
    for leg in legs:
        if leg.unit == option.currency and leg.account in cash:
            cash[leg.account] += leg.amount
    due = {key: in_cash[key] * gain for key in sorted(cash) if in_cash[key] > 0}
    writers = [key for key in sorted(cash) if in_cash[key] < 0 and _is_cash(books, key)]
    offers = []
    for writer, (share, size, spot) in product(writers, shares):
        free = free_shares(books, writer, option, share, assigned := -in_cash[writer])
        offers.append(WriterShares(writer, share, spot, min(ceil(assigned * size), free)))
    return sales_to_holders(books, offers, cash, due)


def sales_to_holders(
    books: ClearingBooks, offers: Sequence[WriterShares], cash: dict[int, int], due: dict[int, int]
) -> list[Leg]:
    """Legs that end the writers' lack of `cash`, as far as the holders have been paid their `due`.

    It updates both.
    """
    legs = []
    for writer, share, spot, qty_offered in offers:
        cover, value = max(qty_offered, 0), value_at(share, spot)
        for holder, left in due.items():
            funds = cash[holder] if _is_cash(books, holder) else cover * value
            lacking = min(-cash[writer], left, funds, cover * value)
            if lacking <= 0:
                continue
            qty = min(-(-lacking // value), funds // value)
            paid = max(qty * value, lacking)
            for account, sign in ((holder, 1), (writer, -1)):
                legs += [
                    Leg(account, unit_of(share), sign * qty * unit_size(share), spot),
                    Leg(account, share.currency, -sign * paid),
                ]
                cash[account] -= sign * paid
            cover, due[holder] = cover - qty, left - lacking
    return legs


def _is_cash(books: ClearingBooks, account: int) -> bool:
    return books.market.account_types.get(account) == AccountType.CASH


def free_cash(books: ClearingBooks, account: int, option: Instrument) -> int:
    """The cash that neither amounts owed, accrued commissions nor written puts need."""
    currency = option.currency
    cash = _total(books, account, option, currency) + sum(
        min(one.amounts.get(account, 0), 0)
        for one in books.owed.values()
        if one.currency == currency and _counts(books, option, one.shard)
    )
    if books.has_fences(option):
        commission = max(-books.accruals.get(("commission", account, currency), 0), 0)
        if books.settles_by_shard:
            key = books.shard_of(option.instrument_id), account, currency
            commission = min(
                commission, books.engine_accruals.get(key, EngineAccrual()).uncollected
            )
        cash -= commission
    puts = _written(books, account, option, OptionType.PUT)
    return cash - sum(qty * value_at(put, put.option.strike_price) for put, qty in puts)


def free_shares(
    books: ClearingBooks, account: int, option: Instrument, share: Instrument, assigned: int = 0
) -> int:
    """The shares that no written call needs. `assigned` contracts of the option need none."""
    held = _total(books, account, option, unit_of(share)) // unit_size(share)
    for call, written in _written(books, account, option, OptionType.CALL):
        left = max(written - assigned * (call.instrument_id == option.instrument_id), 0)
        for one, size in sizes(books, call):
            held -= ceil(left * size) if one.instrument_id == share.instrument_id else 0
    return held


def _total(books: ClearingBooks, account: int, option: Instrument, unit: str) -> int:
    if books.market.security(unit) or not books.has_rules_11(option):
        return books.total(account, unit)
    return shard_cash.free_on(books, books.shard_of(option.instrument_id), account, unit)


def _counts(books: ClearingBooks, option: Instrument, shard: int) -> bool:
    """Whether what is owed or written on a shard competes with an option's settlement."""
    return shard == books.shard_of(option.instrument_id) or not books.settles_by_shard


def _written(
    books: ClearingBooks, account: int, option: Instrument, kind: OptionType
) -> Iterator[tuple[Instrument, int]]:
    for key in books.expiries:
        other = books.market.instruments[key]
        is_alike = other.option.option_type == kind and other.currency == option.currency
        qty = -books.total(account, unit_of(other)) if is_alike else 0
        if qty > 0 and _counts(books, option, books.shard_of(key)):
            yield other, qty
