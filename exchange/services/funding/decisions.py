"""What staff decide about a payment. Each function runs inside `Books.exclusively`."""

from __future__ import annotations

from functools import partial
from typing import Any

from exchange.api.v1 import funding_service_pb2 as pb
from exchange.errors import ClientFault, invalid
from exchange.model.money.payments import DEPOSIT
from exchange.model.notation.spelling import one_of
from exchange.model.versions.rules_version import RULES_12
from exchange.rpc.access.account_stops import require_no_stop
from exchange.rpc.access.permissions import denied
from exchange.services.funding.accounts import (
    PayoutsWait,
    named_owner,
    refused,
    require_open,
    withdrawable,
)
from exchange.services.funding.config import MANUAL
from exchange.services.funding.custody import CustodyUnavailable, HttpCustodian, Outcome
from exchange.services.funding.payment import (
    APPROVED,
    COMPLETED,
    FAILED,
    PENDING,
    REJECTED,
    REVERSED,
    REVIEW,
    SENDING,
    UNKNOWN,
    Payment,
    digest,
)
from exchange.services.funding.payouts import Payouts
from exchange.services.funding.reversals import reverse
from exchange.services.funding.schema import PAYMENTS
from exchange.services.funding.stops import is_short
from exchange.services.funding.terms import line, terms_of

UNSENT = "unsent"


async def review(payouts: Payouts, request: pb.ReviewPaymentRequest, by: str) -> Payment:
    """Approve, reject or claim."""
    books, ctx = payouts.books, payouts.books.ctx
    decision = one_of(request.decision, ("approve", "reject", "claim"), "decision")
    note = line(request.note, "note", required=decision == "reject")
    one, step = await books.get(request.id), staff_step(request.request_id, decision, by)
    change = partial(books.change, one, **step)
    if one.last_request == step["last_request"]:
        return one
    if decision == "claim":
        if one.custodian in payouts.custodians:
            raise one.conflict(f"custodian {one.custodian} pays it")
        return await _claim(payouts, one, line(request.last_paid, "last_paid"), step)
    if request.last_paid:
        raise invalid("last_paid", "only a claim takes it; leave it out")
    if decision == "approve" and not one.account_id:
        await ctx.home.sync()
        return await change(account_id=named_owner(ctx, one.owner).account_id)
    if decision == "reject" and one.state in {REVIEW, APPROVED}:
        payouts.start_holds.require_refundable(one)
        return await change(state=one.undone_as or REJECTED, note=note)
    if one.state != REVIEW:
        raise one.conflict("it is not in review")
    if one.kind == DEPOSIT:
        return await change(state=COMPLETED, note=note)
    if by == one.requester and not ctx.auth.is_open:
        raise denied(f"{by} requested this withdrawal; another person must approve it")
    await ctx.home.sync()
    try:
        require_open(ctx, one.owner)
        require_no_stop(ctx.records, one.member, one.account)
    except ClientFault as hold:
        why = f"{one.id} cannot be approved: {hold.message}; resolve that first, or reject it"
        raise ClientFault(hold.reason, why) from None
    await withdrawable(ctx, one)  # a bust or restore may have left the account in debt
    await payouts.own_money.require_equity(one)
    return await change(state=APPROVED, is_approved=True, note=note)


def checked_outcome(request: pb.SettlePaymentRequest) -> tuple[str, str, str]:
    """The outcome, reference and note of a request. Raises ClientFault."""
    outcome = one_of(request.outcome, (COMPLETED, FAILED, UNSENT, REVERSED), "outcome")
    reference = line(request.reference, "reference", required=outcome == COMPLETED)
    if outcome == REVERSED and request.amount:
        raise invalid("amount", "a deposit is reversed in full; leave it out")
    if outcome == REVERSED and request.id.startswith("W"):
        raise invalid("outcome", "only a deposit is reversed; enter returned money as a deposit")
    return outcome, reference, line(request.note, "note", required=outcome in {FAILED, REVERSED})


async def _claim(payouts: Payouts, one: Payment, last_paid: str, step: dict[str, Any]) -> Payment:
    """Customers read the same refusals as notes, so only staff are pointed to the stops."""
    if one.state == APPROVED:
        is_lost = await payouts.lost.check_last_paid(one, last_paid)
        one = await payouts.books.get(one.id)
        if is_lost:
            raise _lost_payout(one, last_paid.capitalize())
    try:
        return await payouts.hand_over(one, **step)
    except PayoutsWait as fault:
        hint = "`exctl funding stops` and `exctl status` say why"
        raise ClientFault(fault.reason, f"{fault.message}; {hint}") from fault


def _lost_payout(claimed: Payment, paid: str) -> ClientFault:
    why = f"do not pay {claimed.id}: the venue has no record of sending {paid}"
    steps = "follow the alarms in `exctl status`"
    if claimed.state != UNKNOWN:
        return refused(f"{why}, so all payouts are stopped; {steps}")
    return ClientFault(
        "CONFLICT",
        f"{why}, so it has paused all withdrawals and made the open ones unknown. Look each of "
        f"`exctl withdrawal list --state unknown` up at the bank, run `exctl funding settle ID` "
        f"with completed or unsent, and {steps}",
    )


