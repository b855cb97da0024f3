"""A lane in which a gateway link carries a member's reports from now on, as they are made."""

from __future__ import annotations

from google.protobuf.message import DecodeError

from exchange.api.v1 import order_service_pb2 as pb
from exchange.errors import ClientFault, invalid
from exchange.node_api.policies.shard_guard import refuse_stale_directory
from exchange.node_api.session.lane import Lane
from exchange.rpc.access.principal import EVERY_MEMBER, readable_member_id
from exchange.rpc.call import Call
from exchange.rpc.ports import Core
from exchange.rpc.translate.field_checks import malformed

SOURCE_BYTES_MAX = 32


def followed_member_id(request: pb.SubscribeExecutionsRequest, call: Call, core: Core) -> int:
    """Whose reports a request asks for. Raises ClientFault."""
    member_id = readable_member_id(call.principal, request.member, core.directory)
    if member_id == EVERY_MEMBER:
        raise invalid("member", "an operator names whose executions")
    if (size := len(request.source_prefix.encode())) > SOURCE_BYTES_MAX:
        raise invalid("source_prefix", f"has {size} bytes; the limit is {SOURCE_BYTES_MAX}")
    return member_id


class TailLane(Lane):
    """The lane in which a gateway link carries a member's live execution reports.

    It ends with SLOW_READER at whatever only SubscribeExecutions can report.
    """

    rpc = "SubscribeExecutions"

    def open(self) -> None:
        """Admit the caller. Its first message has the header, and the second the position."""
        super().open()
        trunk, core = self.trunk, self.trunk.core
        if trunk.link is None or self.call.principal.account:
            raise ClientFault("FAILED_PRECONDITION", "a tail needs a link, and a whole member")
        try:
            request = pb.SubscribeExecutionsRequest.FromString(self.terms.stream_request)
        except DecodeError as error:
            raise malformed("SubscribeExecutionsRequest", error) from error
        core.refuse_reads()
        if core.directory.shards.own:
            refuse_stale_directory(core.directory.shards, self.call.routing)
        member_id = followed_member_id(request, self.call, core)
        self.cleanup.enter_context(trunk.calls.counted(self.call))
        first = pb.LaneResponse(lane=self.number, message=trunk.header(0))
        trunk.link.write(pb.OrderChannelResponse(lanes=[first]).SerializeToString())
        self.cleanup.callback(trunk.link.follow(self.number, member_id, request.source_prefix))
        trunk.tails.add(self)
        self.cleanup.callback(trunk.tails.discard, self)
