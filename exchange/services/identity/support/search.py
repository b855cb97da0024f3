"""Finds customers by whatever they quote to the support desk. Each kind is an index lookup."""

from __future__ import annotations

import asyncio
from bisect import bisect_left
from collections.abc import Iterator
from itertools import islice
from typing import Any

from exchange.api.v1.funding_service_pb2 import ListDepositsRequest, ListWithdrawalsRequest
from exchange.api.v1.order_history_service_pb2 import GetOrderRecordRequest
from exchange.client import ClientError
from exchange.client.errors import ignoring
from exchange.model.store.namespaces import ASSETS, GATES, USERS
from exchange.rpc.access.identities import User
from exchange.services.identity.customers.record import CustomerDirectory
from exchange.services.identity.kyc.name_search import with_name
from exchange.services.identity.notices.outbox import Outbox
from exchange.services.identity.sign_in.links import normal_email
from exchange.services.runtime import Context
from exchange.services.runtime.state.store import Store

PEER_S = 3.0
REFERENCE_BYTES_MAX = 200
ID_MAX = 2**63 - 1


class CustomerSearch:
    """One search of the support desk for customers, by whatever they quote.

    Attributes:
        found: what matched, by customer.
        warnings: what could not be searched.
    """

    def __init__(self, ctx: Context[Any], store: Store, outbox: Outbox) -> None:
        self._ctx, self._store, self._outbox = ctx, store, outbox
        self._customers = CustomerDirectory(ctx)
        self.found: dict[int, str] = {}
        self.warnings: list[str] = []

    async def run(self, text: str, before: int, limit: int) -> None:
        """Find at least the newest `limit` matches below an id."""
        if not text:
            self.found = dict.fromkeys(islice(self._everybody(before), limit), "")
        elif email := normal_email(text.rpartition("<")[2].rstrip(">").removeprefix("mailto:")):
            contact = await self._outbox.contact(email=email)
            self._add_user(self._outbox.user_of(contact) if contact else None, "mail address")
        else:
            for name in dict.fromkeys((text, text.lower())):
                self.add_account(name)
                self._add_user(self._ctx.records.decoded(USERS, name, User), "user")
            await asyncio.gather(self._orders(text.removeprefix("#")), self._payments(text))
            for customer in await self._store.read(lambda db: with_name(db, text, before, limit)):
                if self._customers.names(customer):
                    self.found.setdefault(customer, "name")

    def add_account(self, name: str, matched: str = "account") -> None:
        """Add the holder of MEMBER/ACCOUNT, or of each account with a plain name."""
        directory, (firm, _, own) = self._ctx.directory, name.rpartition("/")
        for member in [directory.member_by_name(firm)] if firm else directory.members():
            if member and own and (account := directory.account_by_name(member.member_id, own)):
                self.found.setdefault(self._customers.holder(account.account_id), matched)

    def _add_user(self, user: User | None, matched: str) -> None:
        if user and user.account:
            self.found.setdefault(self._customers.of_user(user), matched)

    def _everybody(self, before: int) -> Iterator[int]:
        directory = self._ctx.directory
        ids = directory.account_ids(0)
        for at in reversed(range(bisect_left(ids, before))):
            account = directory.account(one := ids[at])
            is_held = account and (
                account.independent or self._ctx.records.version(GATES, str(one))
            )
            if is_held and self._customers.holder(one) == one:
                yield one

    async def _orders(self, text: str) -> None:
        if text.isdecimal() and 0 < int(text) <= ID_MAX:
            answer = await self._ask(GetOrderRecordRequest(order_id=int(text)), "Orders")
            if answer is not None:
                order = answer.record.order
                self.add_account(f"{order.member}/{order.account}", "order")

    async def _payments(self, text: str) -> None:
        if self._ctx.records.count(ASSETS) and len(text.encode()) <= REFERENCE_BYTES_MAX:
            ids = list(
                {text, text.lower(), text.upper(), text.capitalize()} if text.isascii() else {text}
            )
            for answer in await asyncio.gather(
                self._ask(ListDepositsRequest(ids=ids), "Deposits"),
                self._ask(ListWithdrawalsRequest(ids=ids), "Withdrawals"),
            ):
                for one in answer.payments if answer is not None else ():
                    self.add_account(f"{one.member}/{one.account}", one.kind)
                if answer is not None and answer.next_page_token:
                    self.warnings.append("Only the newest payments with this reference are shown.")

    async def _ask(self, request: Any, what: str) -> Any:
        try:
            async with asyncio.timeout(PEER_S):
                with ignoring("UNKNOWN_ORDER", "NOT_FOUND"):
                    return await self._ctx.client.call(request)
        except (ClientError, TimeoutError) as error:
            why = getattr(error, "message", "their service does not answer")
            self.warnings.append(f"{what} were not searched: {why}.")
        return None
