"""Tails: the lanes on which a gateway follows one member's execution reports."""

from __future__ import annotations

import pytest
from msgspec import structs

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1 import order_service_pb2 as pb
from exchange.model import event as e
from exchange.model.enums import OrderFlag
from exchange.model.orders.forced import FORCED_SOURCES
from exchange.model.wire.codec import encode_event
from exchange.protocols.gateway_link.frames import MESSAGE, REPORTS
from exchange.protocols.gateway_link.reports import read_reports
from tests.exchange.native.loop.batches import History
from tests.exchange.native.loop.gateways import (
    ALICE,
    BOB,
    BUY,
    LANE,
    OTHER_LANE,
    SELL,
    Link,
    open_gateways,
    order_state,
)
from tests.exchange.native.loop.primary import new_market
from tests.exchange.native.loop.sockets import MIB, needs_loop

pytestmark = needs_loop
INDEX, SEQ = 5, 20
NO_REPORTS = bytes(2)
OWN, FOREIGN = order_state(source="fix:1"), order_state(source="web")


class Tail(Link):
    """A link that follows Alice's orders from the source "fix:"."""

    def __init__(self, stack):
        super().__init__(stack, open_gateways((INDEX, SEQ)))
        self.history = History(INDEX, SEQ)
        self.gateways.follow(self.id, LANE, ALICE, "fix:")
        assert self.frames() == [(REPORTS, LANE, SEQ, NO_REPORTS)]

    def publish(self, *events, size=0):
        batch = self.history.next([encode_event(event, 0) for event in events], size)
        assert self.gateways.answer(batch) == []

    def reports(self):
        return [one for *_, content in self.frames() for one in read_reports(content)[0]]

    def has_ended(self):
        return self.gateways.take_notifications() == [(self.id, [LANE], False)]


@pytest.fixture
def tail(stack):
    return Tail(stack)


def test_each_tail_gets_its_members_reports_in_order(stack, tail):
    other, bobs = (
        Link(stack, tail.gateways, 2),
        e.Accepted(order_state(member_id=BOB, source="fix:")),
    )
    tail.gateways.follow(other.id, LANE, ALICE, "fix:")
    tail.gateways.follow(other.id, OTHER_LANE, BOB, "fix:")
    other.frames()
    tail.publish(e.Accepted(OWN), bobs, e.Accepted(order_state(member_id=3)), e.Accepted(OWN))

    def received(link):
        frames = link.frames()
        return [(*head, [x.exec_id - SEQ for x in read_reports(raw)[0]]) for *head, raw in frames]

    assert received(tail) == [(REPORTS, LANE, SEQ + 4, [1, 4])]
    assert received(other) == [
        (REPORTS, LANE, SEQ + 4, [1, 4]),
        (REPORTS, OTHER_LANE, SEQ + 2, [2]),
    ]


def test_a_heartbeat_has_the_last_event_and_goes_to_one_link(stack, tail):
    other = Link(stack, tail.gateways, 2)
    tail.gateways.follow(other.id, LANE, ALICE, "fix:")
    other.frames()
    tail.publish(e.Accepted(FOREIGN), e.Accepted(FOREIGN))
    tail.gateways.send_positions(tail.id)

    assert (tail.frames(), other.frames()) == ([(REPORTS, LANE, SEQ + 2, NO_REPORTS)], [])


@pytest.mark.parametrize("ended", [(1, LANE), (1, OTHER_LANE), (2, LANE)])
def test_unfollowing_ends_one_tail(stack, tail, ended):
    links = tail, Link(stack, tail.gateways, 2)
    tail.gateways.follow(1, OTHER_LANE, ALICE, "fix:")
    tail.gateways.follow(2, LANE, ALICE, "fix:")
    tail.gateways.unfollow(*ended, ALICE)
    for link in links:
        link.frames()
    tail.publish(e.Accepted(OWN))

    served = {(link.id, lane) for link in links for _, lane, *_ in link.frames()}
    assert served == {(1, LANE), (1, OTHER_LANE), (2, LANE)} - {ended}


def test_the_tails_of_a_removed_link_end_with_it(stack, tail):
    other = Link(stack, tail.gateways, 2)
    tail.gateways.follow(other.id, LANE, ALICE, "fix:")
    tail.gateways.remove(other.id)
    tail.publish(e.Accepted(OWN))

    assert len(tail.reports()) == 1


