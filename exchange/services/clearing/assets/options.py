"""Exercise, assignment and expiry of options."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from fractions import Fraction

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.errors import invalid
from exchange.model.enums import ExerciseStyle, OptionType
from exchange.model.market.instrument import Instrument
from exchange.model.notation.price_scale import PriceScale
from exchange.services.clearing import fields
from exchange.services.clearing.amounts import apportion, text, unit_of
from exchange.services.clearing.assets import deliverables, exercises
from exchange.services.clearing.books.open_state import ClearingBooks, Plan
from exchange.services.clearing.books.records import Leg
from exchange.services.clearing.calendars import date_at
from exchange.services.clearing.settlement.fails import purchase


def displayed(instrument: Instrument, price: int) -> Fraction:
    """A price as people read it."""
    return Fraction(PriceScale.of(instrument).text(price))


def written_on(books: ClearingBooks, underlying: Instrument) -> list[Instrument]:
    """The live options that deliver an instrument, alone or with others."""
    live = (books.market.instruments[key] for key in sorted(books.expiries))
    return [one for one in live if underlying.instrument_id in books.market.delivered(one)]


def exercise(books: ClearingBooks, request: pb.ExerciseOptionRequest) -> Plan:
    """Check a holder's exercise or contrary instruction."""
    option = books.market.instrument(request.symbol)
    account = books.market.account(request.member, request.account)
    if not option.option.underlying_id or option.instrument_id not in books.expiries:
        raise fields.refused(f"{option.symbol} is not a live option")
    qty, unit = fields.number(request.qty, "qty", option.qty_decimals), unit_of(option)
    if not int(not request.abandon) <= qty <= max(books.total(account, unit), 0):
        position = text(books.total(account, unit), option.qty_decimals)
        raise invalid(
            "qty", f"{request.qty} must be positive and within the position of {position}"
        )
    last_day = date_at(option.expiry_ts_ns, books.rules.zone)
    is_early = option.option.style == ExerciseStyle.EUROPEAN and books.head.date < last_day
    if is_early and not request.abandon:
        raise fields.refused(f"{option.symbol} is European: exercise it on {last_day}")
    if option.instrument_id in books.fixings and _pays_cash(books, option) and not request.abandon:
        raise fields.refused(
            f"{option.symbol} has expired, and is settled in cash by the price at expiry"
        )
    if any(
        e.arguments.get("instrument") in {option.instrument_id, *books.market.delivered(option)}
        for e in books.effects.values()
    ):
        raise fields.refused(f"{option.symbol} is being adjusted; try again shortly")

    def apply() -> str:
        if request.abandon:
            books.abandoned.put((option.instrument_id, account), qty)
            return f"{request.qty} {option.symbol} will lapse at expiry"
        if books.has_fences(option):
            if _pays_cash(books, option) and (spot := spot_of(books, option)):
                exercises.fund_writers(books, option, qty, intrinsic(option, spot))
            exercises.queue(books, request, option, account, qty)
        elif books.has_risk_model(option):
            effect = exercises.queue(books, request, option, account, qty)
            if _pays_cash(books, option) and (spot := spot_of(books, option)):
                exercises.reserve(books, effect, request.request_id, spot)
        else:
            _exercise(
                books, option, _assigned(books, option, {account: qty}), spot_of(books, option)
            )
        return f"exercised {request.qty} {option.symbol}"

    return apply


def expire(books: ClearingBooks, option: Instrument, spot: Fraction | None = None) -> None:
    """Exercise what is in the money and not abandoned; the rest lapses, as rights always do."""
    if spot is None:
        spot = spot_of(books, option, at_expiry=True)
    if spot is not None and not is_right(books, option):
        contracts = to_exercise(books, option)
        exercises.equalise(books, option, contracts, _gain(option, spot))
        if intrinsic(option, spot) > 0:
            _exercise(books, option, contracts, spot)
    lapsed = [Leg(account, unit_of(option), -qty) for account, qty in books.holders(option).items()]
    books.post("expiry", option.symbol, lapsed)
    forget(books, option)


def to_exercise(books: ClearingBooks, option: Instrument) -> Counter[int]:
    """The long contracts that are not abandoned, and as negative numbers their assignment."""
    key = option.instrument_id
    longs = {a: q - books.abandoned.get((key, a), 0) for a, q in books.holders(option).items()}
    return _assigned(books, option, {account: qty for account, qty in longs.items() if qty > 0})


def gain_at_expiry(books: ClearingBooks, option: Instrument) -> Fraction:
    """By how much an expired option is in the money; negative if it is not."""
    spot = spot_of(books, option, at_expiry=True)
    return Fraction(0) if spot is None else _gain(option, spot)