async def settle(payouts: Payouts, request: pb.SettlePaymentRequest, by: str) -> Payment:
    """Record an outcome. An automatic custodian must confirm a failure."""
    outcome, reference, note = checked_outcome(request)
    one, step = await payouts.books.get(request.id), staff_step(request.request_id, outcome, by)
    if one.last_request == step["last_request"]:
        return one
    if one.kind == DEPOSIT:
        return await _settle_deposit(payouts, one, request, step)
    if request.amount:
        raise invalid("amount", "only a deposit's can change; leave it out")
    # A statement can show a payment whose claim was rolled back.
    is_missed = one.state == APPROVED and is_short(payouts.books.ctx.records, one.asset)
    is_doubted = one.custodian not in payouts.custodians and (
        is_missed or payouts.start_holds.doubts(one)
    )
    is_lost = one.id in payouts.lost.in_force()
    is_stated = outcome == COMPLETED and not one.unbooked and (is_doubted or is_lost)
    custodian = payouts.custodians.get(one.custodian)
    is_reverted = (one.state, outcome) == (COMPLETED, FAILED) and isinstance(
        custodian, HttpCustodian
    )
    if is_reverted and payouts.books.ctx.directory.rules_version < RULES_12:
        raise ClientFault(  # until then the venue can go back to 0.4.0, which would debit it again
            "RULES_VERSION_TOO_OLD",
            f"refunding the completed withdrawal {one.id} needs rules version {RULES_12}; run "
            f"`exctl cluster upgrade`, or have {one.custodian} report the money as a deposit",
        )
    if one.state not in {SENDING, UNKNOWN} and not (is_stated or is_reverted):
        is_returned = (one.state, outcome) == (COMPLETED, FAILED)
        remedy = "; if the money came back, enter it as a deposit" if is_returned else ""
        raise one.conflict(f"only one that is sending or unknown can be settled{remedy}")
    if outcome == COMPLETED:
        return await payouts.apply(Outcome(one.id, "completed", reference), **step)
    if outcome == UNSENT:
        if custodian or not one.address:
            raise one.conflict("it cannot go back to review; settle it as failed")
        return await payouts.books.change(one, state=REVIEW, is_approved=False, **step)
    if custodian:
        try:
            # `cancel` also fails an id that the custodian has forgotten, or that staff paid.
            answer = await custodian.withdrawal("status" if is_reverted else "cancel", one)
        except CustodyUnavailable as error:
            raise refused(f"{one.id} may have been paid, so it is not refunded: {error}") from error
        if answer.status != FAILED:
            why = f"reports it as {answer.status}" if is_reverted else "did not cancel it"
            raise (await payouts.apply(answer)).conflict(f"{one.custodian} {why}")
    if is_reverted:
        return await payouts.books.change(one, state=FAILED, undone_as=COMPLETED, note=note, **step)
    return await payouts.apply(Outcome(one.id, "failed", reason=note), **step)


async def _settle_deposit(
    payouts: Payouts, one: Payment, request: pb.SettlePaymentRequest, step: dict[str, str]
) -> Payment:
    books, (outcome, reference, note) = payouts.books, checked_outcome(request)
    if outcome == UNSENT:
        raise invalid("outcome", "a deposit is completed, failed or reversed")
    if outcome == REVERSED:
        if one.state != COMPLETED:
            raise one.conflict("only a credited deposit can be reversed")
        return await reverse(books, one, note=note, **step)
    is_automatic = one.custodian in payouts.custodians
    if (one.state, outcome) == (REVERSED, COMPLETED):
        if is_automatic and request.amount:
            raise invalid("amount", f"{one.custodian} has reported it; leave it out")
        reference = one.reference if is_automatic and one.reference else reference
    elif one.state != PENDING or is_automatic:
        raise one.conflict(f"staff settle only pending deposits of the {MANUAL} custodian")
    if outcome == FAILED:
        return await books.change(one, state=FAILED, note=note, **step)
    is_same = (PAYMENTS.c.reference == reference) | (PAYMENTS.c.reference_key == digest(reference))
    if same := await books.where(is_same, kind=DEPOSIT, asset=one.asset, state=COMPLETED):
        message = f"this reference was credited as {same[0].id}"  # an approval logs its refusal
        raise ClientFault("ALREADY_EXISTS", message, field="reference")
    terms = terms_of(books.ctx.records, one.asset)
    amount = terms.amount(request.amount, 0, one.fee) if request.amount else one.amount
    return await books.change(
        one, state=COMPLETED, amount=amount, reference=reference, note=note, **step
    )


def staff_step(request_id: str, what: str, by: str) -> dict[str, str]:
    """The fields of a payment that record who changed it, and let a retry succeed."""
    key = digest(line(request_id, "request_id", required=True), what, by)
    return {"handler": by, "last_request": key}
