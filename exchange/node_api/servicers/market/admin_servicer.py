"""AdminService: operators change instruments, members, accounts and the state of the market."""

from __future__ import annotations

import asyncio
from bisect import bisect_right
from functools import cached_property

from exchange.api.v1 import admin_service_pb2 as pb
from exchange.api.v1.common_pb2 import Instrument as ApiInstrument
from exchange.errors import ClientFault, InvariantViolation
from exchange.model.command import (
    CreateAccount,
    CreateInstrument,
    CreateMember,
    UpdateAccount,
    UpdateInstrument,
    UpdateMember,
)
from exchange.model.enums import Standing
from exchange.model.market.corporate_action import ApplyExDate, SplitInstrument
from exchange.model.market.instrument import Account, Member
from exchange.model.orders.identity import (
    LIFT_REDUCE_ONLY,
    MAKE_INDEPENDENT,
    MAKE_SHARED,
    SET_REDUCE_ONLY,
)
from exchange.node_api.policies.new_accounts import is_cash_only
from exchange.node_api.servicers.market.auction_control import AuctionControl
from exchange.node_api.servicers.market.instrument_updates import InstrumentUpdates
from exchange.rpc.access.principal import operator_of, readable_member_id
from exchange.rpc.call import Call
from exchange.rpc.translate import admin as to
from exchange.rpc.translate import field_checks as fields
from exchange.rpc.translate.header import response_header
from exchange.rpc.translate.named import named_instrument
from exchange.rpc.translate.orders import instrument_filter
from exchange.rpc.translate.page_token import decode_page_token, encode_page_token, page_size

BATCH_MAX = 200