def forget(books: ClearingBooks, option: Instrument) -> None:
    """Drop what was kept for the expiry of an option that has ended."""
    books.abandoned.drop(*(pair for pair in books.abandoned if pair[0] == option.instrument_id))
    books.price_waits.drop(("expiry", option.instrument_id))
    deliverables.set_extras(books, option, {})
    books.fixings.drop(option.instrument_id)
    books.fixing_sources.drop(option.instrument_id)
    books.equalised.drop(*(pair for pair in books.equalised if pair[0] == option.instrument_id))


def is_right(books: ClearingBooks, option: Instrument) -> bool:
    """Whether a rights issue hands it out."""
    return any(
        (one.kind, one.acquirer) == ("rights", option.instrument_id) and one.status != "canceled"
        for one in books.actions.values()
    )


def fixed_price(books: ClearingBooks, option: Instrument) -> Fraction:
    """The price that was fixed at expiry, in the option's present terms."""
    source = books.fixing_sources.get(key := option.instrument_id)
    paid = Fraction(*source.equalised) if source else 0
    above = (Fraction(*books.fixings[key]) - paid) / option.contract_multiplier
    return displayed(option, option.option.strike_price) + above


def spot_of(
    books: ClearingBooks, option: Instrument, *, at_expiry: bool = False
) -> Fraction | None:
    """The displayed price of what it delivers, per share; None if the underlying has none."""
    key = option.option.underlying_id
    own = at_expiry and books.final_prices.get(option.instrument_id)
    final = own or _final_price(books, key)
    if at_expiry and not final and option.instrument_id in books.fixings:
        return fixed_price(books, option)
    price = final or given_price(books, key) or books.market.held_mark(key)
    extras = 0 if own else deliverables.extras_price(books, option)
    return displayed(books.market.instruments[key], price) + extras if price else None


def given_price(books: ClearingBooks, key: int) -> int:
    """An underlying's final or supplied price, which takes precedence over its trades; else 0."""
    supplied = books.market.supplied.get(key)
    return _final_price(books, key) or (supplied.mark.mark_price if supplied else 0)


def _final_price(books: ClearingBooks, key: int) -> int:
    return books.final_prices.get(key, 0) if books.expiries.get(key, 0) <= books.now_ns else 0


def _pays_cash(books: ClearingBooks, option: Instrument) -> bool:
    asset = books.market.instruments[option.option.underlying_id]
    return (
        books.rules.of(option).cash_settled
        or exercises.contract_size(option, asset).denominator > 1
        or any(exercises.has_ended(books, one) for one, _ in exercises.sizes(books, option))
    )


def intrinsic(option: Instrument, spot: Fraction) -> Fraction:
    """What exercise gains per unit of the underlying."""
    return max(_gain(option, spot), Fraction(0))


def _gain(option: Instrument, spot: Fraction) -> Fraction:
    above = spot - displayed(option, option.option.strike_price)
    return above if option.option.option_type == OptionType.CALL else -above


def _assigned(books: ClearingBooks, option: Instrument, longs: Mapping[int, int]) -> Counter[int]:
    """Assign writers pro rata. Contracts that were deposited have their writer outside."""
    writers = {account: -qty for account, qty in books.holders(option).items() if qty < 0}
    contracts = Counter(longs)
    contracts.subtract(apportion(min(contracts.total(), sum(writers.values())), writers))
    return contracts


def _exercise(
    books: ClearingBooks, option: Instrument, contracts: Counter[int], spot: Fraction | None
) -> None:
    asset = books.market.instruments[option.option.underlying_id]
    size = exercises.contract_size(option, asset)
    payoff = 0 if spot is None else round(intrinsic(option, spot) * 10**option.price_decimals)
    strike = round(displayed(option, option.option.strike_price) * 10**asset.price_decimals)
    strike += asset.price_offset
    in_cash: Counter[int] = Counter()
    if _pays_cash(books, option):
        in_cash = contracts.copy()
    elif books.has_risk_model(option):
        in_cash = exercises.unfunded(books, option, contracts, strike, payoff)
    contracts.subtract(in_cash)
    closed = {account: -qty for account, qty in contracts.items() if qty}
    direction = -1 if option.option.option_type == OptionType.CALL else 1
    bought = {account: direction * qty * int(size) for account, qty in closed.items()}
    legs = purchase(option, {account: -qty for account, qty in in_cash.items()}, payoff)
    legs += purchase(option, closed, 0)
    parts = exercises.deliveries(books, option, bought, strike)
    legs += (leg for part in parts for leg in exercises.delivery(*part))
    if (
        books.has_rules_11(option)
        and not exercises.has_ended(books, asset)
        and spot
        and direction < 0
    ):
        price = round(spot * 10**asset.price_decimals)
        legs += exercises.payment_in_shares(books, option, in_cash, legs, (price, payoff))
    books.post("exercise", option.symbol, legs)
    for part in parts:
        exercises.defer_delivery(books, *part)
