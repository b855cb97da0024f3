"""When a node counts as unreached by its gateways."""

from __future__ import annotations

from itertools import count

import pytest

from exchange.node.cluster.vitals import FIRST_CONTACT_S, PERIOD_S, GatewayContact


def after(contact, seconds, heartbeats, *, is_serving=True):
    looks = range(int(seconds / PERIOD_S))
    return [contact.look(heartbeats, is_serving=is_serving) for _ in looks][-1]


@pytest.mark.parametrize(
    ("has_orders", "is_serving", "is_missed"),
    [(False, True, True), (True, True, False), (False, False, False)],
)
def test_silence_counts_only_on_a_serving_node_without_orders(has_orders, is_serving, is_missed):
    contact = GatewayContact(count(step=has_orders).__next__)
    assert after(contact, 1, heartbeats=1) == (True, False)
    assert after(contact, 3, heartbeats=1, is_serving=is_serving) == (False, is_missed)
    assert after(contact, 1, heartbeats=2) == (True, False)


def test_gateways_get_time_to_find_a_new_node():
    contact = GatewayContact(lambda: 0)
    assert after(contact, FIRST_CONTACT_S - 1, heartbeats=0) == (False, False)
    assert after(contact, 2, heartbeats=0) == (False, True)
