"""KycService. The status is the node's replicated record; everything personal is stored here.

The rows of a ported customer stay under its first account's id, and govern its present account.
"""

from __future__ import annotations

import asyncio
import time
from bisect import bisect_right
from itertools import islice
from typing import Any

import msgspec
import sqlalchemy as sa

from exchange.api.v1 import identity_service_pb2 as pb
from exchange.api.v1.funding_service_pb2 import ErasePaymentDetailsRequest
from exchange.api.v1.policy_service_pb2 import SetKycStatusRequest
from exchange.api.v1.policy_service_pb2_grpc import AccountGateServiceStub
from exchange.errors import ClientFault, invalid
from exchange.files.text import read_text
from exchange.model.store.namespaces import ASSETS
from exchange.rpc.access.kyc_status import (
    APPROVED,
    PENDING,
    REJECTED,
    SUSPENDED,
    checked_status,
    find_account,
    kyc_status,
)
from exchange.rpc.access.ported_accounts import lineage_ids
from exchange.rpc.access.principal import readable_member_id
from exchange.rpc.access.sub_accounts import main_account
from exchange.rpc.call import Call
from exchange.rpc.translate.named import named_account
from exchange.rpc.translate.page_token import decode_page_token, encode_page_token, page_size
from exchange.services.identity import owners
from exchange.services.identity.config import Config
from exchange.services.identity.kyc.checks import checked_note, checked_profile
from exchange.services.identity.kyc.list_servicer import ListServicer
from exchange.services.identity.kyc.screening import KIND, Screening
from exchange.services.identity.notices.outbox import ACCOUNT, Notice, Outbox, erase_contact
from exchange.services.identity.schema import ALERTS, CONTACTS, DECISIONS, PARTIES, PROFILES
from exchange.services.runtime import Context
from exchange.services.runtime.lookups import account_names
from exchange.services.runtime.outbound.webhooks import Signer
from exchange.services.runtime.state.store import Store

_UNKNOWN = ("NOT_FOUND", "UNKNOWN_")


class ProviderResult(msgspec.Struct):
    """The body of a provider's callback. Further fields are ignored."""

    member: str
    status: str
    account: str = ""
    note: str = ""


