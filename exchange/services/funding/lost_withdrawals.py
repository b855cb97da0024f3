"""Books a paid withdrawal of which the venue has no record, on the word of staff."""

from __future__ import annotations

from exchange.api.v1 import funding_service_pb2 as pb
from exchange.errors import ClientFault, invalid
from exchange.model.money.payments import WITHDRAWAL, withdrawal_id_in
from exchange.model.store.namespaces import LOST_PAYOUTS
from exchange.model.venue.findings import some_of
from exchange.rpc.translate.money import cash_bound, cash_text
from exchange.services.funding.accounts import named_owner
from exchange.services.funding.config import MANUAL
from exchange.services.funding.decisions import staff_step
from exchange.services.funding.payment import (
    BOOKED_LATE,
    COMPLETED,
    FIXED_NOTES,
    UNDONE,
    Payment,
    payment_id,
)
from exchange.services.funding.payouts import Payouts
from exchange.services.funding.terms import Terms, line, terms_of

_NOT_LOST = "the venue has it already; if it is not completed, use `exctl funding settle`"


async def book(payouts: Payouts, request: pb.BookLostWithdrawalRequest, by: str) -> Payment:
    """Debit the account and the custodian in one step. Runs inside `Books.exclusively`."""
    step = staff_step(request.request_id, "book", by)
    lost = await _checked_withdrawal(payouts, request)
    known = await payouts.books.find(lost.id)
    if known and known.last_request == step["last_request"]:
        return known
    if known:
        raise known.conflict(_NOT_LOST)
    await _refuse_repeat(payouts, request, lost)
    booked = await payouts.books.change(lost, is_unnoticed=True, **step)
    await payouts.lost.update()
    return booked


async def sentence(payouts: Payouts, request: pb.BookLostWithdrawalRequest) -> str:
    """What a second approver reads. Raises ClientFault."""
    lost = await _checked_withdrawal(payouts, request)
    for known in await payouts.books.where(id=lost.id):
        raise known.conflict(_NOT_LOST)
    doubt = await _refuse_repeat(payouts, request, lost)
    terms = terms_of(payouts.books.ctx.records, lost.asset)
    named = f"as withdrawal {lost.id}" if request.id else "without a payment id"
    warning = doubt and f" Warning: {doubt}."
    return (
        f"Debit {lost.owner} with {terms.text(lost.net)} that custodian {lost.custodian} has paid "
        f"{named}, and a fee of {terms.text(lost.fee)}. This may overdraw the account.{warning}"
    )


async def _refuse_repeat(
    payouts: Payouts, request: pb.BookLostWithdrawalRequest, lost: Payment
) -> str:
    """Names the withdrawals that may be the same payout; refuses unless the request denies that.

    It does so with the id of the newest equal one. A booking becomes the newest itself, so the
    same confirmation never serves twice.
    """
    own = await payouts.books.where(kind=WITHDRAWAL, account_id=lost.account_id, asset=lost.asset)
    equal = [one for one in own if one.net == lost.net and one.state not in UNDONE]
    # A payout that quotes an id can only be one that staff have booked without that id.
    suspects = [one.id for one in equal if one.note in FIXED_NOTES or not request.id.strip()]
    if not suspects:
        return ""
    doubt = (
        f"this payout may be on record as {some_of(suspects)}; the open or completed withdrawals "
        f"of {cash_text(lost.net)} {lost.asset} by {lost.owner} number {len(equal)}"
    )
    if withdrawal_id_in(request.differs_from.strip()) == equal[-1].id:
        return doubt
    raise ClientFault(
        "CONFLICT",
        f"{doubt}. If it is on record, book nothing: settle an open withdrawal as completed (if "
        "that is refused, approve and claim it first, without paying), and release the payout's "
        f"id if that has a stop. If it is not, add `--differs-from {equal[-1].id}`",
    )


async def _checked_withdrawal(payouts: Payouts, request: pb.BookLostWithdrawalRequest) -> Payment:
    """The withdrawal that a request describes. Raises ClientFault."""
    ctx = payouts.books.ctx
    await ctx.home.sync()
    terms = terms_of(ctx.records, request.asset)
    member = line(request.member, "member", required=True)
    owner = named_owner(ctx, f"{member}/{request.account}")
    paid = terms.checked_amount(request.net_amount, "net_amount")
    if not paid:
        raise invalid("net_amount", "must be above 0; give what the custodian has paid")
    fee = terms.checked_amount(request.fee, "fee") if request.fee else terms.withdrawal_fee
    key = await _checked_id(payouts, request, terms)
    stop = ctx.records.get(LOST_PAYOUTS, key)
    payer = stop.value.decode(errors="replace") if stop else ""
    return Payment(
        key,
        WITHDRAWAL,
        *owner,
        terms.asset,
        amount=cash_bound(cash_text(paid + fee), "net_amount"),
        fee=fee,
        state=COMPLETED,
        custodian=payer or terms.custodian,
        network=terms.network,
        note=BOOKED_LATE,
    )


async def _checked_id(payouts: Payouts, request: pb.BookLostWithdrawalRequest, terms: Terms) -> str:
    """The id keeps a payout from being booked again when a statement or a callback names it."""
    if not (given := line(request.id, "id")):
        if terms.custodian != MANUAL:
            raise invalid("id", f"is required; take it from custodian {terms.custodian}")
        if stopped := payouts.lost.in_force():
            raise invalid("id", f"is required until {stopped[0]} is booked, which may be this one")
        return payment_id(WITHDRAWAL, "lost", request.request_id)
    if not (key := withdrawal_id_in(given)):
        raise invalid("id", f"{given[:50]!r} is not a W with 24 hex digits; give the payment id")
    await payouts.lost.refuse_typo(key, terms.asset, "id")
    return key
