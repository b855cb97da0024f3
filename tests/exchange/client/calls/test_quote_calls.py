"""Mass quotes through a real node."""

from __future__ import annotations

import pytest

from exchange.client import InvalidRequestError, Quote

QUOTES = [Quote("ABC", (10, "9.99"), (10, "10.01")), Quote("BTC-USD", ask=("0.5", "60000"))]


async def live(client):
    return [order.cl_ord_id for order in await client.list_orders(live_only=True)]


async def test_a_late_retry_leaves_newer_quotes_alone(alice):
    await alice.mass_quote(QUOTES, quote_id="a")
    assert await live(alice) == ["a.0B", "a.0S", "a.1S"]
    moved = [Quote("ABC", (10, "10.05"), (10, "10.07")), Quote("BTC-USD", ("1", "59000"))]
    await alice.mass_quote(moved, quote_id="b")
    again = await alice.mass_quote(QUOTES, quote_id="a")
    assert again.results[0].reports[0].poss_dup
    assert await live(alice) == ["b.0B", "b.0S", "b.1B"]


@pytest.mark.parametrize(
    "quotes", [[], QUOTES * 2, [Quote("")], [Quote("ABC", (1, "2"), (1, "2"))]]
)
async def test_a_malformed_request_changes_nothing(alice, quotes):
    with pytest.raises(InvalidRequestError, match="entries"):
        await alice.mass_quote(quotes)
    assert await live(alice) == []


async def test_members_do_not_share_request_ids(alice, bob):
    told = [
        await one.set_quote_protection(window_ns=2**63 - 1, max_trades=1, request_id="1")
        for one in (alice, bob, alice)
    ]
    assert [one.poss_dup for one in told] == [False, False, True]