class KycServicer(ListServicer):
    """Answers KycService."""

    def __init__(
        self, ctx: Context[Config], store: Store, screening: Screening, outbox: Outbox
    ) -> None:
        super().__init__(screening)
        self._ctx, self._store, self._outbox = ctx, store, outbox
        file = ctx.config.provider_secret_file
        self._provider = Signer(read_text(ctx.path(file))) if file else None
        self._deciding = asyncio.Lock()

    async def hold_flagged(self) -> None:
        """With `hold_on_hit`, make each active account with an open sanctions alert pending."""
        if self._ctx.config.hold_on_hit:
            flagged = sa.select(ALERTS.c.account_id).filter_by(kind=KIND, closed_by="").distinct()
            async with self._deciding:
                await self._ctx.sync()
                for (account_id,) in await self._store.rows(flagged):
                    if self._names(account_id) and self._status(account_id) in {"", APPROVED}:
                        await self._decide(account_id, PENDING, "screening", "sanctions alert")

    async def follow_edition(self) -> None:
        """An edition that turns `hold_on_hit` on also holds for the alerts that are open."""
        while True:
            await self._ctx.reconfigured.wait()
            self._ctx.reconfigured.clear()
            await self.hold_flagged()

    async def SubmitProfile(
        self, request: pb.SubmitProfileRequest, call: Call
    ) -> pb.SubmitProfileResponse:
        """Store and screen a profile. New details need a new review, but lift no block."""
        account_id = await self._account_id(request, call)
        raw = checked_profile(request.profile).SerializeToString(deterministic=True)
        await self._screening.lists()

        def save(db: sa.Connection) -> None:
            owners.claim(db, self._ctx.directory, account_id)
            db.execute(PROFILES.delete().filter_by(account_id=account_id))
            db.execute(
                PROFILES.insert().values(account_id=account_id, profile=raw, is_screened=True)
            )
            self._screening.screen(db, account_id)

        async with self._deciding:
            if not await self._store.rows(
                PROFILES.select().filter_by(account_id=account_id, profile=raw)
            ):
                if self._status(account_id) in {"", APPROVED}:
                    await self._decide(account_id, PENDING, call.principal.name, "new details")
                await self._store.write(save)
        return pb.SubmitProfileResponse(status=self._status(account_id))

    async def GetKycStatus(
        self, request: pb.GetKycStatusRequest, call: Call
    ) -> pb.GetKycStatusResponse:
        """The status alone; customers learn nothing of alerts."""
        return pb.GetKycStatusResponse(status=self._status(await self._account_id(request, call)))

    async def ListReviews(
        self, request: pb.ListReviewsRequest, call: Call
    ) -> pb.ListReviewsResponse:
        """The review queue, or all managed accounts."""
        wanted, size = (
            request.status and checked_status(request.status),
            page_size(request.page_size),
        )
        after = decode_page_token(request.page_token, wanted)
        await self._ctx.sync()
        ids = self._ctx.directory.account_ids(0)
        statuses = ((one, self._status(one)) for one in ids[bisect_right(ids, after) :])
        matching = (row for row in statuses if row[1] and wanted in {"", row[1]})
        found = islice((row for row in matching if self._main_id(row[0]) == row[0]), size)
        reviews = {one: pb.Review(status=status, **self._names(one)) for one, status in found}

        def complete(db: sa.Connection) -> None:
            for row in db.execute(PROFILES.select().where(PROFILES.c.account_id.in_(reviews))):
                reviews[row.account_id].profile.ParseFromString(row.profile)
            for row in db.execute(ALERTS.select().where(ALERTS.c.account_id.in_(reviews))):
                reviews[row.account_id].open_alerts += not row.closed_by
            decisions = DECISIONS.select().where(DECISIONS.c.account_id.in_(reviews))
            for row in db.execute(decisions.order_by(DECISIONS.c.id)):
                review = reviews[row.account_id]
                review.reviewer, review.note = row.reviewer, row.note

        await self._store.read(complete)
        token = encode_page_token(max(reviews), wanted) if len(reviews) == size else ""
        return pb.ListReviewsResponse(reviews=reviews.values(), next_page_token=token)

    async def DecideReview(
        self, request: pb.DecideReviewRequest, call: Call
    ) -> pb.DecideReviewResponse:
        """Set a status."""
        account_id, status = await self._account_id(request, call), checked_status(request.status)
        async with self._deciding:
            if status == APPROVED and await self._screening.is_flagged(account_id):
                message = "the account has an open sanctions alert; review and close it first"
                raise ClientFault("FAILED_PRECONDITION", message)
            await self._decide(account_id, status, call.principal.name, checked_note(request.note))
        return pb.DecideReviewResponse()

    async def ApplyProviderResult(
        self, request: pb.ApplyProviderResultRequest, call: Call
    ) -> pb.ApplyProviderResultResponse:
        """Apply each callback once. It cannot override a rejection, suspension or sanctions hit."""
        if self._provider is None:
            raise ClientFault("FAILED_PRECONDITION", "identity.provider_secret_file is not set")
        self._provider.verify(request.id, request.timestamp, request.signature, request.body)
        callback_id = checked_note(request.id, "webhook-id")
        try:
            result = msgspec.json.decode(request.body, type=ProviderResult)
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
            raise invalid("body", str(error)) from error
        status = checked_status(result.status)
        note = checked_note(f"provider says {status}. {result.note}")
        await self._ctx.sync()
        account_id = find_account(self._ctx.directory, result.member, result.account).account_id
        account_id = self._lineage(account_id)[0]
        async with self._deciding:
            if not await self._store.rows(DECISIONS.select().filter_by(callback_id=callback_id)):
                current = self._status(account_id)
                is_held = status == APPROVED and await self._screening.is_flagged(account_id)
                if is_held or current in {REJECTED, SUSPENDED}:
                    status = current
                await self._decide(account_id, status, "provider", note, callback_id)
        return pb.ApplyProviderResultResponse(status=self._status(account_id))

    async def EraseProfile(
        self, request: pb.EraseProfileRequest, call: Call
    ) -> pb.EraseProfileResponse:
        """Remove profile, party data and addresses, and every text that may quote them."""
        lost = [
            account_id
            for account_id, names in (await self._store.read(owners.detached)).items()
            if names["member"] == request.member and request.account in {"", names["account"]}
        ]
        try:
            ids = self._lineage(await self._account_id(request, call))
        except ClientFault as fault:
            if not (lost and call.principal.operator and fault.reason.startswith(_UNKNOWN)):
                raise
            ids = []
        places = [account_names(self._ctx.directory, one) for one in ids]
        for member, account in places if self._ctx.records.count(ASSETS) else ():
            await self._ctx.client.call(ErasePaymentDetailsRequest(member=member, account=account))

        def erase(db: sa.Connection) -> None:
            for member, account in {(request.member, request.account or request.member), *places}:
                investors = sa.select(CONTACTS.c.uid).filter_by(member=member, account=account)
                for uid in db.scalars(investors).all():
                    erase_contact(db, uid)
            for account_id in ids + lost:
                for table in (PROFILES, PARTIES):
                    db.execute(table.delete().filter_by(account_id=account_id))
                hits = ALERTS.update().filter_by(kind=KIND, account_id=account_id)
                db.execute(hits.values(subject="", detail="erased"))
                for table in (ALERTS, DECISIONS):
                    db.execute(table.update().filter_by(account_id=account_id).values(note=""))

        await self._store.write(erase)
        await self._store.purge()
        return pb.EraseProfileResponse()

    async def ListAmlAlerts(
        self, request: pb.ListAmlAlertsRequest, call: Call
    ) -> pb.ListAmlAlertsResponse:
        """Open alerts, or all."""
        size, after = (
            page_size(request.page_size),
            decode_page_token(request.page_token, request.all),
        )
        query = ALERTS.select().where(ALERTS.c.id > after).order_by(ALERTS.c.id).limit(size)
        rows = await self._store.rows(query if request.all else query.filter_by(closed_by=""))
        token = encode_page_token(rows[-1].id, request.all) if len(rows) == size else ""
        response = pb.ListAmlAlertsResponse(next_page_token=token)
        lost = await self._store.read(owners.detached)
        for row in rows:
            fields = {
                key: getattr(row, key) for key in ("id", "kind", "detail", "closed_by", "note")
            }
            alert = response.alerts.add(
                **fields, **lost.get(row.account_id, self._names(row.account_id))
            )
            alert.create_time.FromSeconds(row.ts_ns // 10**9)
        return response

    async def CloseAmlAlert(
        self, request: pb.CloseAmlAlertRequest, call: Call
    ) -> pb.CloseAmlAlertResponse:
        """Close an alert. The first closing note stays."""
        own = ALERTS.c.id == sa.literal(request.id, sa.BigInteger)
        if not await self._store.rows(ALERTS.select().where(own)):
            raise ClientFault("NOT_FOUND", f"there is no alert {request.id}")
        close = ALERTS.update().where(own).filter_by(closed_by="")
        await self._store.execute(
            close.values(closed_by=call.principal.name, note=checked_note(request.note))
        )
        return pb.CloseAmlAlertResponse()

    async def _account_id(self, request: Any, call: Call) -> int:
        await self._ctx.sync()
        member_id = readable_member_id(call.principal, request.member, self._ctx.directory)
        if not member_id:
            raise invalid("member", "is required")
        account = named_account(self._ctx.directory, member_id, request.account)
        if not (
            call.principal.operator or self._lineage(account.account_id)[-1] == account.account_id
        ):
            raise ClientFault("NOT_YOURS", f"account {account.name} has moved to another member")
        return self._main_id(account.account_id)

    def _main_id(self, account_id: int) -> int:
        """A sub-account has no review of its own."""
        member, name = account_names(self._ctx.directory, account_id)
        main = main_account(self._ctx.records, member, name)
        return self._lineage(find_account(self._ctx.directory, member, main).account_id)[0]

    def _lineage(self, account_id: int) -> list[int]:
        return lineage_ids(self._ctx.directory, account_id)

    def _status(self, account_id: int) -> str:
        return kyc_status(self._ctx.records, self._lineage(account_id)[-1])

    def _names(self, account_id: int) -> dict[str, Any]:
        account = self._ctx.directory.account(self._lineage(account_id)[-1])
        member = self._ctx.directory.member(account.member_id) if account else None
        return {"member": member.name, "account": account.name} if account and member else {}

    async def _decide(
        self, account_id: int, status: str, reviewer: str, note: str, callback_id: str | None = None
    ) -> None:
        is_news = status not in {PENDING, self._status(account_id)}
        names: dict[str, Any] = {}
        while names != (present := self._names(account_id)):  # again if it was ported meanwhile
            names, request = present, SetKycStatusRequest(status=status, **present)
            await self._ctx.client.api(AccountGateServiceStub).SetKycStatus(request)
            await self._ctx.sync()
        await self._store.write(lambda db: owners.claim(db, self._ctx.directory, account_id))
        row = DECISIONS.insert().values(account_id=account_id, status=status, ts_ns=time.time_ns())
        await self._store.execute(row.values(reviewer=reviewer, note=note, callback_id=callback_id))
        if is_news:
            text = f"The identity check of account {names['account']} is now {status}."
            notice = Notice(ACCOUNT, f"Identity check {status}", text, {"status": status})
            await self._outbox.to_account(names["member"], names["account"], notice)
