"""The RPCs with which an account's owner deposits, withdraws and keeps an allow-list."""

from __future__ import annotations

import time
from functools import partial
from typing import Any

import sqlalchemy as sa
from msgspec.structs import replace

from exchange.api.v1 import funding_service_pb2 as pb
from exchange.api.v1.customer_service_pb2 import VerifySecondFactorRequest
from exchange.api.v1.support_service_pb2 import AddCustomerNoteRequest
from exchange.client import ClientError
from exchange.errors import ClientFault, invalid
from exchange.model.money.payments import DEPOSIT, WITHDRAWAL
from exchange.model.store.namespaces import SESSIONS
from exchange.model.units import DAY_NS
from exchange.rpc.access.account_stops import require_no_stop
from exchange.rpc.access.permissions import denied
from exchange.rpc.call import Call
from exchange.rpc.translate.money import cash_bound
from exchange.services.funding.accounts import (
    await_clearing,
    bring_home,
    credential_hold,
    named_owner,
    on_hold,
    owner_of,
    refused,
    require_no_hold,
    require_no_kill_switch,
    require_open,
    withdrawable,
)
from exchange.services.funding.addresses import check_address
from exchange.services.funding.books import clearing_refusal
from exchange.services.funding.config import MANUAL, SANDBOX
from exchange.services.funding.custody import Address
from exchange.services.funding.payment import (
    APPROVED,
    CANCELED,
    COMPLETED,
    FAILED,
    OPEN,
    PENDING,
    RECOVERED,
    REVIEW,
    UNDONE,
    Payment,
    digest,
    payment_id,
)
from exchange.services.funding.payouts import Payouts
from exchange.services.funding.removals import Removal, unique_prefix
from exchange.services.funding.schema import ADDRESSES, PAYMENTS
from exchange.services.funding.terms import Terms, line, terms_of
from exchange.services.runtime import Principal
from exchange.services.runtime.lookups import timestamp
from exchange.services.runtime.peers.credential_changes import hold_withdrawals
from exchange.services.runtime.personal_data import fingerprint
from exchange.services.runtime.qr import qr_rows

OPEN_MAX, DAILY_MAX = 20, 200
"""Requests of one kind that an account may have open, and may make in 24 hours."""

ADDRESSES_MAX = 100


