"""Validate, schedule and withdraw corporate actions."""

from __future__ import annotations

from fractions import Fraction

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.errors import ClientFault, invalid
from exchange.model.enums import AssetClass, InstrumentStatus, OptionType
from exchange.model.market.corporate_action import RATIO_MAX, RATIO_TERM_MAX, is_ratio
from exchange.model.market.instrument import SYMBOL_PATTERN, Instrument
from exchange.model.notation.spelling import one_of
from exchange.model.versions.rules_version import RULES_9, RULES_10
from exchange.services.clearing import fields
from exchange.services.clearing.amounts import text
from exchange.services.clearing.assets import (
    action_dates,
    baskets,
    corporate_actions,
    distributions,
    options,
)
from exchange.services.clearing.books.open_state import ClearingBooks, Plan
from exchange.services.clearing.books.records import CorporateActionRecord
from exchange.services.clearing.calendars import date_at

TERMS = {
    "cash_dividend": ["amount"],
    "special_dividend": ["amount"],
    "stock_dividend": ["ratio"],
    "split": ["ratio"],
    "merger": ["amount", "ratio and new_symbol", "amount and ratio and new_symbol"],
    "symbol_change": ["new_symbol"],
    "spin_off": ["ratio and new_symbol"],
    "rights": ["ratio and new_symbol"],
    "write_off": [""],
}
_PERCENTAGES = {
    "withholding_percent": ("cash_dividend", "special_dividend"),
    "cost_percent": distributions.KINDS,
}


def announce(books: ClearingBooks, request: pb.AnnounceCorporateActionRequest) -> Plan:
    """Check a corporate action."""
    terms = request.action
    kind = one_of(terms.kind, TERMS, "kind")
    instrument = _active(books, terms.symbol, is_share=kind != "symbol_change")
    given = " and ".join(name for name in ("amount", "ratio", "new_symbol") if getattr(terms, name))
    if given not in TERMS[kind]:
        wanted = ", or ".join(TERMS[kind]) or "no terms"
        raise invalid("action", f"a {kind} takes {wanted}; got {given or 'none'}")
    action = CorporateActionRecord(
        len(books.actions) + 1,
        kind,
        instrument.instrument_id,
        instrument.symbol,
        *(books.head.date, "", "", ""),
        new_symbol=terms.new_symbol.upper(),
    )
    _read_numbers(books, instrument, action, terms)
    if action.new_symbol:
        _check_new_symbol(books, instrument, action)
    action_dates.set_dates(books, action, terms)
    if kind in distributions.KINDS:
        _check_distribution(books, instrument, action)
    if obstacle := baskets.shard_obstacle(books, action):
        raise fields.refused(obstacle)
    for other in books.actions.ordered():
        same = (other.instrument, other.kind, other.ex_date) == (
            action.instrument,
            kind,
            action.ex_date,
        )
        is_another = kind in distributions.KINDS and other.acquirer != action.acquirer
        if same and not is_another and other.status != "canceled":
            raise ClientFault(
                "ALREADY_EXISTS",
                f"action {other.id} is already a {kind} of {other.symbol} that day",
            )

    def apply() -> str:
        books.actions.put(action.id, action)
        corporate_actions.advance(books)
        warnings = action_dates.warnings(books, action)
        return (
            f"action {action.id}: {kind} of {action.symbol}, ex {action.ex_date}, "
            f"record {action.record_date}, pay {action.pay_date}"
        ) + "".join(f"; warning: {one}" for one in warnings)

    return apply


def cancel(books: ClearingBooks, request: pb.CancelCorporateActionRequest) -> Plan:
    """Check the withdrawal of an action."""
    action = books.actions.get(request.action_id)
    if action is None:
        raise ClientFault("NOT_FOUND", f"there is no corporate action {request.action_id}")
    if action.status != "announced":
        raise fields.refused(f"action {action.id} is already {action.status}")

    def apply() -> str:
        books.actions.put(action.id, action).status = "canceled"
        books.price_waits.drop(("action", action.id))
        return f"canceled action {action.id}"

    return apply


