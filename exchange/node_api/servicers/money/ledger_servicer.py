"""LedgerService: entries and balances of the ledger.

A member sees its own accounts and the house's, never a counterparty.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import islice

from exchange.api.v1 import ledger_service_pb2 as pb
from exchange.errors import invalid
from exchange.feeds.index.account_history import AccountMovement
from exchange.ledger.accounts import LedgerAccountKind, Posting
from exchange.ledger.postings import BookingTerms, terms_of, transaction_of
from exchange.rpc.access.principal import EVERY_MEMBER, readable_member_id
from exchange.rpc.call import Call
from exchange.rpc.ports import Core
from exchange.rpc.translate.api_enum import api_enum
from exchange.rpc.translate.former_terms import with_former_terms
from exchange.rpc.translate.header import response_header
from exchange.rpc.translate.money import cash_text
from exchange.rpc.translate.named import named_account
from exchange.rpc.translate.page_token import (
    decode_named_token,
    decode_page_token,
    encode_page_token,
    join_ids,
    page_size,
    split_ids,
)


class LedgerServicer:
    """The gRPC servicer for the entries and balances of the node's double-entry ledger."""

    def __init__(self, core: Core) -> None:
        self._core = core

    async def ListLedgerEntries(
        self, request: pb.ListLedgerEntriesRequest, call: Call
    ) -> pb.ListLedgerEntriesResponse:
        """What moved an account, newest first."""
        core = self._core
        member_id = readable_member_id(call.principal, request.member, core.directory)
        if member_id == EVERY_MEMBER:
            raise invalid("member", "an operator names whose entries")
        account = named_account(core.directory, member_id, request.account)
        size = page_size(request.page_size)
        filters = (account.member_id, account.account_id)
        before = decode_page_token(request.page_token, *filters)
        history = core.feeds.account_history
        found, following = await history.newest(account, size, before)
        only = 0 if call.principal.operator else member_id
        entries = await core.feeds.read_scheduler.read(self._entry(moved, only) for moved in found)
        return pb.ListLedgerEntriesResponse(
            header=response_header(core),
            entries=entries,
            next_page_token=encode_page_token(following, *filters) if following else "",
        )

    async def GetLedgerBalances(
        self, request: pb.GetLedgerBalancesRequest, call: Call
    ) -> pb.GetLedgerBalancesResponse:
        """Balances of an account, a member, or everybody, page by page."""
        core = self._core
        member_id = readable_member_id(call.principal, request.member, core.directory)
        if request.account and member_id == EVERY_MEMBER:
            raise invalid("member", "an operator names the owner of the account")
        size = page_size(request.page_size)
        filters = (member_id, request.account)
        joined, currency = decode_named_token(request.page_token, *filters)
        kind, account_id, instrument_id = split_ids(joined, 3)
        account_ids: Sequence[int] | None = None
        if request.account:
            account_ids = (named_account(core.directory, member_id, request.account).account_id,)
        elif member_id != EVERY_MEMBER:
            account_ids = core.directory.account_ids(member_id)
        after = (kind, account_id, (instrument_id, currency))
        found = list(islice(core.ledger.balances_after(after, account_ids), size + 1))
        return pb.GetLedgerBalancesResponse(
            header=response_header(core),
            seq=core.ledger.seq,
            balances=await core.feeds.read_scheduler.read(map(self._amount, found[:size])),
            next_page_token=_token_after(found[size - 1], filters) if len(found) > size else "",
        )

    def _entry(self, moved: AccountMovement, only_member_id: int) -> pb.LedgerEntry | None:
        """An event as an entry; only the side of one member where that is not 0."""

        def terms(instrument_id: int) -> BookingTerms:
            self._core.directory.require_terms(instrument_id, moved.seq)
            former = self._core.directory.versions.at(instrument_id, moved.seq)
            return terms_of(former) if former else self._core.ledger.terms(instrument_id)

        transaction = transaction_of(moved.event, terms)
        if transaction is None:
            return None
        entry = pb.LedgerEntry(
            seq=moved.seq,
            log_index=moved.log_index,
            kind=api_enum(transaction.kind),
            trade_id=transaction.trade_id,
            reason=transaction.reason,
            postings=[
                with_former_terms(self._amount(posting), self._core.directory, moved.seq)
                for posting in transaction.postings
                if self._may_see(posting, only_member_id)
            ],
        )
        entry.transact_time.FromNanoseconds(moved.ts_ns)
        return entry

    def _may_see(self, posting: Posting, only_member_id: int) -> bool:
        if not only_member_id:
            return True
        if posting.account.kind != LedgerAccountKind.MEMBER:
            return (
                posting.account.kind != LedgerAccountKind.FEES
            )  # they tell what the other side paid
        owner = self._core.directory.account(posting.account.account_id)
        return owner is not None and owner.member_id == only_member_id

    def _amount(self, posting: Posting) -> pb.LedgerAmount:
        kind, account_id, unit = posting.account
        amount = pb.LedgerAmount(kind=api_enum(kind), currency=unit.currency)
        if unit.instrument_id:
            amount.symbol = self._core.directory.symbol(unit.instrument_id)
            amount.amount = str(posting.amount)
        else:
            amount.amount = cash_text(posting.amount)
        account = self._core.directory.account(account_id)
        if account is not None:
            owner = self._core.directory.member(account.member_id)
            amount.account, amount.member = account.name, owner.name if owner else ""
        return amount


def _token_after(last: Posting, filters: tuple[object, ...]) -> str:
    kind, account_id, (instrument_id, currency) = last.account
    return encode_page_token(join_ids(kind, account_id, instrument_id), *filters, name=currency)
