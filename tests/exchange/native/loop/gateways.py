"""The native side of a node's gateway links. The test is both the gateways and Python's hub."""

from __future__ import annotations

from msgspec import structs

from exchange.api.v1 import order_service_pb2 as pb
from exchange.model.enums import OrdStatus, OrdType, Side, TimeInForce
from exchange.model.event import OrderState
from exchange.model.reject import TEXT
from exchange.native.loop import LOOP
from exchange.node_api.gateway_link.hub import _Settings
from exchange.protocols.gateway_link.commands import PlainOrder, message_of
from exchange.protocols.gateway_link.frames import MESSAGE, RECORDS, frame
from tests.exchange.native.loop.primary import FOREVER_NS, Primary
from tests.exchange.native.loop.sockets import MIB, Peer

FRAME_BYTES_MAX = 2 * MIB
ALICE, BOB = 1, 2
DOLLAR = 10**9
LANE, OTHER_LANE, KEY, FIRST_NO = 1, 2, 77, 500
BUY, SELL = Side.BUY, Side.SELL
LIMIT_DAY = OrdType.LIMIT, TimeInForce.DAY


def open_gateways(position=(0, 0), directory=None):
    header = pb.OrderSessionResponse(header={"cluster_id": "cluster", "node": "n1"})
    gateways = LOOP.GatewayLinks()
    gateways.open(_Settings(*position, FRAME_BYTES_MAX, header.SerializeToString()))
    for reason, text in TEXT.items():
        gateways.set_reason_text(int(reason), text)
    if directory:
        for one in directory.instruments():
            gateways.set_instrument(one.instrument_id, one.symbol, one.is_scaled)
        for change in directory.limits.packed_after(0):
            gateways.set_limits(*change)
        for member in directory.members():
            for one in directory.accounts(member.member_id):
                gateways.set_account(one.account_id, one.member_id, one.name)
    return gateways


def order(cl_ord_id, side=BUY, qty=1, price=100 * DOLLAR, symbol="ABC", **more):
    return PlainOrder(cl_ord_id, symbol, side, *LIMIT_DAY, qty, price, **more)


def order_state(**changes):
    """Of a new order of Alice's."""
    terms = BUY, *LIMIT_DAY, 0, OrdStatus.NEW, 0, 1, 0, 1, 5, 0, 0
    return structs.replace(OrderState(1, ALICE, 1, 1, 0, *terms, "id"), **changes)


def records(*commands, lane=LANE):
    return frame(RECORDS, b"".join(one.record() for one in commands), lane, FIRST_NO)


def message(*commands, lane=LANE):
    return frame(MESSAGE, message_of(commands, FIRST_NO), lane)


class Link(Peer):
    """One gateway's connection."""

    def __init__(self, stack, gateways, link_id=1, **options):
        super().__init__(stack, **options)
        self.gateways, self.id = gateways, link_id
        assert gateways.add(link_id, self.wire)

    def permit(self, member_id, lane=LANE, **changes):
        fields = {
            "key": KEY,
            "member_id": member_id,
            "session_id": 0,
            "account_id": 0,
            "omits_reports": False,
            "checked_index": 0,
            "until_ns": FOREVER_NS,
        }
        self.gateways.permit(self.id, lane, *(fields | changes).values())

    def passed(self):
        """Take the frames that wait for Python, as the gateway sent them."""
        taken = self.gateways.take_passed(self.id)
        return [frame(kind, content, lane, number) for _, kind, lane, number, content in taken]


def linked(stack, market=None, **limits):
    """A primary, and a link whose two lanes may enter Alice's commands."""
    primary = Primary(stack, market, **limits)
    link = Link(stack, open_gateways(primary.position, primary.directory))
    primary.loop.serve(link.gateways)
    link.permit(ALICE)
    link.permit(ALICE, OTHER_LANE)
    return primary, link