class CustomerDesk:
    """Part of the servicer."""

    def __init__(self, payouts: Payouts) -> None:
        self._payouts, self._books = payouts, payouts.books
        self._ctx, self._store = payouts.books.ctx, payouts.books.store

    async def GetDepositAddress(
        self, request: pb.GetDepositAddressRequest, call: Call
    ) -> pb.GetDepositAddressResponse:
        """Ask the custodian. The manual one has one address, and the account is the memo."""
        owner = await owner_of(self._ctx, request, call.principal)
        terms = terms_of(self._ctx.records, request.asset)
        self._require_open(owner.name, terms, DEPOSIT)
        found = Address(terms.deposit_address, owner.name)
        if custodian := self._payouts.custodians.get(terms.custodian):
            found = await custodian.address(owner.name, terms.asset, terms.network)
        return pb.GetDepositAddressResponse(
            address=found.address,
            memo=found.memo,
            network=terms.network,
            qr_rows=qr_rows(found.address),
        )

    async def CreateDeposit(
        self, request: pb.CreateDepositRequest, call: Call
    ) -> pb.CreateDepositResponse:
        """Announce a deposit. The sandbox credits it at once."""
        new, terms = await self._draft(DEPOSIT, request, call.principal)
        if terms.custodian not in {MANUAL, SANDBOX}:
            raise refused(f"deposits of {terms.asset} need no request; pay to the deposit address")

        async def create() -> Payment:
            if known := await self._retried(new):
                return known
            terms.amount(request.amount, terms.deposit_min, new.fee)
            await self._admit(new, terms)
            state = COMPLETED if terms.custodian == SANDBOX else PENDING
            return await self._books.change(new, state=state)

        return pb.CreateDepositResponse(
            payment=self._done(await self._books.exclusively(create), call)
        )

    async def CreateWithdrawal(
        self, request: pb.CreateWithdrawalRequest, call: Call
    ) -> pb.CreateWithdrawalResponse:
        """Check everything else before the second factor, since a code works only once."""
        caller, books = call.principal, self._books
        new, terms = await self._draft(WITHDRAWAL, request, caller)
        address, memo = _destination(request)
        new = replace(new, address=address, memo=memo)
        if known := await books.exclusively(partial(self._retried, new)):
            return self._created(known, call)
        check_address(address, terms.network)
        terms.amount(request.amount, terms.withdrawal_min, new.fee)
        if request.network.strip().upper() not in {"", terms.network}:
            raise invalid(
                "network", f"{new.asset} is paid on {terms.network}, not {request.network[:40]!r}"
            )
        if request.max_fee and new.fee > cash_bound(request.max_fee, "max_fee"):
            raise invalid("max_fee", f"the fee is now {terms.text(new.fee)}")
        await self._admit(new, terms)
        await await_clearing(self._ctx)
        free = await withdrawable(self._ctx, new)
        if new.amount > (most := sum(free.values())):
            message = f"cannot withdraw {terms.text(new.amount)}: {terms.text(most)} is available"
            if held := await on_hold(self._ctx, new):
                message += (
                    f", and {terms.text(held)} is on hold, as for sales that have not settled; "
                    "those are free after the close of their settlement date"
                )
            raise ClientFault("INSUFFICIENT_BALANCE", message, field="amount")
        await self._require_listed(new, terms, caller)
        is_verified = await self._verify(
            caller, request.code, new.id, new.asset, new.amount, address, memo
        )
        await bring_home(self._ctx, new, free)

        async def create() -> Payment:
            if known := await self._retried(new):
                return known
            await self._payouts.pause.enforce()
            current = terms_of(self._ctx.records, new.asset)
            await self._require_listed(new, current, caller)
            is_small = await self._admit(new, current) <= current.auto_limit
            is_approved = is_small and is_verified and self._is_own(new.account_id, caller)
            if self._payouts.own_money.is_guarded(new.account_id) or (
                new.custodian == MANUAL and self._payouts.solvency.is_stopped(new.asset)
            ):
                is_approved = False
            return await books.change(new, is_approved=is_approved)

        return self._created(await books.exclusively(create), call)

    def _created(self, payment: Payment, call: Call) -> pb.CreateWithdrawalResponse:
        """A debit that must wait for clearing is an error, as for any request (R12.4, R20.4)."""
        shown = self._done(payment, call)
        if payment.state == FAILED and (reason := clearing_refusal(payment.note)):
            advice = f"withdrawal {payment.id} has failed, so ask again with a new request_id"
            raise ClientFault(reason, f"{payment.note}; {advice}")
        return pb.CreateWithdrawalResponse(payment=shown)

    async def CancelDeposit(self, request: Any, call: Call) -> pb.CancelDepositResponse:
        """Take back an announcement."""
        return pb.CancelDepositResponse(payment=await self._cancel(DEPOSIT, request, call))

    async def CancelWithdrawal(self, request: Any, call: Call) -> pb.CancelWithdrawalResponse:
        """Take back a withdrawal before its hand-over."""
        return pb.CancelWithdrawalResponse(payment=await self._cancel(WITHDRAWAL, request, call))

    async def AddWithdrawalAddress(
        self, request: pb.AddWithdrawalAddressRequest, call: Call
    ) -> pb.AddWithdrawalAddressResponse:
        """Add an entry. Adding it again keeps its waiting time."""
        caller = call.principal
        owner = await owner_of(self._ctx, request, caller)
        terms = terms_of(self._ctx.records, request.asset)
        if not (self._is_signed_in(caller) or caller.operator):
            raise denied("an API key cannot add an address; sign in to the console")
        if not (self._is_own(owner.account_id, caller) or caller.operator):
            raise denied(f"only the owner of {owner.name}, or staff, can add an address")
        (address, memo), label = _destination(request), line(request.label, "label")
        check_address(address, terms.network)
        key = digest(owner.name, terms.asset, terms.network, address, memo)
        if not (await self._verify(caller, request.code, key) or caller.operator):
            raise refused("adding an address needs an authenticator; ask staff to add it")
        is_new = not await self._store.rows(ADDRESSES.select().filter_by(id=key))
        if is_new and caller.operator and self._is_customers(owner.account_id):
            await hold_withdrawals(self._ctx, caller, owner.name, "withdrawal addresses")
        usable_ns = (
            terms.address_delay_hours and time.time_ns() + terms.address_delay_hours * DAY_NS // 24
        )
        row = {"id": key, "owner": owner.name, "asset": terms.asset, "usable_ns": usable_ns}

        def add(db: sa.Connection) -> sa.Row[Any]:
            listed = db.scalars(sa.select(ADDRESSES.c.id).filter_by(owner=owner.name)).all()
            if key not in listed:
                if len(listed) >= ADDRESSES_MAX:
                    raise refused(f"an allow-list holds {ADDRESSES_MAX} addresses; remove one")
                db.execute(
                    ADDRESSES.insert().values(
                        **row, address=address, memo=memo, label=label, is_unnoticed=True
                    )
                )
            return db.execute(ADDRESSES.select().filter_by(id=key)).one()

        added = await self._books.exclusively(partial(self._store.write, add))
        return pb.AddWithdrawalAddressResponse(address=_entry(added))

    async def ListWithdrawalAddresses(
        self, request: Any, call: Call
    ) -> pb.ListWithdrawalAddressesResponse:
        """The whole allow-list."""
        owner = await owner_of(self._ctx, request, call.principal)
        query = ADDRESSES.select().filter_by(owner=owner.name).order_by("asset", "usable_ns", "id")
        answer = pb.ListWithdrawalAddressesResponse(
            addresses=map(_entry, await self._store.rows(query))
        )
        if hold := credential_hold(self._ctx, owner.name):
            answer.hold_end_time.FromDatetime(hold[0])
            answer.hold_reason = hold[1]
        return answer

    async def RemoveWithdrawalAddress(
        self, request: Any, call: Call
    ) -> pb.RemoveWithdrawalAddressResponse:
        """Remove an entry."""
        owner, key = await owner_of(self._ctx, request, call.principal), line(request.id, "id")

        async def remove() -> None:
            await self._books.catch_up()  # an earlier attempt may be in the log
            rows = await self._store.rows(sa.select(ADDRESSES.c.id).filter_by(owner=owner.name))
            if key not in (listed := [row.id for row in rows]):
                raise ClientFault(
                    "NOT_FOUND", f"the allow-list of {owner.name} has no entry {key!r}"
                )
            await self._books.remove(Removal(owner.name, unique_prefix(key, listed)))

        await self._books.exclusively(remove)
        return pb.RemoveWithdrawalAddressResponse()

    def fingerprint(self, raw: bytes) -> str:
        """What the log keeps of a held request."""
        return fingerprint(self._store, raw)

    def concerns_customer(self, request: pb.AddWithdrawalAddressRequest) -> bool:
        """Whether staff add the address for a customer."""
        if not request.member:
            raise invalid("member", "is required")
        return self._is_customers(
            named_owner(self._ctx, f"{request.member}/{request.account}").account_id
        )

    def _is_customers(self, account_id: int) -> bool:
        account = self._ctx.directory.account(account_id)
        return bool(account and account.independent)

    async def _address_sentence(self, request: pb.AddWithdrawalAddressRequest) -> str:
        """It enters the log, so the address goes into the customer's notes."""
        terms, (address, memo) = terms_of(self._ctx.records, request.asset), _destination(request)
        check_address(address, terms.network)
        owner = named_owner(self._ctx, f"{request.member}/{request.account}")
        proposal = f"{terms.asset} to {address}" + (memo and f" with memo {memo}")
        tag = self.fingerprint(f"{owner.name} {proposal}".encode())[:16]
        text = f"Proposed withdrawal address {tag}: {proposal}"
        await self._ctx.client.call(
            AddCustomerNoteRequest(
                request_id=tag, member=owner.member, account=owner.account, text=text
            )
        )
        return f"Allow {owner.name} to withdraw {terms.asset} to address {tag} in their notes."

    def _done(self, one: Payment, call: Call) -> pb.Payment:
        self._ctx.audit("action", call.principal, one.kind, f"{one.id} of {one.owner}: {one.state}")
        return one.message(for_staff=bool(call.principal.operator))

    async def _draft(self, kind: str, request: Any, caller: Principal) -> tuple[Payment, Terms]:
        owner = await owner_of(self._ctx, request, caller)
        terms = terms_of(self._ctx.records, request.asset)
        request_id = line(request.request_id, "request_id", required=True)
        payment = Payment(
            payment_id(kind, owner.name, request_id),
            kind,
            *owner,
            terms.asset,
            cash_bound(request.amount, "amount"),
            terms.deposit_fee if kind == DEPOSIT else terms.withdrawal_fee,
            custodian=terms.custodian,
            network=terms.network,
            request_id=request_id,
            requester=caller.name,
        )
        return payment, terms

    async def _retried(self, new: Payment) -> Payment | None:
        known = await self._books.find(new.id)
        destination = ("address", "memo") if known and known.address else ()
        fields = ("account_id", "asset", "amount", *destination)
        if (
            known
            and known.note != RECOVERED
            and any(getattr(known, x) != getattr(new, x) for x in fields)
        ):
            message = f"request_id {new.request_id!r} was used for {known.id}, with other terms"
            raise ClientFault("ALREADY_EXISTS", message)
        return known

    def _require_open(self, owner: str, terms: Terms, kind: str) -> None:
        require_open(self._ctx, owner)
        if kind != DEPOSIT:
            require_no_kill_switch(self._ctx, owner)
            require_no_hold(self._ctx, owner)
            require_no_stop(self._ctx.records, *owner.split("/", 1))
        if terms.deposits_paused if kind == DEPOSIT else terms.withdrawals_paused:
            raise refused(f"{kind}s of {terms.asset} are paused")
        if terms.custodian not in {MANUAL, *self._payouts.custodians}:
            raise refused(f"the custodian of {terms.asset}, {terms.custodian}, is not configured")

    async def _admit(self, new: Payment, terms: Terms) -> int:
        """Check the account's limits. Returns its total of the last 24 hours with this payment."""
        self._require_open(new.owner, terms, new.kind)
        since = new.created_ns - DAY_NS
        counts = (PAYMENTS.c.created_ns > since) | PAYMENTS.c.state.in_(OPEN)
        others = await self._books.where(
            counts, member=new.member, account=new.account, kind=new.kind
        )
        if len(others) >= DAILY_MAX or sum(one.state in OPEN for one in others) >= OPEN_MAX:
            raise refused(
                f"an account has at most {OPEN_MAX} open {new.kind}s, and {DAILY_MAX} in 24 hours"
            )
        used = sum(
            one.amount
            for one in others
            if one.asset == new.asset and one.state not in UNDONE and one.created_ns > since
        )
        if new.kind == WITHDRAWAL and 0 < (limit := terms.daily_limit) < used + new.amount:
            left = terms.text(max(limit - used, 0))
            raise invalid(
                "amount", f"{left} is left of the limit of {terms.text(limit)} in 24 hours"
            )
        return used + new.amount

    async def _require_listed(self, new: Payment, terms: Terms, caller: Principal) -> None:
        if not terms.allow_list_only and (self._is_signed_in(caller) or caller.operator):
            return
        rows = await self._store.rows(ADDRESSES.select().filter_by(id=new.address_id))
        if not rows:
            raise invalid(
                "address",
                f"is not on the allow-list for {new.network} with this memo; add it first",
            )
        if rows[0].usable_ns > time.time_ns():
            when = timestamp(rows[0].usable_ns).ToDatetime()
            raise invalid("address", f"is new, and can be used after {when:%Y-%m-%d %H:%M} UTC")

    def _is_signed_in(self, caller: Principal) -> bool:
        return bool(self._ctx.records.version(SESSIONS, caller.credential))

    def _is_own(self, account_id: int, caller: Principal) -> bool:
        """False for staff, and for a broker who acts on a customer's account."""
        account = self._ctx.directory.account(account_id)
        return bool(caller.account or (caller.member and account and not account.independent))

    async def _verify(self, caller: Principal, code: str, *action: object) -> bool:
        """Check a signed-in user's code. False for one who has no authenticator."""
        if self._is_signed_in(caller):
            request = VerifySecondFactorRequest(
                user=caller.user, code=code, action_id=digest(*action), address=caller.address
            )
            try:
                await self._ctx.client.call(request)
            except ClientError as error:
                if error.reason != "FAILED_PRECONDITION":
                    raise
                return False
        return True

    async def _cancel(self, kind: str, request: Any, call: Call) -> pb.Payment:
        caller = call.principal

        async def cancelable() -> Payment:
            one = await self._books.get(request.id)
            is_theirs = one.member == caller.member and request.account in {"", one.account}
            if one.kind != kind or not (caller.operator or (is_theirs and one.account_id)):
                raise ClientFault("NOT_FOUND", f"there is no payment {request.id!r}")
            states = {REVIEW, APPROVED} if kind == WITHDRAWAL else {PENDING}
            if one.state not in {CANCELED, *states} or one.reference:
                raise one.conflict("it can no longer be canceled")
            return one

        async def cancel() -> Payment:
            self._payouts.start_holds.require_refundable(one := await cancelable())
            return await self._books.change(one, state=CANCELED, note="")

        await self._payouts.prepare_refund(await self._books.exclusively(cancelable))
        return self._done(await self._books.exclusively(cancel), call)


def _destination(request: Any) -> tuple[str, str]:
    return line(request.address, "address", required=True), line(request.memo, "memo")


def _entry(row: sa.Row[Any]) -> pb.WithdrawalAddress:
    usable = timestamp(row.usable_ns) if row.usable_ns else None
    return pb.WithdrawalAddress(
        id=row.id,
        asset=row.asset,
        address=row.address,
        memo=row.memo,
        label=row.label,
        usable_time=usable,
    )
