"""A bank that never rewinds, and the staff who work it as funding's manual custodian."""

from __future__ import annotations

from collections import Counter
from typing import Any

from exchange.client import AsyncClient, RefusedError
from exchange.rpc.catalogue import request_for

IBAN = "DE89 3704 0044 0532 0130 00"
OPEN_STATES = ("review", "approved", "sending", "unknown")


class Bank:
    """A simulated bank that pays out withdrawals in the outage search.

    It pays whenever a claim succeeds, and does not recognise a repeated payment id.
    """

    def __init__(self, admin: AsyncClient) -> None:
        self._admin = admin
        self._payouts: Counter[str] = Counter()

    async def open(self) -> None:
        """Offer deposits and withdrawals of dollars."""
        terms = {"asset": "USD", "deposit_address": "Example Bank"}
        await self._admin.call(request_for("SetFundingAsset", terms=terms))

    async def deposit(self, key: str, member: str, amount: str) -> None:
        """Announce and credit a deposit. A retry with the same key goes on where it was."""
        fields = {"request_id": key, "member": member, "asset": "USD", "amount": amount}
        payment = await self._ask("CreateDeposit", **fields)
        if payment.state != "completed":
            await self._complete(payment)

    async def withdraw(self, key: str, member: str, amount: str) -> Any:
        """Request a withdrawal and take it to its end. Returns the payment."""
        fields = {"request_id": key, "member": member, "asset": "USD", "amount": amount}
        payment = await self._ask("CreateWithdrawal", address=IBAN, **fields)
        return await self._finish(payment)

    async def work_queue(self) -> None:
        """Handle every withdrawal that funding shows as open, as staff would after an outage."""
        for payment in await self._admin.rows(request_for("ListWithdrawals", states=OPEN_STATES)):
            await self._finish(payment)

    async def problems(self) -> list[str]:
        """The withdrawals that the bank has not paid exactly as often as funding says."""
        rows = await self._admin.rows(request_for("ListWithdrawals"))
        states = {row.id: row.state for row in rows}
        return [
            f"withdrawal {key} is {states.get(key, 'lost')}, but paid {self._payouts[key]} times"
            for key in sorted({*states, *self._payouts})
            if self._payouts[key] != (states.get(key) == "completed")
        ]

    async def _finish(self, payment: Any) -> Any:
        try:
            if payment.state == "review":
                payment = await self._ask("ReviewPayment", id=payment.id, decision="approve")
            if payment.state == "approved":
                claim = {"decision": "claim", "last_paid": next(reversed(+self._payouts), "")}
                payment = await self._ask("ReviewPayment", id=payment.id, **claim)
                self._payouts[payment.id] += 1
        except RefusedError as error:
            note = error.message[:150]
            return await self._ask("ReviewPayment", id=payment.id, decision="reject", note=note)
        if payment.state not in OPEN_STATES:
            return payment
        if not self._payouts[payment.id]:  # in doubt, staff look at the bank's statement first
            self._payouts[payment.id] += 1
        return await self._complete(payment)

    async def _complete(self, payment: Any) -> Any:
        key = payment.id
        return await self._ask("SettlePayment", id=key, outcome="completed", reference=key)

    async def _ask(self, rpc: str, **fields: str) -> Any:
        response = await self._admin.call(request_for(rpc, **fields))
        return response.payment
