"""Orders on the blocking client's own channel keep the guarantees of the others."""

from __future__ import annotations

import asyncio
from unittest.mock import patch

import pytest

from exchange.client import (
    AuthenticationError,
    Client,
    InvalidRequestError,
    OutcomeUnknownError,
    direct_calls,
)
from exchange.client.channel import blocking_channel
from exchange.client.channel.blocking_channel import BlockingChannel
from exchange.client.transport.caller import Caller
from tests.waiting import eventually


@pytest.mark.parametrize("closes", [False, True])
async def test_a_lost_answer_is_retried_or_reported_as_unknown(venue, proxy, closes):
    def submit():
        return asyncio.to_thread(client.submit_order, "ABC", "buy", "1", "99")

    async def is_direct():
        with patch.object(Caller, "connected", autospec=True, side_effect=Caller.connected) as loop:
            await submit()
        return not loop.called

    core = venue.node.core
    with Client(proxy.address, member="alice", timeout=60) as client:
        await eventually(is_direct)
        await asyncio.to_thread(client.get_instrument, "ABC")
        await on_stream(client)  # or the lost answer would be the stream's opening, not the order's
        proxy.answers.is_dropping, wanted = True, core.statistics.accepted + 1
        call = asyncio.create_task(submit())
        await eventually(lambda: core.statistics.accepted == wanted)
        if closes:
            await asyncio.to_thread(client.close)
            with pytest.raises(OutcomeUnknownError):
                await call
        else:
            proxy.cut()
            proxy.answers.is_dropping = False
            outcome = await call
            assert (outcome.attempts > 1, outcome.reports[0].poss_dup) == (True, True)
    assert core.statistics.accepted == wanted


async def on_stream(client):
    """Send orders until they go over the calling thread's stream."""

    async def is_streamed():
        with patch.object(
            BlockingChannel,
            "_exchange",
            autospec=True,
            side_effect=BlockingChannel._exchange,  # noqa: SLF001
        ) as exchange:
            await asyncio.to_thread(client.submit_order, "ABC", "buy", 1, "1", tif="IOC")
        return exchange.called

    await eventually(is_streamed)


async def test_the_stream_gives_results_and_errors_from_many_threads(venue):
    with Client(venue.endpoint, member="alice") as client:
        await on_stream(client)

        def trade(name):
            client.submit_order("ABC", "buy", 1, "1", cl_ord_id=name)
            with pytest.raises(InvalidRequestError, match="cl_ord_id"):
                client.submit_order("ABC", "buy", 1, "1", cl_ord_id="x" * 37)
            client.replace_order(name, qty=2, cl_ord_id=f"{name}r")
            report = client.cancel_order(f"{name}r").reports[0]
            return report.orig_cl_ord_id, report.canceled_qty

        names = [f"t{number}" for number in range(8)]
        found = await asyncio.gather(*(asyncio.to_thread(trade, name) for name in names))
    assert found == [(f"{name}r", 2) for name in names]


async def test_a_silent_stream_times_out_as_a_call_does(venue, proxy):
    with Client(proxy.address, member="alice") as client:
        await on_stream(client)
        client._direct_calls.timeout_s = 0.2  # noqa: SLF001 - only for the call that must time out
        proxy.pause()
        with pytest.raises(OutcomeUnknownError):
            await asyncio.to_thread(client.submit_order, "ABC", "buy", 1, "1")


async def test_stream_survives_restart_and_ends_on_key_revocation(venue, ops):
    key = await ops.create_api_key(member="alice", scopes=["read", "trade"])
    with Client(venue.endpoint, token=f"{key.key}:{key.secret}") as client:
        await on_stream(client)
        await venue.stop()
        await venue.start()
        outcome = await asyncio.to_thread(client.submit_order, "ABC", "buy", 1, "1")
        assert not outcome.poss_dup
        with patch.object(direct_calls, "REFUSED_S", 0):
            await on_stream(client)
        await ops.revoke_api_key(key.key)
        with pytest.raises(AuthenticationError):
            await asyncio.to_thread(client.submit_order, "ABC", "buy", 1, "1")


@pytest.mark.usefixtures("long_attempts")
async def test_a_node_without_channels_gets_unary_calls(venue, alice):
    with (
        patch.object(blocking_channel, "ORDER_CHANNEL", "/exchange.api.v1.OrderService/Unknown"),
        patch.object(
            BlockingChannel, "close", autospec=True, side_effect=BlockingChannel.close
        ) as closed,
        Client(venue.endpoint, member="alice") as client,
    ):
        outcomes = []
        while not closed.called:
            outcomes.append(await asyncio.to_thread(client.submit_order, "ABC", "buy", 1, "1"))
    assert [one.attempts for one in outcomes] == [1] * len(await alice.list_orders())
