"""The end of options, futures and bonds."""

from __future__ import annotations

from fractions import Fraction

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.errors import invalid
from exchange.model.enums import AssetClass
from exchange.model.market.instrument import Instrument
from exchange.model.venue.findings import some_of
from exchange.services.clearing import fields
from exchange.services.clearing.assets import bonds, options, precedence
from exchange.services.clearing.books import fenced
from exchange.services.clearing.books.open_state import ClearingBooks, Plan
from exchange.services.clearing.books.records import QueuedCommand
from exchange.services.clearing.calendars import add_days, date_at, end_ns
from exchange.services.clearing.settlement.fails import purchase
from exchange.services.clearing.settlement.netting import open_in, settle


def due_times(books: ClearingBooks) -> dict[int, int]:
    """When each live instrument is finally settled.

    An option waits for its price, for earlier corporate actions, and for exercises that the engine
    can still accept.
    """
    waiting = precedence.held_expiries(books)
    waiting.update(key for kind, key in books.price_waits if kind == "expiry")
    delay_ns = precedence.delay_ns(books)
    due = {key: at_ns + delay_ns for key, at_ns in books.expiries.items() if key not in waiting}
    for key in due.keys() & {one.option for one in books.exercises.values()}:
        if fence_ns := _fence_ns(books, books.market.instruments[key]):
            due[key] = max(due[key], fence_ns)
        else:
            del due[key]
    return due


def _fence_ns(books: ClearingBooks, option: Instrument) -> int:
    """From when in the books' time its engine refuses an exercise; 0 if it has no fence."""
    known_ns = books.head.fence_delays.get(books.shard_of(option.instrument_id))
    if known_ns is None or not books.has_fences(option):
        return 0
    delay_ns = max(known_ns, precedence.delay_ns(books))  # a new one may be on its way
    return option.expiry_ts_ns + delay_ns + books.head.ahead_ns


def fixing_times(books: ClearingBooks) -> dict[int, int]:
    """When the price is fixed that decides each option: at expiry, not after the delay."""
    instruments = books.market.instruments
    again = {key for key, source in books.fixing_sources.items() if source.is_provisional}
    again -= precedence.held_expiries(books)
    return {
        key: at_ns
        for key, at_ns in books.expiries.items()
        if instruments[key].option.underlying_id
        and (key not in books.fixings or key in again)
        and books.has_risk_model(instruments[key])
    }


def fall_due(books: ClearingBooks, instrument: Instrument) -> None:
    """Expire an instrument whose time has come. A bond waits for a business day."""
    maturity = date_at(instrument.expiry_ts_ns)
    day = bonds.pay_day(books, instrument, maturity) if instrument.bond.face_value else maturity
    if day > max(maturity, books.head.date):
        start_ns = end_ns(add_days(day, -1), books.rules.zone)
        books.expiries.put(instrument.instrument_id, start_ns - precedence.delay_ns(books))
    else:
        expire(books, instrument)


def expire(books: ClearingBooks, instrument: Instrument, spot: Fraction | None = None) -> None:
    """Make the last payments and retire the instrument, upon which the engine settles a future.

    `spot` overrides the price of an option's underlying.
    """
    if instrument.asset_class == AssetClass.FUTURE:  # one command, which can wait for a price
        _expire(books, instrument, spot)
        return
    with fenced.in_sequence(books, instrument.instrument_id, *books.market.delivered(instrument)):
        _expire(books, instrument, spot)


def _expire(books: ClearingBooks, instrument: Instrument, spot: Fraction | None) -> None:
    key, price = instrument.instrument_id, 0
    books.expiries.drop(key)
    if instrument.option.underlying_id:
        options.expire(books, instrument, spot)
    elif instrument.bond.face_value:
        bonds.pay_coupon(books, instrument, final=True)
        for one in open_in(books, instrument):
            settle(books, one)
        returned = {account: -qty for account, qty in books.holders(instrument).items()}
        par = 100 * 10**instrument.price_decimals
        books.post("redemption", instrument.symbol, purchase(instrument, returned, par))
    elif instrument.asset_class == AssetClass.FUTURE:
        price = books.final_prices.get(key, 0)
    books.command("retire", f"expiry of {instrument.symbol}", instrument=key, price=price)


