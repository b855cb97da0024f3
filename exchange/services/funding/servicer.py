"""FundingService: lists, the staff's calls, callbacks and proofs, on top of the customers' desk."""

from __future__ import annotations

import time
from functools import partial
from typing import Any

import msgspec
import sqlalchemy as sa

from exchange.api.v1 import funding_service_pb2 as pb
from exchange.client.cluster_view import rules_of
from exchange.errors import ClientFault, invalid
from exchange.model.money.payments import DEPOSIT, WITHDRAWAL, withdrawal_id_in
from exchange.model.notation.spelling import folded, one_of
from exchange.model.store.namespaces import ASSETS
from exchange.model.versions.rules_version import RULES_10
from exchange.rpc.call import Call
from exchange.rpc.held_requests import waits
from exchange.services.funding import decisions, lost_withdrawals, proposals, stops
from exchange.services.funding.accounts import member_of, owner_of, refused
from exchange.services.funding.callbacks import apply_callback
from exchange.services.funding.config import MANUAL
from exchange.services.funding.customer_desk import CustomerDesk
from exchange.services.funding.liabilities.publisher import Publisher
from exchange.services.funding.payment import (
    APPROVED,
    COMPLETED,
    FAILED,
    OPEN,
    PENDING,
    REVERSED,
    UNDONE,
    from_row,
)
from exchange.services.funding.payouts import Payouts
from exchange.services.funding.reconciliation.reconciler import Reconciler
from exchange.services.funding.removals import Removal
from exchange.services.funding.schema import PAYMENTS
from exchange.services.funding.terms import (
    ASSETS_MAX,
    Terms,
    checked_terms,
    line,
    terms_of,
    untraded,
)
from exchange.services.runtime import lookups

IDS_MAX = 100


