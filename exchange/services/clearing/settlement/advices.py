"""Apply what an external depository reports."""

from __future__ import annotations

from fractions import Fraction

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.errors import ClientFault, invalid
from exchange.services.clearing import fields
from exchange.services.clearing.amounts import text
from exchange.services.clearing.books.history import HistoryFilter
from exchange.services.clearing.books.open_state import ClearingBooks, Plan
from exchange.services.clearing.books.records import HouseAccount, Leg, Obligation
from exchange.services.clearing.settlement.netting import allocate, settle_part


def accept(books: ClearingBooks, advice: pb.DepositoryAdvice) -> Plan:
    """Check a status advice or confirmation against its instruction."""
    one = _instructed(books, advice)

    def note() -> str:
        books.obligations.put(one.id, one).reason = advice.status
        return f"instruction {one.id}: {advice.status}"

    if advice.status:
        return note
    if one.date > books.head.date:
        raise fields.refused(f"early confirmation: instruction {one.id} is due on {one.date}")
    qty, amount = _matched(books, one, advice)

    def confirm() -> str:
        one.references += (f"{advice.reference} {advice.message_id}".rstrip(),)
        if one.is_rejected:
            one.reason = ""
        if qty == one.qty:
            currency = books.market.instruments[one.instrument].currency
            residue = Leg(HouseAccount.ROUNDING, currency, amount - one.amount)
            books.post("rounding", f"obligation {one.id}", [residue], HouseAccount.DEPOSITORY)
        settle_part(books, one, allocate(books, one, qty), amount=amount)
        return f"instruction {one.id}: {'partly settled' if one.parts else 'settled'}"

    return confirm


def _instructed(books: ClearingBooks, advice: pb.DepositoryAdvice) -> Obligation:
    number = advice.obligation_id
    one = books.obligations.get(number)
    if one is None and number:
        one = next(iter(books.history.obligations(HistoryFilter(), id=number)), None)
    if one is None or not one.is_external:
        raise ClientFault(
            "NOT_FOUND", f"unknown instruction {number}: it was not sent to an external depository"
        )
    if _is_duplicate(books, one, advice):
        name = advice.message_id or advice.transaction_id or advice.reference
        raise ClientFault(
            "ALREADY_EXISTS",
            f"duplicate confirmation {name!r} of instruction {number}; a further part needs its "
            "own BizMsgIdr, or a PrevslySttldQty",
        )
    if not one.parts:
        raise fields.refused(f"late message: instruction {number} is already {one.status}")
    return one


def _is_duplicate(books: ClearingBooks, one: Obligation, advice: pb.DepositoryAdvice) -> bool:
    """Two parts of equal content count as two only if their message ids differ."""
    if advice.reference in one.references:
        return True
    if advice.transaction_id in one.references:  # stored by 0.2.0, which kept no content
        instrument = books.market.instruments[one.instrument]
        stated = advice.previously_settled_qty or "0"
        size = (advice.is_face_amount and instrument.bond.face_value) or 1
        before = fields.number(stated, "PrevslySttldQty", instrument.qty_decimals)
        if before < abs(one.settled_qty) * size:
            return True
    is_own_message = advice.message_id and not advice.may_be_duplicate
    return any(
        (message_id and message_id == advice.message_id)
        or (content == advice.reference and not is_own_message)
        for content, _, message_id in (known.partition(" ") for known in one.references)
    )


def _matched(books: ClearingBooks, one: Obligation, advice: pb.DepositoryAdvice) -> tuple[int, int]:
    instrument = books.market.instruments[one.instrument]
    currency, decimals = instrument.currency, instrument.qty_decimals

    def mismatch(field: str, stated: str, expected: str) -> ClientFault:
        return invalid(field, f"{stated!r}, but instruction {one.id} expects {expected}")

    for field, stated, expected in (
        ("FinInstrmId", advice.security, (instrument.symbol, instrument.isin)),
        ("SfkpgAcct", advice.safekeeping_account, (books.market.members[one.member], "")),
        ("Ccy", advice.currency, (currency, "")),
    ):
        if stated not in expected:
            hint = "; set it with `exctl party set --safekeeping-account`" * (field == "SfkpgAcct")
            raise mismatch(field, stated, expected[0] + hint)
    size = (advice.is_face_amount and instrument.bond.face_value) or 1
    qty, odd = divmod(fields.number(advice.qty, "SttldQty", decimals), size)
    share = Fraction(qty, one.qty) if one.qty else Fraction(not qty)
    if odd or not 0 < share <= 1:
        raise mismatch(
            "SttldQty", advice.qty, f"up to {text(one.qty * size, decimals)} (negative = DELI)"
        )
    amount = fields.number(advice.amount, "SttldAmt")
    if abs(amount - one.amount * share) >= books.minor_unit(currency):
        raise mismatch("SttldAmt", advice.amount, text(books.rounded(currency, one.amount * share)))
    return qty, amount
