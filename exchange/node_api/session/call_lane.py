"""A lane whose commands get the answers of SubmitOrder, CancelOrder and ReplaceOrder.

Ordinary commands are submitted together. Where a policy or a translation error has something to
say, each command goes through its RPC's handler instead, so those rules exist once.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import partial

from google.protobuf.message import DecodeError

from exchange.api.v1 import order_service_pb2 as pb
from exchange.errors import ClientFault, ExchangeError, invalid
from exchange.model.enums import ExecType, OrderFlag
from exchange.model.reject import RejectReason
from exchange.node_api.session.lane import Lane, LanePermit
from exchange.node_api.session.pending import PendingMessage
from exchange.rpc.access.access_log import ORIGIN
from exchange.rpc.account_scope import keep_accounts
from exchange.rpc.translate.command_count import check_command_count
from exchange.rpc.translate.field_checks import check_count, malformed
from exchange.rpc.translate.order_codec import SessionMessage

NO_SESSION = 0
_CALLS = {
    "submit": ("SubmitOrder", pb.SubmitOrderRequest, "order"),
    "cancel": ("CancelOrder", pb.CancelOrderRequest, "cancel"),
    "replace": ("ReplaceOrder", pb.ReplaceOrderRequest, "replace"),
}
_SYMBOL_MOVED = ExecType.REJECTED.value, RejectReason.SYMBOL_MOVED.value


class CallLane(Lane):
    """An order channel's lane for unary-style submits, cancels and replaces.

    Errors name the commands that they concern, and the lane stays open.
    """

    rpc = "SubmitOrder"

    def open(self) -> None:
        """Admit the caller."""
        super().open()
        self.cleanup.enter_context(self.trunk.calls.counted(self.call))

    def changed_hands(self) -> None:
        """As with unary calls, the next command has the new rights."""
        self.member_id = 0

    def take(self, commands: bytes) -> None:
        """Carry out commands. Raises ClientFault, which ends the channel, if they are malformed."""
        trunk = self.trunk
        try:
            self.authorize()
            self.find_member()
        except ClientFault as error:
            self._refuse([item.request_no for item in self._parse(commands)], error)
            return
        if self.call.principal.account or self._needs_scale(commands):
            self._one_by_one(commands)
            return
        message = self.decode(commands, NO_SESSION)
        if message.refused or message.mass_cancels:
            trunk.commands_left += len(message.request_nos)
            self._one_by_one(commands)
        elif message.record_count:
            trunk.unsubmitted.append((self.expect(message), self.member_id, self.origin))

    def expect(self, message: SessionMessage) -> PendingMessage:
        """Answer a message, in any order."""
        self.owe(message.record_count)
        return PendingMessage(message, self.trunk.held, self._on_done)

    def rights(self) -> LanePermit | None:
        """The rights of a member, or of an independent account, which has its own order ids."""
        try:
            self.authorize()
            self.find_member()
        except ExchangeError:  # its next command gets the refusal
            return None
        if not (name := self.call.principal.account):
            return LanePermit(self.member_id)
        own = self.trunk.core.directory.account_by_name(self.member_id, name)
        return LanePermit(self.member_id, 0, own.account_id) if own and own.independent else None

    def _parse(self, commands: bytes) -> Iterable[pb.OrderCommand]:
        check_command_count(commands, self.trunk.commands_left)
        try:
            items = pb.OrderSessionRequest.FromString(commands).commands
        except DecodeError as error:
            raise malformed("OrderSessionRequest", error) from error
        check_count(len(items), self.trunk.commands_left)
        self.trunk.commands_left -= len(items)
        return items

    def _needs_scale(self, commands: bytes) -> bool:
        """Whether an order for a scaled instrument lacks the flag."""
        directory, left = self.trunk.core.directory, self.trunk.commands_left
        if not directory.has_scaled:
            return False
        items, self.trunk.commands_left = self._parse(commands), left
        return any(
            (found := directory.instrument_by_symbol(item.submit.symbol)) and found.is_scaled
            for item in items
            if not item.submit.flags & OrderFlag.PRICE_SCALED.value
        )

    def _one_by_one(self, commands: bytes) -> None:
        for item in self._parse(commands):
            self.owe(1)
            self.call.shutdown.finish(self._carry_out(item))

    async def _carry_out(self, item: pb.OrderCommand) -> None:
        try:
            if (kind := item.WhichOneof("command")) not in _CALLS:
                raise invalid("command", "a call lane takes submit, cancel or replace")
            rpc, request_class, field = _CALLS[kind]
            request = request_class(**{field: getattr(item, kind)})
            answer = await self.trunk.calls.unary(rpc, request, self.call)
            response = pb.OrderSessionResponse(header=answer.header)
            response.results.add(
                request_no=item.request_no,
                reports=answer.reports,
                omitted_count=answer.omitted_count,
            )
            part = pb.LaneResponse(lane=self.number, message=response.SerializeToString())
        except Exception as error:  # outermost: every error becomes the call's status
            part = self._status([item.request_no], error)
        self.trunk.put(partial(self._written, part, 1))

    def _refuse(self, request_nos: list[int], error: Exception) -> None:
        if request_nos:
            self.owe(len(request_nos))
            self.trunk.put(
                partial(self._written, self._status(request_nos, error), len(request_nos))
            )

    def _written(self, part: pb.LaneResponse, count: int) -> tuple[pb.LaneResponse]:
        self.owe(-count)
        return (part,)

    def _status(self, request_nos: Iterable[int], error: Exception) -> pb.LaneResponse:
        ORIGIN.set(self.origin)
        status = self.trunk.status(error)
        return pb.LaneResponse(lane=self.number, status=status, request_nos=request_nos)

    def _on_done(self, pending: PendingMessage) -> None:
        self.trunk.put(partial(self._answers, pending))

    def _answers(self, pending: PendingMessage) -> Iterator[pb.LaneResponse]:
        numbers = pending.message.request_nos
        self.owe(-len(numbers))
        try:
            message, outcome = pending.take()
        except ExchangeError as error:
            yield self._status(list(numbers), error)
            return
        if pending.error is not None:
            yield self._status([numbers[row.position] for row in message.refused], pending.error)
            message = _without_refused(message)
        for whole in self.results(message, outcome) if outcome else ():
            part = _confined(whole, own) if (own := self.call.principal.account) else whole
            if self.trunk.core.directory.shards.own:
                yield from self._redirected(part)
            else:
                yield pb.LaneResponse(lane=self.number, message=part)

    def _redirected(self, part: bytes) -> Iterator[pb.LaneResponse]:
        """As the shard guard does, name the new shard for an order whose symbol has left."""
        shards = self.trunk.core.directory.shards
        response = pb.OrderSessionResponse.FromString(part)
        kept = []
        for result in response.results:
            first = result.reports[0] if result.reports else pb.ExecutionReport()
            has_left = (first.exec_type, first.reject_reason) == _SYMBOL_MOVED
            if has_left and shards.is_elsewhere(first.symbol):
                yield self._status([result.request_no], shards.wrong_shard(first.symbol))
            else:
                kept.append(result)
        if len(kept) < len(response.results):
            part = pb.OrderSessionResponse(header=response.header, results=kept).SerializeToString()
        yield pb.LaneResponse(lane=self.number, message=part)


def _confined(part: bytes, account: str) -> bytes:
    """Without the reports of the member's other accounts."""
    response = pb.OrderSessionResponse.FromString(part)
    for result in response.results:
        keep_accounts(result.reports, {"", account})
    return response.SerializeToString()


def _without_refused(message: SessionMessage) -> SessionMessage:
    refused = {row.position for row in message.refused}
    numbers = [number for at, number in enumerate(message.request_nos) if at not in refused]
    return message._replace(request_nos=numbers, refused=[])