def settled_by(
    books: ClearingBooks, contract: Instrument
) -> tuple[bool, list[Instrument], dict[str, QueuedCommand]]:
    """What a final price settles: the contract itself, waiting options, and refused retirements."""
    withheld = {
        key: effect
        for key, effect in books.effects.items()
        if effect.action == "retire"
        and effect.arguments["instrument"] == contract.instrument_id
        and effect.error
        and contract.asset_class == AssetClass.FUTURE
    }
    waiting = [
        option
        for option in (contract, *options.written_on(books, contract))
        if ("expiry", option.instrument_id) in books.price_waits
        if option is contract or option.instrument_id not in books.market.extras
    ]
    is_live = contract.instrument_id in books.expiries and contract.asset_class != AssetClass.BOND
    has_expired = contract.expiry_ts_ns <= books.now_ns
    is_own = withheld or (is_live and (has_expired or not waiting))
    return bool(is_own), waiting, withheld


def _refuse_before_adjustment(books: ClearingBooks, option: Instrument) -> None:
    """Nobody could tell whether such a price is that of a share before or after the action."""
    last_day = date_at(option.expiry_ts_ns, books.rules.zone)
    for action in books.actions.ordered() if books.has_fences(option) else ():
        is_ahead = action.status == "announced" and action.ex_date <= last_day
        adjusts = action.kind not in {"cash_dividend", "symbol_change"}
        if is_ahead and adjusts and action.instrument in books.market.delivered(option):
            raise fields.refused(
                f"{option.symbol} will be adjusted for the {action.kind} of {action.symbol} on "
                f"{action.ex_date}; state its final price after that"
            )


def stated_prices(books: ClearingBooks, request: pb.SetFinalPriceRequest) -> dict[int, int]:
    """The `final_prices` that a request sets. Raises ClientFault."""
    contract = books.market.instrument(request.symbol)
    is_own, waiting, _ = settled_by(books, contract)
    if not (is_own or waiting):
        raise fields.refused(f"{contract.symbol} is not a future or option that awaits expiry")
    _refuse_before_adjustment(books, contract)
    priced = books.market.instruments.get(contract.option.underlying_id, contract)
    price = fields.price(request.price, priced)
    if is_own and priced is contract and price % contract.tick_size:
        raise invalid("price", f"{request.price} is not a multiple of the tick size")
    return {one.instrument_id: price for one in ([contract, *waiting] if is_own else waiting)}


def set_final_price(books: ClearingBooks, request: pb.SetFinalPriceRequest) -> Plan:
    """Check a final settlement price. It also settles the contracts that wait for it."""
    stated, contract = stated_prices(books, request), books.market.instrument(request.symbol)
    is_own, waiting, withheld = settled_by(books, contract)
    priced = books.market.instruments.get(contract.option.underlying_id, contract)

    def apply() -> str:
        for number, price in stated.items():
            books.final_prices.put(number, price)
        for option in waiting:
            books.price_waits.drop(("expiry", option.instrument_id))
            if 0 < due_times(books).get(option.instrument_id, 0) <= books.now_ns:
                expire(books, option)
        for key, effect in withheld.items():
            effect.attempt, effect.error = effect.attempt + 1, ""
            effect.arguments["price"] = stated[contract.instrument_id]
            books.effects.put(key, effect)
        what = contract.symbol if is_own else some_of([option.symbol for option in waiting])
        name = "its deliverable" if contract.instrument_id in books.market.extras else priced.symbol
        return f"{what} will settle with {name} at {request.price}"

    return apply