class Servicer(CustomerDesk):
    """Answers FundingService."""

    def __init__(self, payouts: Payouts, publisher: Publisher) -> None:
        super().__init__(payouts)
        self._publisher, self._custodians = publisher, [MANUAL, *payouts.custodians]
        self.reconciler = Reconciler(
            payouts.books, payouts.custodians, payouts.unconfirmed, payouts.solvency, payouts.lost
        )

    async def SetFundingAsset(
        self, request: pb.SetFundingAssetRequest, call: Call
    ) -> pb.SetFundingAssetResponse:
        """Store terms. Payments that exist keep their fee and custodian."""
        ctx, terms = self._ctx, checked_terms(request.terms, self._custodians)
        if max(rules_of(node)[0] for node in (await ctx.home.client.status()).nodes) < RULES_10:
            message = "payments need rules version 10, which records restores; upgrade the market"
            raise ClientFault("RULES_VERSION_TOO_OLD", message)
        if ctx.records.count(ASSETS) >= ASSETS_MAX and not ctx.records.version(ASSETS, terms.asset):
            raise refused(f"at most {ASSETS_MAX} assets can be open for payments")

        async def store() -> None:
            if not self._books.in_use.is_set():
                await self._payouts.start_holds.log_nodes()
            await self._books.begin()
            await self._payouts.pause.enforce()  # forks from before the first asset pause nothing
            await ctx.put_record(ASSETS, terms.asset, msgspec.json.encode(terms))
            await self._payouts.pause.enforce()  # these may replace terms that it could not pause
            self._payouts.pause.report()

        await self._books.exclusively(store)
        stored = terms_of(ctx.records, terms.asset).message()
        return pb.SetFundingAssetResponse(terms=stored, warning=untraded(ctx, terms.asset))

    async def ListFundingAssets(self, request: Any, call: Call) -> pb.ListFundingAssetsResponse:
        """The terms of one asset, or of all."""
        records, wanted = self._ctx.records, request.asset.strip().upper()
        names = [key for key, _ in records.items(ASSETS) if wanted in {"", key}]
        return pb.ListFundingAssetsResponse(
            assets=[terms_of(records, key).message() for key in names],
            custodians=self._custodians if call.principal.operator else (),
        )

    async def ListDeposits(self, request: Any, call: Call) -> pb.ListDepositsResponse:
        """A page of deposits."""
        return pb.ListDepositsResponse(**await self._page(DEPOSIT, request, call))

    async def ListWithdrawals(self, request: Any, call: Call) -> pb.ListWithdrawalsResponse:
        """A page of withdrawals."""
        return pb.ListWithdrawalsResponse(**await self._page(WITHDRAWAL, request, call))

    async def ReviewPayment(self, request: Any, call: Call) -> pb.ReviewPaymentResponse:
        """Approve, reject or claim."""
        decision = folded(request.decision)
        for one in await self._books.where(id=request.id) if request.id.isprintable() else ():
            if (decision, one.state) == ("claim", APPROVED):
                await self._payouts.solvency.prepare(one, time.time_ns())
            elif decision == "reject":
                await self._payouts.prepare_refund(one)
        work = partial(decisions.review, self._payouts, request, call.principal.name)
        return pb.ReviewPaymentResponse(
            payment=self._done(await self._books.exclusively(work), call)
        )

    async def SettlePayment(self, request: Any, call: Call) -> pb.SettlePaymentResponse:
        """Record an outcome."""
        request = await proposals.reveal(self._books, request)
        work = partial(decisions.settle, self._payouts, request, call.principal.name)
        return pb.SettlePaymentResponse(
            payment=self._done(await self._books.exclusively(work), call)
        )

    async def BookLostWithdrawal(self, request: Any, call: Call) -> pb.BookLostWithdrawalResponse:
        """Book a payout that the venue has no record of."""
        work = partial(lost_withdrawals.book, self._payouts, request, call.principal.name)
        return pb.BookLostWithdrawalResponse(
            payment=self._done(await self._books.exclusively(work), call)
        )

    async def ReconcileCustody(self, request: Any, call: Call) -> pb.ReconcileCustodyResponse:
        """Compare the ledger with a statement, or with the custodians' answers."""
        if not request.statement:
            results = await self.reconciler.ask(request.asset, by_staff=True)
        elif request.asset:
            raise invalid("asset", "a statement names its own assets; leave it out")
        else:
            await self._ctx.home.sync()
            needs_approval = waits(self._ctx.records, "cash", call.principal)
            results = await self.reconciler.check(request.statement, needs_approval=needs_approval)
        for row in results:
            detail = f"{row.asset} at {row.custodian}, by {row.source}: {row.result} {row.held}"
            self._ctx.audit("action", call.principal, "reconcile", detail)
        return pb.ReconcileCustodyResponse(results=results)

    async def ListReconciliations(self, request: Any, call: Call) -> pb.ListReconciliationsResponse:
        """The newest results."""
        return pb.ListReconciliationsResponse(results=await self.reconciler.results())

    async def ListPayoutStops(self, request: Any, call: Call) -> pb.ListPayoutStopsResponse:
        """A page of stops, newest first."""
        await self._ctx.home.sync()
        size, before = lookups.page(request)
        records, target = self._ctx.records, request.target
        assets = self._asset_stops()
        listed = (
            stops.stops_of(records, target, assets) if target else stops.all_stops(records, assets)
        )
        found = [x for x in listed if before is None or x.version < before]
        found.sort(key=lambda stop: -stop.version)
        token = str(found[size - 1].version) if found[size:] else ""
        return pb.ListPayoutStopsResponse(stops=found[:size], next_page_token=token)

    async def ReleasePayouts(self, request: Any, call: Call) -> pb.ReleasePayoutsResponse:
        """Lift stops. A retry finds none left."""

        async def release() -> list[pb.PayoutStop]:
            await self._ctx.home.sync()
            released = await stops.release(self._ctx, request, self._asset_stops())
            await self._payouts.start_holds.update()
            await self._payouts.lost.update()
            return released

        lifted = await self._books.exclusively(release)
        if lifted and stops.deficit(self._ctx.records, lifted[0].target):
            await self._payouts.solvency.assess(lifted[0].target)
        self.reconciler.report()
        for stop in lifted:
            self._ctx.audit("action", call.principal, "release", f"{stop.target}: {stop.reason}")
        for stop in self._payouts.solvency.asset_stops() if self._payouts.solvency.is_on else ():
            if lifted and stop.target == lifted[0].target:
                message = f"the deficit has outgrown this release: {stop.reason}; check it again"
                raise ClientFault("CONFLICT", message)
        return pb.ReleasePayoutsResponse(released=lifted)

    async def ApplyCustodyReport(self, request: Any, call: Call) -> pb.ApplyCustodyReportResponse:
        """Verify and apply a callback."""
        payment = self._done(await apply_callback(self._payouts, request), call)
        return pb.ApplyCustodyReportResponse(id=payment.id, state=payment.state)

    async def ErasePaymentDetails(self, request: Any, call: Call) -> pb.ErasePaymentDetailsResponse:
        """Erase personal data. References stay, since they keep a deposit from counting twice."""
        owner = await owner_of(self._ctx, request, call.principal)
        own = {"member": owner.member, "account": owner.account}

        async def erase() -> int:
            if unfinished := await self._books.where(PAYMENTS.c.state.in_(OPEN), **own):
                raise unfinished[0].conflict("finish or cancel it first")
            await self._books.remove(Removal(owner.name))
            return len(await self._store.rows(sa.select(PAYMENTS.c.id).filter_by(**own)))

        return pb.ErasePaymentDetailsResponse(payments=await self._books.exclusively(erase))

    async def PublishLiabilities(self, request: Any, call: Call) -> pb.PublishLiabilitiesResponse:
        """Sign a new statement."""
        return pb.PublishLiabilitiesResponse(signed=await self._publisher.publish())

    async def GetLiabilities(self, request: Any, call: Call) -> pb.GetLiabilitiesResponse:
        """A statement."""
        return pb.GetLiabilitiesResponse(signed=await self._publisher.signed(request.number))

    async def GetLiabilityProof(self, request: Any, call: Call) -> pb.GetLiabilityProofResponse:
        """An account's leaves."""
        owner = await owner_of(self._ctx, request, call.principal)
        return await self._publisher.proof(request.number, owner.name)

    def is_urgent(self, request: Any) -> bool:
        """Whether it only pauses an asset. Like a halt, that needs no second approver."""
        if not isinstance(request, pb.SetFundingAssetRequest):
            return False
        new = checked_terms(request.terms, self._custodians)
        return new.only_pauses(self._ctx.records.decoded(ASSETS, new.asset, Terms))

    async def conceal(self, request: Any) -> Any:
        """A request as it waits in the log."""
        if not isinstance(request, pb.SettlePaymentRequest):
            return request
        return await self._books.exclusively(partial(proposals.conceal, self._books, request))

    async def summarize(self, request: Any) -> str:
        """What a second approver reads of a request. An invalid one is refused at once."""
        if isinstance(request, pb.SetFundingAssetRequest):
            new = checked_terms(request.terms, self._custodians)
            old = self._ctx.records.decoded(ASSETS, new.asset, Terms)
            if old:
                return f"Change the payment terms of {new.asset}: {new.changes(old)}."
            warning, shown = untraded(self._ctx, new.asset), new.message().ListFields()[1:]
            listed = ", ".join(f"{x.name.replace('_', ' ')} {new.shown(x.name)}" for x, _ in shown)
            return warning and f"Open {new.asset} for payments ({listed}). Warning: {warning}"
        if isinstance(request, pb.AddWithdrawalAddressRequest):
            return await self._address_sentence(request)
        if isinstance(request, pb.BookLostWithdrawalRequest):
            return await lost_withdrawals.sentence(self._payouts, request)
        if isinstance(request, pb.ReleasePayoutsRequest):
            if not (found := stops.to_release(self._ctx.records, request, self._asset_stops())):
                raise ClientFault("NOT_FOUND", f"{request.target[:80]!r} has no stop")
            reasons = " and ".join(stop.reason for stop in found)
            if withdrawal_id_in(found[0].target):
                return f"End the stop of {found[0].target} without booking it, although {reasons}."
            limit = request.up_to and f" The deficit may grow to {request.up_to}."
            return f"Resume the payouts of {found[0].target}, although {reasons}.{limit}"
        outcome, _, _ = decisions.checked_outcome(await proposals.reveal(self._books, request))
        tag = proposals.tag_of(request)
        see = tag and f" Its reference and note are proposal {tag} in the list of payments."
        one = await self._books.exclusively(partial(self._books.get, request.id))
        terms = terms_of(self._ctx.records, one.asset)
        amount = terms.amount(request.amount, 0, one.fee) if request.amount else one.amount
        what = f"{one.kind} {one.id} of {terms.text(amount)} for {one.owner}"
        if outcome == COMPLETED:
            verb = "Credit" if one.kind == DEPOSIT else "Mark as paid"
            other = f" It was announced as {terms.text(one.amount)}." * (amount != one.amount)
            return f"{verb} {what}.{other}{see}"
        if outcome == REVERSED:
            return f"Reverse {what}, which may overdraw the account.{see}"
        if outcome == FAILED:
            return f"{'Drop' if one.kind == DEPOSIT else 'Refund'} {what}.{see}"
        return f"Return {what} to review, as not paid.{see}"

    def _asset_stops(self) -> list[pb.PayoutStop]:
        solvency = self._payouts.solvency
        statements = stops.unapproved_statements(self._ctx.records) if solvency.is_on else []
        return solvency.asset_stops() + statements + self._payouts.start_holds.stops()

    async def _page(self, kind: str, request: Any, call: Call) -> dict[str, Any]:
        (size, before), period = lookups.page(request), lookups.period(request)
        is_staff, column = bool(call.principal.operator), PAYMENTS.c
        query = PAYMENTS.select().filter_by(kind=kind).order_by(column.number.desc())
        query = query.where(column.created_ns >= period.start, column.created_ns < period.stop)
        if member_of(request, call.principal) or request.account:
            owner = await owner_of(self._ctx, request, call.principal)
            query = query.filter_by(member=owner.member)
            query = query.filter_by(account=owner.account) if request.account else query
        if not is_staff:
            query = query.where(column.account_id != 0)
        if request.asset:
            query = query.filter_by(asset=line(request.asset, "asset").upper())
        if states := {
            one_of(x, ("open", *OPEN, COMPLETED, *UNDONE), "states") for x in request.states
        }:
            is_open = (
                column.state.in_(OPEN) | column.is_unbooked if "open" in states else sa.false()
            )
            is_due = (column.kind == DEPOSIT) & (column.state == COMPLETED) & column.is_unbooked
            shown = sa.case((is_due, PENDING), else_=column.state)  # as `Payment.message` has it
            is_stored = column.state.in_(states) | column.is_unbooked  # these have indexes
            query = query.where((is_stored & shown.in_(states)) | is_open)
        if len(request.ids) > IDS_MAX:
            raise invalid("ids", f"{len(request.ids)} given; at most {IDS_MAX} are allowed")
        if ids := [line(key, "ids") for key in request.ids]:
            query = query.where(
                column.id.in_(ids) | column.request_id.in_(ids) | column.reference.in_(ids)
            )
        if before is not None:
            query = query.where(column.number < sa.literal(before, sa.BigInteger))
        rows = await self._store.rows(query.limit(size + 1))
        payments = [from_row(row).message(for_staff=is_staff) for row in rows[:size]]
        if is_staff:
            await proposals.annotate(self._books, payments)
        return {
            "payments": payments,
            "next_page_token": str(rows[size - 1].number) if rows[size:] else "",
        }
