"""Applies the signed callbacks of custodians."""

from __future__ import annotations

from functools import partial

import msgspec

from exchange.api.v1 import funding_service_pb2 as pb
from exchange.errors import ClientFault, invalid
from exchange.model.money.payments import DEPOSIT, WITHDRAWAL
from exchange.model.venue.editions import default_of
from exchange.rpc.translate.money import cash_bound, cash_text
from exchange.services.funding.accounts import named_owner
from exchange.services.funding.books import Books
from exchange.services.funding.custody import (
    ANSWER_BYTES_MAX,
    DepositReport,
    HttpCustodian,
    WithdrawalReport,
)
from exchange.services.funding.payment import (
    COMPLETED,
    FAILED,
    NEVER_SENT,
    OPEN,
    PENDING,
    RECOVERED,
    REJECTED,
    REVERSED,
    REVIEW,
    UNKNOWN,
    Payment,
    payment_id,
)
from exchange.services.funding.payouts import Payouts
from exchange.services.funding.reversals import reverse
from exchange.services.funding.terms import Terms, line, terms_of


async def apply_callback(payouts: Payouts, request: pb.ApplyCustodyReportRequest) -> Payment:
    """The payment after a report. Raises ClientFault."""
    name, books = request.custodian, payouts.books
    custodian = payouts.custodians.get(name)
    if not isinstance(custodian, HttpCustodian):
        raise ClientFault("INVALID_TOKEN", f"no custodian {name[:40]!r} sends callbacks")
    custodian.signer.verify(request.id, request.timestamp, request.signature, request.body)
    if len(request.body) > ANSWER_BYTES_MAX:
        raise invalid("body", f"{len(request.body)} bytes; at most {ANSWER_BYTES_MAX} are allowed")
    try:
        report = msgspec.json.Decoder(DepositReport | WithdrawalReport).decode(request.body)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise invalid("body", str(error)) from None
    await books.ctx.home.sync()
    if isinstance(report, DepositReport):
        return await books.exclusively(partial(_deposit, books, name, report))
    return await books.exclusively(partial(_withdrawal, payouts, name, report))


async def _deposit(books: Books, name: str, report: DepositReport) -> Payment:
    terms = terms_of(books.ctx.records, report.asset)
    reference = line(report.reference, "reference", required=True)
    key = payment_id(DEPOSIT, terms.asset, reference)
    one = await books.find(key) or _reported(books, name, key, report)
    _require_custodian(one.custodian, name, one.asset)
    is_same = (one.owner, one.amount) == (report.account, cash_bound(report.amount, "amount"))
    if not is_same and (one.note, one.state) != (RECOVERED, COMPLETED):
        raise one.conflict(
            f"its reference was reported as {terms.text(one.amount)} for {one.owner}"
        )
    if (report.status, one.state) == (FAILED, COMPLETED):
        return await reverse(books, one, note=report.reason)
    if report.status == FAILED and (
        one.state == REJECTED or (one.state == REVIEW and one.undone_as)
    ):
        return await books.change(one, state=one.undone_as or FAILED, note=report.reason)
    may_reopen = default_of(books.ctx.home.directory.edition, "reopen_deposits")
    if (report.status, one.state) == (COMPLETED, FAILED) and not may_reopen:
        raise one.conflict("if the money has arrived after all, report it under a new reference")
    is_final = report.status == COMPLETED and report.confirmations >= terms.confirmations
    if is_final and one.state in {FAILED, REVERSED}:  # mined again, or an overtaken callback
        note = "reported again after it had failed; the venue checks that it has arrived"
        return await books.change(
            one,
            state=REVIEW,
            undone_as=one.state,
            note=note,
            confirmations=report.confirmations,
            reference=reference,
        )
    if one.state not in OPEN:
        return one if one.reference else await books.change(one, reference=reference)
    count, state, note = max(one.confirmations, report.confirmations), one.state, one.note
    if report.status == FAILED:
        state, note = FAILED, report.reason
    elif (report.status, state) == (COMPLETED, PENDING) and count >= terms.confirmations:
        note = _why_review(one, terms)
        state = REVIEW if note else COMPLETED
    fee = min(terms.deposit_fee, one.amount)
    return await books.change(
        one, state=state, note=note, fee=fee, confirmations=count, reference=reference
    )


def _why_review(one: Payment, terms: Terms) -> str:
    if terms.deposits_paused:
        return f"deposits of {one.asset} are paused"
    is_small = one.amount < terms.deposit_min
    return f"below the minimum, {terms.text(terms.deposit_min)}" if is_small else ""


async def _withdrawal(payouts: Payouts, name: str, report: WithdrawalReport) -> Payment:
    books = payouts.books
    if report.status == "absent":
        raise invalid("status", "absent only answers withdrawal.status")

    is_evidence = report.status != FAILED and books.ctx.config.reconcile

    async def suspect_rollback(asset: str) -> None:
        if is_evidence:
            await payouts.pause.on_unsent_payout(name, report.id, asset)

    if known := await books.find(report.id):
        _require_custodian(known.custodian, name, report.id)
        if known.state in NEVER_SENT:
            await suspect_rollback(known.asset)
    elif not report.account:
        await payouts.lost.note(name, [report.id] if is_evidence else [], "")
    else:
        lost, fee = _reported(books, name, report.id, report), cash_bound(report.fee, "fee")
        amount = cash_bound(cash_text(lost.amount + fee), "amount")
        state = FAILED if report.status == FAILED else UNKNOWN
        await suspect_rollback(lost.asset)
        await books.change(lost, kind=WITHDRAWAL, state=state, amount=amount, fee=fee)
        await books.ctx.notice(f"withdrawal {report.id} was restored from a report of {name}")
    one = await books.get(report.id)
    if (report.status, one.state) == (FAILED, COMPLETED):
        await books.ctx.notice(
            f"{name} reports the completed withdrawal {one.id} as failed. "
            f"Unless the money is reported as a deposit, refund {one.owner} with "
            f"`exctl funding settle {one.id} failed --note TEXT`"
        )
    return await payouts.apply(report)


def _reported(
    books: Books, name: str, key: str, report: DepositReport | WithdrawalReport
) -> Payment:
    terms = terms_of(books.ctx.records, report.asset)
    _require_custodian(terms.custodian, name, terms.asset)
    if not report.account.partition("/")[2]:
        raise invalid("account", f"{report.account!r} must be MEMBER/ACCOUNT")
    if not (amount := cash_bound(report.amount, "amount")):
        raise invalid("amount", "must be above 0")
    owner = named_owner(books.ctx, report.account)
    return Payment(
        key,
        DEPOSIT,
        *owner,
        terms.asset,
        amount,
        custodian=name,
        network=terms.network,
        address=report.address,
    )


def _require_custodian(expected: str, name: str, what: str) -> None:
    if name != expected:
        raise ClientFault("NOT_YOURS", f"{name} is not the custodian of {what}")