def test_of_other_sources_a_tail_gets_only_possible_answers_and_those_without_hurry(tail):
    unasked, asked = e.Canceled(1, 1, FOREIGN, ""), e.Canceled(1, 1, FOREIGN, "request")
    tail.publish(e.Accepted(FOREIGN), unasked, asked, e.Replaced(1, FOREIGN, "former"))
    assert tail.frames() == []
    tail.gateways.take_access_rows()

    assert [one.exec_id - SEQ for one in tail.reports()] == [3, 4]


@pytest.mark.parametrize("source", FORCED_SOURCES)
def test_a_tail_gets_all_events_beside_a_forced_order(tail, source):
    tail.publish(e.Canceled(1, 1, FOREIGN, ""), e.Accepted(order_state(source=source)))

    assert [one.source for one in tail.reports()] == ["web", source]


@pytest.mark.parametrize(
    ("aggressor", "liquidities"),
    [
        (BUY, [api.LIQUIDITY_TAKER, api.LIQUIDITY_MAKER]),
        (SELL, [api.LIQUIDITY_MAKER, api.LIQUIDITY_TAKER]),
        (0, [api.LIQUIDITY_UNSPECIFIED] * 2),
    ],
)
def test_a_trade_with_oneself_has_a_report_for_each_side(tail, aggressor, liquidities):
    tail.publish(e.Trade(1, 1, 5, 1, aggressor, OWN, structs.replace(OWN, side=SELL)))

    assert [(x.side, x.liquidity) for x in tail.reports()] == [
        *zip((BUY, SELL), liquidities, strict=True)
    ]


@pytest.mark.parametrize(
    "changes", [{"expire_ts_ns": 1}, {"flags": int(OrderFlag.DARK_BOOK)}, {"tags": "a\0b"}]
)
@pytest.mark.parametrize("kind", ["accepted", "bought", "sold"])
def test_an_order_that_no_fixed_record_can_express_is_reported_in_a_message(tail, changes, kind):
    unusual, bobs = structs.replace(OWN, **changes), order_state(member_id=BOB)
    event = {
        "accepted": e.Accepted(unusual),
        "bought": e.Trade(1, 1, 5, 1, BUY, unusual, bobs),
        "sold": e.Trade(1, 1, 5, 1, BUY, bobs, unusual),
    }[kind]
    tail.publish(e.Accepted(OWN), event)
    [(*head, content)] = tail.frames()

    reports = pb.SubscribeExecutionsResponse.FromString(content).reports
    assert head == [MESSAGE, LANE, SEQ + 2]
    assert [(x.exec_id, x.log_index) for x in reports] == [
        (SEQ + 1, INDEX + 1),
        (SEQ + 2, INDEX + 1),
    ]


@pytest.mark.parametrize("excess", [0, 1])
def test_a_tail_ends_at_more_than_2048_events_of_one_entry(tail, excess):
    tail.publish(*[e.Accepted(OWN)] * (2048 + excess))

    assert (tail.has_ended(), len(tail.reports())) == ((True, 0) if excess else (False, 2048))


def test_a_batch_of_more_than_2_mib_ends_every_tail(tail):
    tail.publish(e.Accepted(OWN), size=2 * MIB + 1)
    assert tail.has_ended()
    tail.publish(e.Accepted(OWN))

    assert tail.frames() == []


def test_a_changed_instrument_ends_the_tails_with_a_report_in_its_entry(tail):
    changed = e.InstrumentChanged(0, new_market().instrument("ABC"))
    tail.publish(changed, e.Accepted(FOREIGN))
    assert not tail.has_ended()
    tail.publish(changed, e.Accepted(OWN))

    assert (tail.has_ended(), tail.frames()) == (True, [])


def test_a_slow_gateway_gets_no_heartbeat_and_its_tail_ends_with_the_next_report(tail):
    tail.wire.send(bytes(5 * MIB))
    tail.gateways.flush(tail.id)
    tail.gateways.send_positions(tail.id)
    tail.publish(e.Accepted(OWN))

    assert (tail.has_ended(), len(tail.drain())) == (True, 5 * MIB)