class AdminServicer(AuctionControl):
    """The gRPC servicer with which operators manage instruments, members and accounts."""

    @cached_property
    def _updates(self) -> InstrumentUpdates:
        return InstrumentUpdates(self._core, self._desk)

    async def CreateInstrument(
        self, request: pb.CreateInstrumentRequest, call: Call
    ) -> pb.CreateInstrumentResponse:
        by = self._desk.signature(call, request.request_id)
        command = CreateInstrument(
            **by,
            instrument=to.instrument_of(request.instrument, self._core.directory),
        )
        answer, outcome = await self._desk.carry_out(command, pb.CreateInstrumentResponse)
        answer.instrument.CopyFrom(await self._instrument(outcome.target_id))
        return answer

    async def BatchCreateInstruments(
        self, request: pb.BatchCreateInstrumentsRequest, call: Call
    ) -> pb.BatchCreateInstrumentsResponse:
        """Add several instruments; they share log entries and flushes."""
        operator_of(call.principal)
        fields.at_most(len(request.requests), BATCH_MAX, "requests")

        async def create(one: pb.CreateInstrumentRequest) -> pb.RefusedInstrument | None:
            try:
                by = self._desk.signature(call, one.request_id)
                new = to.instrument_of(one.instrument, self._core.directory)
                await self._desk.submit(CreateInstrument(**by, instrument=new))
            except ClientFault as fault:
                return pb.RefusedInstrument(
                    symbol=one.instrument.symbol, reason=fault.reason, text=fault.message
                )
            return None

        refused = filter(None, await asyncio.gather(*map(create, request.requests)))
        return pb.BatchCreateInstrumentsResponse(
            header=response_header(self._core), refused=refused
        )

    async def UpdateInstrument(
        self, request: pb.UpdateInstrumentRequest, call: Call
    ) -> pb.UpdateInstrumentResponse:
        """Change the fields of the mask."""
        by = self._desk.signature(call, request.request_id)
        directory, message = self._core.directory, request.instrument
        if request.new_symbol:
            changed, mask = to.renamed_instrument(request, directory)
        else:
            current = named_instrument(directory, message.symbol, "instrument.symbol")
            paths = list(request.update_mask.paths)
            changed, mask = to.updated_instrument(current, message, paths, directory)
        command = UpdateInstrument(changed, mask=mask, **by)
        if not (request.confirm_far_price or call.principal.is_service):
            await self._updates.refuse_far_price(command)
        answer = await self._updates.carry_out(command)
        answer.instrument.CopyFrom(await self._instrument(changed.instrument_id))
        return answer

    async def SplitInstrument(
        self, request: pb.SplitInstrumentRequest, call: Call
    ) -> pb.SplitInstrumentResponse:
        by = self._desk.signature(call, request.request_id)
        symbol = fields.required_name(request.symbol, "symbol")
        command = SplitInstrument(
            **by,
            instrument_id=instrument_filter(symbol, self._core.directory),
            num=request.num,
            den=request.den,
            reason=fields.text(request.reason, "reason"),
        )
        answer, outcome = await self._desk.carry_out(
            command, pb.SplitInstrumentResponse, validate_only=request.validate_only
        )
        answer.canceled_count = outcome.canceled_count
        answer.instrument.CopyFrom(await self._instrument(command.instrument_id))
        return answer

    async def ApplyExDate(
        self, request: pb.ApplyExDateRequest, call: Call
    ) -> pb.ApplyExDateResponse:
        """Split an instrument or detach a dividend, and adjust its orders."""
        by = self._desk.signature(call, request.request_id)
        symbol = fields.required_name(request.symbol, "symbol")
        num, den = (request.num, request.den) if request.num or request.den else (1, 1)
        command = ApplyExDate(
            **by,
            instrument_id=instrument_filter(symbol, self._core.directory),
            num=num,
            den=den,
            dividend=request.dividend,
            reason=fields.text(request.reason, "reason"),
        )
        answer, outcome = await self._desk.carry_out(command, pb.ApplyExDateResponse)
        answer.canceled_count = outcome.canceled_count
        return answer

    async def CreateMember(
        self, request: pb.CreateMemberRequest, call: Call
    ) -> pb.CreateMemberResponse:
        """Add a member with one account of the same name."""
        by = self._desk.signature(call, request.request_id)
        command = CreateMember(
            **by,
            lei=fields.name(request.lei, "lei"),
            name=fields.required_name(request.name, "name"),
            cash_only=is_cash_only(self._core.directory),
        )
        answer, outcome = await self._desk.carry_out(command, pb.CreateMemberResponse)
        created = self._member(outcome.target_id)
        answer.member.CopyFrom(to.describe_member(created, self._core.directory))
        return answer

    async def UpdateMember(
        self, request: pb.UpdateMemberRequest, call: Call
    ) -> pb.UpdateMemberResponse:
        """Enable or disable a member."""
        by = self._desk.signature(call, request.request_id)
        directory = self._core.directory
        standing_of = fields.optional_enum_number if request.lei else fields.enum_number
        command = UpdateMember(
            **by,
            member_id=to.member_id_of_name(request.member, directory),
            standing=standing_of(request.standing, Standing, "standing"),
            lei=fields.name(request.lei, "lei"),
        )
        answer, _ = await self._desk.carry_out(command, pb.UpdateMemberResponse)
        answer.member.CopyFrom(to.describe_member(self._member(command.member_id), directory))
        return answer

    async def ListMembers(
        self, request: pb.ListMembersRequest, call: Call
    ) -> pb.ListMembersResponse:
        """Members by id, page by page."""
        operator_of(call.principal)
        directory = self._core.directory
        size = page_size(request.page_size)
        after = decode_page_token(request.page_token, "members")
        rows = [row for row in directory.members() if row.member_id > after]
        token = encode_page_token(rows[size - 1].member_id, "members") if len(rows) > size else ""
        return pb.ListMembersResponse(
            header=response_header(self._core),
            members=await self._core.feeds.read_scheduler.read(
                to.describe_member(row, directory) for row in rows[:size]
            ),
            next_page_token=token,
        )

    async def CreateAccount(
        self, request: pb.CreateAccountRequest, call: Call
    ) -> pb.CreateAccountResponse:
        """Add an account to a member."""
        by = self._desk.signature(call, request.request_id)
        command = CreateAccount(
            **by,
            member_id=to.member_id_of_name(request.member, self._core.directory),
            name=fields.required_name(request.name, "name"),
            independent=int(request.independent),
            cash_only=is_cash_only(self._core.directory),
        )
        answer, outcome = await self._desk.carry_out(command, pb.CreateAccountResponse)
        created = self._account(outcome.target_id)
        answer.account.CopyFrom(to.describe_account(created, self._core.directory))
        return answer

    async def ListAccounts(
        self, request: pb.ListAccountsRequest, call: Call
    ) -> pb.ListAccountsResponse:
        """Accounts by id, of one member or of all, page by page."""
        operator_of(call.principal)
        directory = self._core.directory
        everybody = call.principal._replace(member="")
        member_id = readable_member_id(everybody, request.member, directory)
        size = page_size(request.page_size)
        ids = directory.account_ids(member_id)
        start = bisect_right(ids, decode_page_token(request.page_token, member_id))
        end = start + size
        return pb.ListAccountsResponse(
            header=response_header(self._core),
            accounts=[
                to.describe_account(self._account(account_id), directory)
                for account_id in ids[start:end]
            ],
            next_page_token=encode_page_token(ids[end - 1], member_id) if end < len(ids) else "",
        )

    async def UpdateAccount(
        self, request: pb.UpdateAccountRequest, call: Call
    ) -> pb.UpdateAccountResponse:
        """Enable or disable an account, or change whether it is independent or reduce-only."""
        by = self._desk.signature(call, request.request_id)
        directory = self._core.directory
        is_given = request.HasField("independent")
        reduces = SET_REDUCE_ONLY if request.reduce_only else LIFT_REDUCE_ONLY
        reduces *= request.HasField("reduce_only")
        standing_of = fields.optional_enum_number if is_given or reduces else fields.enum_number
        command = UpdateAccount(
            **by,
            account_id=to.account_id_of_name(request.member, request.account, directory),
            standing=standing_of(request.standing, Standing, "standing"),
            independent=is_given * (MAKE_INDEPENDENT if request.independent else MAKE_SHARED),
            reduce_only=reduces,
        )
        answer, _ = await self._desk.carry_out(command, pb.UpdateAccountResponse)
        answer.account.CopyFrom(to.describe_account(self._account(command.account_id), directory))
        return answer

    async def _instrument(self, instrument_id: int) -> ApiInstrument:
        view = await self._core.query(lambda engine: engine.instrument(instrument_id))
        if view is None:
            raise _missing("instrument", instrument_id)
        return to.describe_instrument(view, self._core.directory)

    def _member(self, member_id: int) -> Member:
        member = self._core.directory.member(member_id)
        if member is None:
            raise _missing("member", member_id)
        return member

    def _account(self, account_id: int) -> Account:
        account = self._core.directory.account(account_id)
        if account is None:
            raise _missing("account", account_id)
        return account


def _missing(kind: str, number: int) -> Exception:
    """What was acknowledged must be known: anything else is our own fault."""
    return InvariantViolation("ACKNOWLEDGED_THING_UNKNOWN", kind=kind, number=number)
