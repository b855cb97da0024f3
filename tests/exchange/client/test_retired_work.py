"""Orders and trades retired from engine memory get the same API responses as before."""

from __future__ import annotations

from contextlib import nullcontext
from unittest import mock

import pytest

from exchange.client import ClientError, NotFoundError
from exchange.client.messages import FeeSchedule
from exchange.client.orders.commands import cancel_order, new_order, replace_order
from exchange.feeds.index import event_index
from exchange.model.batches.order_marks import order_marks, order_marks_plain

COMMANDS = (
    new_order("ABC", "buy", 30, "10.00", cl_ord_id="filled", terms={"display_qty": 10}),
    new_order("ABC", "buy", 5, "9.00", cl_ord_id="first"),
    replace_order("first", qty=7, cl_ord_id="second"),
    cancel_order("second", cl_ord_id="cancel"),
    new_order("ABC", "buy", 5, "9.001", cl_ord_id="rejected"),
    new_order("ABC", "buy", 5, "8.00", cl_ord_id="renamed"),
    replace_order("renamed", qty=4, cl_ord_id="open"),
)


async def retire_all(ops, bob):
    await ops.set_id_window(recent=1)
    await bob.cancel_order("nothing")
    used = {one.name: one.used for one in (await ops.capacity()).resources}
    assert used["recent trades"] == 0
    assert used["open and recent orders"] == len(await ops.list_orders(live_only=True))


async def trade(buyer, seller, qty, price):
    await buyer.submit_order("ABC", "buy", qty, price)
    await seller.submit_order("ABC", "sell", qty, price)


async def answers(alice):
    async with alice.order_session() as session:
        reports = [result.reports[0] for result in await session.send(COMMANDS)]
    reports += [(await alice.send(command)).reports[0] for command in COMMANDS]
    for report in reports:
        assert report.poss_dup
        for field in ("exec_id", "log_index", "transact_time", "session_id"):
            report.ClearField(field)
    return [
        *reports,
        *[await alice.get_order(command.cl_ord_id) for command in COMMANDS],
        *[await alice.get_order(order_id=order_id) for order_id in (1, 2, 3)],
        await alice.list_orders(),
        await alice.list_orders(symbol="BTC-USD"),
    ]


async def test_queries_and_retries_are_answered_as_before(venue, alice, bob, ops):
    for command in COMMANDS:
        await alice.send(command)
    await bob.submit_order("ABC", "sell", 30, "10.00")
    before = await answers(alice)
    await retire_all(ops, bob)
    assert await answers(alice) == before
    await ops.create_snapshot()
    await venue.stop()
    await venue.start()
    assert await answers(alice) == before
    for order_id in (1, 2**63):
        with pytest.raises(NotFoundError):
            await bob.get_order(order_id=order_id)
    for batch in venue.node.core.feeds.history.batches_from(1):
        assert order_marks(batch.raw) == order_marks_plain(batch.raw)


async def test_a_list_pages_through_open_and_retired_orders(alice, bob, ops):
    orders = [
        new_order("ABC", "buy", 1, "9.00", tif="ioc" if n % 9 else "gtc") for n in range(4200)
    ]
    async with alice.order_session() as session:
        await session.send(orders)
    await retire_all(ops, bob)
    assert [one.cl_ord_id for one in await alice.list_orders()] == [o.cl_ord_id for o in orders]


@pytest.mark.parametrize("has_column", [True, False])
async def test_an_accounts_list_reads_only_its_orders(venue, alice, bob, ops, has_column):
    """Without the column, the first half is indexed as by release 0.3.0."""
    await ops.create_account("alice", "quiet")
    feeds = venue.node.core.feeds
    orders = [
        new_order("ABC", "buy", 1, "9.00", tif="ioc" if n % 3 else "gtc", account=account)
        for n, account in enumerate(["quiet", *["alice"] * 19] * 8)
    ]
    async with alice.order_session() as session:
        older = mock.patch.object(event_index, "runs_of", return_value=())
        with nullcontext() if has_column else older:
            await session.send(orders[:80])
            await feeds.history.settle()
        await session.send(orders[80:])
    await retire_all(ops, bob)
    own = (await alice.list_orders())[::20]

    with mock.patch.object(feeds.retired, "orders", wraps=feeds.retired.orders) as read:
        assert await alice.list_orders(account="quiet") == own
    assert (sum(len(call.args[0]) for call in read.call_args_list) == 5) == has_column
    assert await alice.list_orders(account="quiet", symbol="ABC", limit=3) == own[:3]
    assert await alice.list_orders(account="quiet", symbol="BTC-USD") == []


async def test_a_retired_trade_is_corrected_and_busted_exactly(venue, alice, bob, ops):
    await ops.set_fee_schedule(FeeSchedule(maker_ppm=100, taker_ppm=300))
    await trade(alice, bob, 10, "10.00")
    before = await alice.portfolios() + await bob.portfolios()
    await trade(bob, alice, 4, "12.00")
    await retire_all(ops, bob)
    assert (await ops.bust_trade(2, "error", validate_only=True)).trade.qty == 4
    await ops.correct_trade(2, "error", price="11.00")
    await ops.create_snapshot()
    await venue.stop()
    await venue.start()
    await ops.bust_trade(2, "error", request_id="once")
    assert await alice.portfolios() + await bob.portfolios() == before
    assert (await ops.bust_trade(2, "error", request_id="once")).poss_dup
    with pytest.raises(ClientError) as again:
        await ops.bust_trade(2, "error")
    assert again.value.reason == "TRADE_BUSTED"


async def test_a_retired_trade_of_the_last_minutes_is_busted_the_next_day(alice, bob, ops):
    await trade(alice, bob, 10, "10.00")
    await retire_all(ops, bob)
    await ops.close_session()
    assert (await alice.get_order(order_id=1)).cum_qty == 10
    await ops.bust_trade(1, "error")
    assert await alice.positions() == []


async def test_retry_is_deduplicated_after_its_events_are_pruned(venue, alice, bob, ops):
    await alice.send(COMMANDS[0])
    await bob.submit_order("ABC", "sell", 30, "10.00")
    await retire_all(ops, bob)
    await bob.cancel_order("nothing")
    history = venue.node.core.feeds.history
    await history.settle()
    while await history.forget_some(history.last_seq):
        pass
    retry = await alice.send(COMMANDS[0])
    assert (retry.poss_dup, retry.order_id, retry.ord_status.name) == (True, 1, "FILLED")
    with pytest.raises(ClientError, match="'filled' is FILLED"):
        await alice.get_order("filled")
    with pytest.raises(ClientError) as refused:
        await ops.bust_trade(1, "error")
    assert refused.value.reason == "TRADE_RETIRED"
