"""Notifies customers of their payments and new addresses, through the identity service."""

from __future__ import annotations

import asyncio

from exchange.api.v1.customer_service_pb2 import SendNoticeRequest
from exchange.client import ClientError
from exchange.model.money.payments import WITHDRAWAL
from exchange.rpc.translate.money import cash_text
from exchange.services.funding.payment import OPEN, REVERSED, Payment, from_row
from exchange.services.funding.payment_books import PaymentBooks
from exchange.services.funding.schema import ADDRESSES, PAYMENTS

SCAN_S = 1.0
RETRY_S = 15.0
BATCH = 100
REVERSAL_TEXT = (
    "The credit was taken back. Cover any debt, then ask the exchange to allow withdrawals."
)
WARNING = "If that was not you, reset your password and contact support at once."


async def send_notices(books: PaymentBooks) -> None:
    """Send the notices that are due, until cancelled. Payments do not wait for them."""
    failure_reason = ""
    while True:
        try:
            await _send_due_notices(books)
            failure_reason = ""
        except ClientError as error:
            if error.reason != failure_reason:
                books.ctx.log.warning("notices of payments wait: %s", error.message)
            failure_reason = error.reason
        await asyncio.sleep(RETRY_S if failure_reason else SCAN_S)


async def _send_due_notices(books: PaymentBooks) -> None:
    store = books.store
    for row in await store.rows(ADDRESSES.select().filter_by(is_unnoticed=True).limit(BATCH)):
        member, _, account = row.owner.partition("/")
        notice = SendNoticeRequest(
            id=f"address/{row.id}/{row.usable_ns}",
            member=member,
            account=account,
            topic="security",
            subject=f"New withdrawal address for {row.asset}",
            text=f"{row.address} was added to the allow-list of {row.owner}. {WARNING}",
        )
        await books.ctx.client.call(notice)
        await store.execute(ADDRESSES.update().filter_by(id=row.id).values(is_unnoticed=False))
    due = PAYMENTS.select().filter_by(is_unnoticed=True, is_unbooked=False)
    for row in await store.rows(due.where(PAYMENTS.c.account_id != 0).limit(BATCH)):
        await books.ctx.client.call(_payment_notice(from_row(row)))
        # If the state has changed meanwhile, the new state's notice stays due.
        update_if_unchanged = PAYMENTS.update().filter_by(id=row.id, state=row.state)
        await store.execute(update_if_unchanged.values(is_unnoticed=False))


def _payment_notice(payment: Payment) -> SendNoticeRequest:
    is_withdrawal_request = payment.kind == WITHDRAWAL and payment.state in OPEN
    if is_withdrawal_request:
        status = "requested"
    elif payment.state in OPEN:
        status = "in review"
    else:
        status = payment.state
    amount = cash_text(payment.amount)
    details = {
        "Account": payment.owner,
        "Id": payment.id,
        "Address": payment.address,
        "Reference": payment.reference,
        "Note": payment.note,
    }
    lines = [f"{label}: {value}" for label, value in details.items() if value]
    if payment.state == REVERSED:
        lines += ["", REVERSAL_TEXT]
    if is_withdrawal_request:
        lines += ["", WARNING]
    notice_id = f"{payment.id}/{status.replace(' ', '-')}"
    if payment.kind != WITHDRAWAL and payment.bookings > 1:
        # After a reversal, a deposit can reach the same state again.
        notice_id += f"/{payment.bookings}"
    return SendNoticeRequest(
        id=notice_id,
        member=payment.member,
        account=payment.account,
        topic="security" if is_withdrawal_request else "funding",
        always_mail=payment.kind == WITHDRAWAL,
        subject=f"{payment.kind.capitalize()} of {amount} {payment.asset} {status}",
        text="\n".join(lines),
        data={"id": payment.id, "state": payment.state, "asset": payment.asset, "amount": amount},
    )