def _active(books: ClearingBooks, symbol: str, *, is_share: bool) -> Instrument:
    found = books.market.instrument(symbol)
    if found.status == InstrumentStatus.RETIRED:
        raise fields.refused(f"{found.symbol} is retired")
    if is_share and (
        found.base_asset or found.asset_class not in {AssetClass.EQUITY, AssetClass.CRYPTO}
    ):
        raise fields.refused(f"{found.symbol} is a contract, bond or spot pair, not a share")
    return found


def _read_numbers(
    books: ClearingBooks,
    instrument: Instrument,
    action: CorporateActionRecord,
    terms: pb.CorporateAction,
) -> None:
    kind = action.kind
    if terms.amount:
        action.amount = fields.number(terms.amount, "amount")
        price = books.market.unit_value(instrument) * 10**instrument.qty_decimals
        if action.amount <= 0:
            hint = "; for worthless shares, announce a write_off" if kind == "merger" else ""
            raise invalid("amount", f"{terms.amount} must be positive{hint}")
        if kind != "merger" and 0 < price <= action.amount:
            raise invalid("amount", f"{terms.amount} must be below the price, {text(price)}")
    if terms.ratio:
        action.ratio = fields.ratio(terms.ratio).as_integer_ratio()
    if kind in {"split", "stock_dividend"}:
        factor = Fraction(*action.ratio) + (kind == "stock_dividend")
        version = RULES_10 if books.has_risk_model(instrument) else RULES_9
        if factor == 1 or not is_ratio(*factor.as_integer_ratio(), version):
            most = RATIO_TERM_MAX if version == RULES_10 else RATIO_MAX
            raise invalid(
                "ratio",
                f"{terms.ratio} must change the shares by a factor of at most {RATIO_MAX:,}, "
                f"in terms up to {most:,} under rules version {version}",
            )
    for name, kinds in _PERCENTAGES.items():
        if stated := getattr(terms, name):
            if kind not in kinds:
                raise invalid(name, f"is for a {' or '.join(kinds)}, not a {kind}")
            setattr(action, name, text(int(fields.percent(stated, name) * 10**11), 9))


def _check_distribution(
    books: ClearingBooks, share: Instrument, action: CorporateActionRecord
) -> None:
    new, price = books.market.instruments[action.acquirer], books.market.mark(share)
    if action.kind == "spin_off":
        if price and distributions.value(books, action) >= options.displayed(share, price):
            raise fields.refused(
                f"the {new.symbol} for one {share.symbol} would be worth more than that; "
                "check the ratio and the reference prices"
            )
    elif not books.has_risk_model(share):
        raise fields.refused("rights need rules version 10: run `exctl cluster upgrade`")
    elif books.holders(new) or options.is_right(books, new):
        raise fields.refused(f"{new.symbol} is in use; list a new instrument for the rights")
    elif date_at(new.expiry_ts_ns, books.rules.zone) < action.ex_date:
        raise invalid("new_symbol", f"{new.symbol} expires before the ex-date, {action.ex_date}")


def _check_new_symbol(
    books: ClearingBooks, instrument: Instrument, action: CorporateActionRecord
) -> None:
    symbol = action.new_symbol
    if action.kind == "rights":
        right = _active(books, symbol, is_share=False)
        terms = right.option.underlying_id, right.option.option_type
        if terms != (action.instrument, OptionType.CALL):
            raise invalid(
                "new_symbol",
                f"{symbol} must be a call on {action.symbol}, whose strike is the subscription "
                "price and whose expiry ends the offer",
            )
        action.acquirer = right.instrument_id
    elif action.kind in {"merger", "spin_off"}:
        acquirer = _active(books, symbol, is_share=True)
        if acquirer is instrument or acquirer.currency != instrument.currency:
            raise invalid("new_symbol", f"{symbol} must be another share in {instrument.currency}")
        if not books.market.mark(acquirer):
            raise fields.refused(f"{symbol} needs a reference price, for cash in lieu")
        action.acquirer = acquirer.instrument_id
    elif not SYMBOL_PATTERN.fullmatch(symbol):
        raise invalid("new_symbol", f"{symbol!r} must be 1 to 32 of A-Z 0-9 . _ - / : &")
    elif any(other.symbol == symbol for other in books.market.instruments.values()):
        raise ClientFault("ALREADY_EXISTS", f"the symbol {symbol} is in use")
