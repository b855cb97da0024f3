"""Expiry and dividends as engine commands, for markets that run without a clearing service."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from exchange.engine.port import Engine, PositionView
from exchange.model.command import Command
from exchange.model.enums import AssetClass, OptionType
from exchange.model.market.corporate_action import ApplyExDate, ExerciseOption
from exchange.model.market.instrument import Instrument
from exchange.model.money.transfer import OUTSIDE, Transfer, TransferLeg
from exchange.model.notation.price_scale import PriceScale
from exchange.model.wire.codec import encode_command

Signature = Callable[[], tuple[str, str]]
"""Gives the request id and the operator of the next command."""


def settlement(engine: Engine, expired: Instrument, by: Signature) -> Iterator[Command]:
    """Close every position at the marks. Apply each command before taking the next.

    An option in the money is exercised, in cash if its holder cannot take or make delivery.
    Raises ValueError.
    """
    key, is_future = expired.instrument_id, expired.asset_class == AssetClass.FUTURE
    if not (is_future or expired.option.underlying_id):
        raise ValueError(f"{expired.symbol} is neither a future nor an option with an underlying")
    if not 0 < expired.expiry_ts_ns <= engine.now_ns:
        raise ValueError(f"{expired.symbol} has not expired; advance the clock to its expiry")
    if not is_future and _holders(engine, key) and _is_in_the_money(engine, expired):
        for account_id, _, qty in _holders(engine, key):
            if qty > 0:
                command = ExerciseOption(account_id, key, qty, 0, *by(), "expiry")
                outcome = engine.foresee(encode_command(command))
                in_cash = int(bool(outcome and outcome.reason))
                yield ExerciseOption(account_id, key, qty, in_cash, *by(), "expiry")
    for account_id, _, qty in _holders(engine, key):
        price = _mark(engine, expired) if is_future else 0
        legs = (
            TransferLeg(account_id, key, -qty, price, ""),
            TransferLeg(OUTSIDE, key, qty, price, ""),
        )
        yield Transfer(1, legs, *by(), "expiry")


def dividend(
    engine: Engine, share: Instrument, amount: int, by: Signature, *, adjust: bool = True
) -> Iterator[Command]:
    """Pay `amount` price units per share. With `adjust`, the share first goes ex-dividend."""
    if adjust:
        yield ApplyExDate(share.instrument_id, 1, 1, amount, *by(), "dividend")
    for account_id, _, qty in _holders(engine, share.instrument_id):
        cash = qty * amount * share.cash_scale
        parties = (account_id, cash), (OUTSIDE, -cash)
        legs = tuple(TransferLeg(party, 0, units, 0, share.currency) for party, units in parties)
        yield Transfer(1, legs, *by(), "dividend")


def _holders(engine: Engine, instrument_id: int) -> list[PositionView]:
    return [row for row in engine.positions(0) if row.instrument_id == instrument_id]


def _mark(engine: Engine, instrument: Instrument) -> int:
    view = engine.instrument_risk(instrument.instrument_id)
    if view is None or not view.mark:
        raise ValueError(f"{instrument.symbol} has no price to settle at; set its mark")
    return view.mark


def _is_in_the_money(engine: Engine, option: Instrument) -> bool:
    listed = (view.instrument for view in engine.instruments())
    underlying = next(one for one in listed if one.instrument_id == option.option.underlying_id)
    spot = PriceScale.of(underlying).decimal(_mark(engine, underlying))
    strike = PriceScale.of(option).decimal(option.option.strike_price)
    return spot > strike if option.option.option_type == OptionType.CALL else spot < strike
