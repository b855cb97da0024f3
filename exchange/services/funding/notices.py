"""Notifies customers of their payments and new addresses, through the identity service."""

from __future__ import annotations

import asyncio

from exchange.api.v1.customer_service_pb2 import SendNoticeRequest
from exchange.client import ClientError
from exchange.model.money.payments import WITHDRAWAL
from exchange.rpc.translate.money import cash_text
from exchange.services.funding.books import Books
from exchange.services.funding.payment import OPEN, REVERSED, Payment, from_row
from exchange.services.funding.schema import ADDRESSES, PAYMENTS

SCAN_S, RETRY_S = 1.0, 15.0
BATCH = 100
REVERSAL_TEXT = (
    "The credit was taken back. Cover any debt, then ask the exchange to allow withdrawals."
)
WARNING = "If that was not you, reset your password and contact support at once."


async def send_notices(books: Books) -> None:
    """Pass on what is due until cancelled. Payments do not wait for it."""
    problem = ""
    while True:
        try:
            await _send_due(books)
            problem = ""
        except ClientError as error:
            if error.reason != problem:
                books.ctx.log.warning("notices of payments wait: %s", error.message)
            problem = error.reason
        await asyncio.sleep(RETRY_S if problem else SCAN_S)


async def _send_due(books: Books) -> None:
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
        await books.ctx.client.call(_notice(from_row(row)))
        sent = PAYMENTS.update().filter_by(id=row.id, state=row.state).values(is_unnoticed=False)
        await store.execute(sent)


def _notice(one: Payment) -> SendNoticeRequest:
    is_request = one.kind == WITHDRAWAL and one.state in OPEN
    step = "requested" if is_request else "in review" if one.state in OPEN else one.state
    amount = cash_text(one.amount)
    details = {
        "Account": one.owner,
        "Id": one.id,
        "Address": one.address,
        "Reference": one.reference,
        "Note": one.note,
    }
    lines = [f"{label}: {value}" for label, value in details.items() if value]
    if one.state == REVERSED:
        lines += ["", REVERSAL_TEXT]
    again = f"/{one.bookings}" if one.kind != WITHDRAWAL and one.bookings > 1 else ""
    return SendNoticeRequest(
        id=f"{one.id}/{step.replace(' ', '-')}{again}",
        member=one.member,
        account=one.account,
        topic="security" if is_request else "funding",
        always_mail=one.kind == WITHDRAWAL,
        subject=f"{one.kind.capitalize()} of {amount} {one.asset} {step}",
        text="\n".join([*lines, *["", WARNING] * is_request]),
        data={"id": one.id, "state": one.state, "asset": one.asset, "amount": amount},
    )
