"""What a manual price that is far from the valuation price would pay."""

from __future__ import annotations

from exchange.api.v1.clearing_service_pb2 import PreviewClearingPriceRequest
from exchange.model.market.far_price import distance_text, settlement_text
from exchange.model.market.instrument import Instrument
from exchange.model.venue.findings import some_of
from exchange.services.clearing import fields
from exchange.services.clearing.amounts import ONE, text, value_at
from exchange.services.clearing.assets import deliverables, expiry, options
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.valuation_price import open_interest, price_of


def impact(request: PreviewClearingPriceRequest, books: ClearingBooks) -> str:
    """Empty for a near price, and if nothing is left to pay, as before a retry."""
    if not request.obligation_id:
        return _of_final_price(books, books.market.instrument(request.symbol), request.price)
    one = books.obligations.get(request.obligation_id)
    if one is None or one.qty >= 0:
        return ""
    listed = books.market.instruments[one.instrument]
    prices = fields.price(request.price, listed), price_of(books, listed)
    then, now = (text(-one.qty * value_at(listed, price)) for price in prices)
    far = distance_text(listed, "price", *prices)
    return far and (
        f"{far}. {books.market.members[one.member]} would pay {then} {listed.currency} "
        f"instead of {now} for all {text(-one.qty, listed.qty_decimals)} {listed.symbol}."
    )


def _of_final_price(books: ClearingBooks, contract: Instrument, given: str) -> str:
    is_own, settled, _ = expiry.settled_by(books, contract)
    priced = books.market.instruments.get(contract.option.underlying_id, contract)
    new, last = fields.price(given, priced), price_of(books, priced)
    last += round(deliverables.extras_price(books, contract) * 10**priced.price_decimals)
    far, effects = distance_text(priced, "final price", new, last), []
    if not (far and (is_own or settled)):
        return ""
    if priced is not contract:
        settled = [contract]
    elif is_own:
        effects.append(settlement_text(contract, open_interest(books, contract), new - last))
        settled += [
            option
            for option in options.written_on(books, contract)
            if option.expiry_ts_ns >= contract.expiry_ts_ns and option not in settled
        ]
    if settled:
        then, now = (sum(_payoff(books, one, at) for one in settled) for at in (new, last))
        effects.append(
            f"the long positions in {some_of([one.symbol for one in settled])} are worth "
            f"{text(then)} {contract.currency} instead of {text(now)}"
        )
    return f"{far}. At settlement, {', and '.join(effects)}."


def _payoff(books: ClearingBooks, option: Instrument, price: int) -> int:
    spot = options.displayed(books.market.instruments[option.option.underlying_id], price)
    each = options.intrinsic(option, spot) * option.contract_multiplier * ONE
    return round(each * open_interest(books, option) / int(10**option.qty_decimals))
