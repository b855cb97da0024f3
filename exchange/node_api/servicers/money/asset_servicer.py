"""AssetService: transfers, withdrawal holds, amounts owed, and exercises."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Sequence
from functools import partial

from msgspec.structs import replace

from exchange.api.v1 import asset_service_pb2 as pb
from exchange.engine.port import Engine
from exchange.errors import ClientFault, invalid
from exchange.model.command import Command
from exchange.model.enums import KillScope
from exchange.model.market.corporate_action import ExerciseOption
from exchange.model.money.payments import FUNDING_OPERATOR
from exchange.model.money.transfer import (
    LEGS_MAX,
    OUTSIDE,
    Obligation,
    ObligationChanged,
    SetObligations,
    SetWithdrawalHold,
    Transfer,
    TransferLeg,
    WithdrawalHold,
)
from exchange.node_api.servicers.admin_submitter import AdminFields, AdminSubmitter, admin_rpc
from exchange.node_api.servicers.risk_pages import readable
from exchange.rpc.access.accounts.own_accounts import refuse_handout
from exchange.rpc.access.permissions import denied
from exchange.rpc.call import Call
from exchange.rpc.ports import Core
from exchange.rpc.translate import field_checks as check
from exchange.rpc.translate.header import response_header
from exchange.rpc.translate.money import cash_amount, cash_bound, cash_text
from exchange.rpc.translate.named import named_account, named_instrument, named_member
from exchange.rpc.translate.page_token import decode_named_token, encode_page_token, page_size
from exchange.rpc.translate.perpetuals import position_side_of

ACCOUNTS_A_PAGE = 1000
"""Accounts looked at for one page of amounts owed."""


class AssetServicer:
    """The gRPC servicer for transfers, withdrawal holds, amounts owed and option exercises."""

    def __init__(self, core: Core) -> None:
        self._core = core
        self._desk = AdminSubmitter(core)

    async def Transfer(self, request: pb.TransferRequest, call: Call) -> pb.TransferResponse:
        """Move balances and positions."""
        by = self._desk.signature(call, request.request_id)
        if not 1 <= len(request.legs) <= LEGS_MAX:
            raise invalid("legs", f"{len(request.legs)} given; a transfer has 2 to {LEGS_MAX}")
        legs = tuple(self._leg(leg, f"legs[{n}]") for n, leg in enumerate(request.legs))
        reason = check.text(request.reason, "reason")
        settles = check.identifier(request.settles, "settles")
        if not (call.principal.is_service and call.principal.gateway == "clearing"):
            refuse_handout(self._core.directory, legs)
        command = Transfer(int(request.allow_overdraft), legs, reason=reason, settles=settles, **by)
        if not request.HasField("if_unchanged"):
            return await self._desk.answer(command, pb.TransferResponse)
        conditional = self._conditional(command, request.if_unchanged)
        response, seq = await self._desk.answer_with_seq(conditional, pb.TransferResponse)
        response.next_since_seq = seq
        return response

    async def BookPayment(
        self, request: pb.BookPaymentRequest, call: Call
    ) -> pb.BookPaymentResponse:
        """A transfer with the outside, under an operator's name that no other command has."""
        if not call.principal.lease or call.principal.lease[0] != "funding":
            raise denied("only the funding service books payments; see `exctl cash adjust`")
        leg = self._leg(request.leg, "leg")
        command = Transfer(
            int(request.allow_overdraft),
            (leg, TransferLeg(OUTSIDE, 0, -leg.amount, 0, leg.currency)),
            check.identifier(request.request_id, "request_id"),
            FUNDING_OPERATOR,
            check.text(request.reason, "reason"),
        )
        return await self._desk.answer(command, pb.BookPaymentResponse)

    @admin_rpc(pb.SetWithdrawalHoldResponse)
    def SetWithdrawalHold(self, request: pb.SetWithdrawalHoldRequest, by: AdminFields) -> Command:
        """Replace a hold."""
        hold = WithdrawalHold(
            self._account_id(request.member, request.account),
            cash_bound(request.amount, "amount"),
            check.required_name(request.asset, "asset"),
        )
        return SetWithdrawalHold(hold, **by)

    @admin_rpc(pb.SetObligationsResponse)
    def SetObligations(self, request: pb.SetObligationsRequest, by: AdminFields) -> Command:
        """Replace amounts owed under one name."""
        if not 1 <= len(request.amounts) <= LEGS_MAX:
            raise invalid("amounts", f"{len(request.amounts)} given; give 1 to {LEGS_MAX}")
        if not check.identifier(request.name, "name"):
            raise invalid("name", "is required")
        rows = tuple(
            Obligation(
                self._account_id(row.member, row.account),
                cash_amount(row.amount, f"amounts[{n}].amount"),
                check.required_name(row.asset, f"amounts[{n}].asset"),
            )
            for n, row in enumerate(request.amounts)
        )
        return SetObligations(rows, request.name, reason=check.text(request.reason, "reason"), **by)

    @admin_rpc(pb.ApplyExerciseResponse)
    def ApplyExercise(self, request: pb.ApplyExerciseRequest, by: AdminFields) -> Command:
        """Exercise an option and assign its writers."""
        return ExerciseOption(
            self._account_id(request.member, request.account),
            named_instrument(self._core.directory, request.symbol).instrument_id,
            request.qty,
            int(request.cash_settled),
            reason=check.text(request.reason, "reason"),
            **by,
        )

    async def ListAmountsOwed(
        self, request: pb.ListAmountsOwedRequest, call: Call
    ) -> pb.ListAmountsOwedResponse:
        """Amounts owed, page by page."""
        directory, size = self._core.directory, page_size(request.page_size)
        member_id, account_id = readable(request, call, directory)
        filters = (member_id, account_id, request.name)
        after = decode_named_token(request.page_token, *filters)
        owners = [account_id] if account_id else directory.account_ids(member_id)
        start = bisect_left(owners, after[0])
        part, later = owners[start : start + ACCOUNTS_A_PAGE], owners[start + ACCOUNTS_A_PAGE :]
        found = await self._core.query(partial(_owed, part))
        rest = [row for row in found if _place(row) > after and request.name in {"", row.name}]
        answer = pb.ListAmountsOwedResponse(header=response_header(self._core))
        for row in rest[:size]:
            owed = row.obligation
            member, account = directory.target_names(KillScope.ACCOUNT, owed.account_id)
            answer.amounts.add(
                member=member,
                account=account,
                asset=owed.currency,
                amount=cash_text(owed.amount),
                name=row.name,
            )
        if len(rest) > size or later:
            number, name = _place(rest[size - 1]) if len(rest) > size else (later[0], "")
            answer.next_page_token = encode_page_token(number, *filters, name=name)
        return answer

    def _account_id(self, member: str, account: str) -> int:
        directory = self._core.directory
        member_id = named_member(directory, check.required_name(member, "member")).member_id
        return named_account(directory, member_id, account).account_id

    def _conditional(self, command: Command, condition: pb.TransferCondition) -> Command:
        """A sequence number means nothing on another shard, where a move may have routed it."""
        directory = self._core.directory
        if condition.shard != directory.shards.own:
            raise ClientFault(
                "INSTRUMENT_CHANGED",
                f"if_unchanged.shard is {condition.shard[:40]!r}, but the request reached shard "
                f"{directory.shards.own!r}; use the symbol's shard for both",
            )
        instrument = named_instrument(directory, condition.symbol, "if_unchanged.symbol")
        return replace(
            command, unchanged_id=instrument.instrument_id, since_seq=condition.since_seq
        )

    def _leg(self, leg: pb.TransferLeg, field: str) -> TransferLeg:
        is_inside = leg.member or leg.account
        account_id = self._account_id(leg.member, leg.account) if is_inside else OUTSIDE
        amount = cash_amount(leg.amount, f"{field}.amount")
        side = position_side_of(leg.position_side, f"{field}.position_side")
        if leg.asset and amount and not (leg.symbol or leg.qty or leg.price or side):
            return TransferLeg(account_id, 0, amount, 0, check.name(leg.asset, f"{field}.asset"))
        if leg.symbol and leg.qty and not (leg.asset or amount):
            instrument = named_instrument(self._core.directory, leg.symbol, f"{field}.symbol")
            return TransferLeg(account_id, instrument.instrument_id, leg.qty, leg.price, "", side)
        if leg.symbol and leg.asset and amount and not (leg.qty or leg.price):
            instrument = named_instrument(self._core.directory, leg.symbol, f"{field}.symbol")
            asset = check.name(leg.asset, f"{field}.asset")
            return TransferLeg(account_id, instrument.instrument_id, amount, 0, asset, side)
        raise invalid(field, "give asset and a nonzero amount, or symbol and a nonzero qty")


def _owed(account_ids: Sequence[int], engine: Engine) -> list[ObligationChanged]:
    return [row for account_id in account_ids for row in engine.obligations(account_id)]


def _place(row: ObligationChanged) -> tuple[int, str]:
    """Sorts as the engine does: a tab is below every character of a name."""
    return row.obligation.account_id, f"{row.name}\t{row.obligation.currency}"
