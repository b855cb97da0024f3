"""Used and replaced tokens (OUCH 4.2, Enter Order and Replace Order), and other interfaces."""

from __future__ import annotations

import pytest

from exchange.node_api.ouch import tokens
from tests.ouch_rig import cancel, enter, replace

pytestmark = pytest.mark.slow


async def test_a_used_token_gets_no_answer_and_a_replaced_one_no_effect(start):
    v = await start(edition="0.4", cancel_on_disconnect=False)  # where a halt rejects orders
    alice = await v.ouch("alice")
    assert (await alice.ask(enter("a", tif=600))).kind == "A"
    await v.admin.halt("news", symbol="ABC")
    assert await alice.ask(enter("a", tif=600), enter("new", tif=600)) == ("J", "new", "H")

    assert (await alice.ask(enter("x", price=25_0000, stock="XYZ"))).kind == "A"
    stale = cancel("x"), cancel("x", 5), replace("x", "z", 8, 25_0000), cancel("bad")
    alice.send(replace("x", "y", 9, 25_0000), replace("y", "bad", 9, 0), *stale, cancel("y", 7))
    assert [one[:2] for one in await alice.take(3)] == [("U", "y"), ("J", "bad"), ("C", "y")]
    again = await v.ouch("alice", sequence=0)
    assert await again.ask(cancel("x"), cancel("y", 6)) == ("C", "y", 1, "U")


@pytest.mark.parametrize("codec", ["auto", "python"])
async def test_an_order_that_is_replaced_elsewhere_stays_in_the_login(start, codec, monkeypatch):
    v = await start(node={"codec": codec}, cancel_on_disconnect=False)
    alice, grpc, bob = await v.ouch("alice"), v.client("alice"), v.client("bob")
    order_id = (await alice.ask(enter("a", price=99_0000))).reference
    await bob.submit_order("ABC", "sell", 2, "100")
    await grpc.replace_order(order_id=order_id, qty=8, price="100")
    assert await alice.take(3) == [
        ("M", "a", "B", 8),
        ("T", "a", 100_0000, "Y", order_id),
        ("E", "a", 2, 100_0000, "R", 1),
    ]
    await bob.submit_order("ABC", "sell", 1, "100")
    assert await alice.next() == ("E", "a", 1, 100_0000, "A", 2)
    assert (await alice.ask(replace("a", "b", 7, 100_0000))).previous == "a"
    await grpc.replace_order(order_id=order_id, qty=6)
    assert await alice.next() == ("M", "b", "B", 3)

    again = await v.ouch("alice", session=alice.session)
    await again.take(len(alice.received) - 1)
    assert again.received == alice.received
    assert await again.ask(cancel("a"), cancel("b")) == ("C", "b", 3, "U")

    monkeypatch.setattr(tokens, "ADOPTED_MAX", 2)
    await grpc.replace_order(order_id=(await again.ask(enter("c"))).reference, qty=4)
    assert await again.take(2) == [("M", "c", "B", 4), ("C", "c", 4, "Z")]
    await grpc.cancel_order(order_id=(await again.ask(enter("d"))).reference)
    assert await again.next() == ("C", "d", 10, "U")


async def test_tokens_work_for_an_independent_account(start):
    v = await start()
    await v.admin.create_account("alice", "ann")
    await v.admin.adjust_cash("alice", "ann", "USD", "2000", reason="deposit")
    await v.admin.create_user("ann", "investor", member="alice", account="ann")
    assert (await v.admin.list_accounts("alice"))[-1].independent
    alice = await v.ouch("alice")
    for token in "ab":
        assert (await alice.ask(enter(token, firm="ann"))).firm == "ann"
    assert await alice.ask(cancel("a", 7)) == ("C", "a", 3, "U")
    assert (await alice.ask(enter("a", firm="ann"), replace("a", "c", 6, 99_0000))).previous == "a"
    assert await alice.ask(cancel("b")) == ("C", "b", 10, "U")
    assert await alice.ask(cancel("c")) == ("C", "c", 6, "U")


@pytest.mark.parametrize("codec", ["auto", "python"])
async def test_a_cancel_reaches_orders_whose_token_another_firm_has_used(start, codec):
    v = await start(node={"codec": codec}, cancel_on_disconnect=False)
    for firm in ("ann", "ben"):
        await v.admin.create_account("alice", firm, independent=True)
        await v.admin.adjust_cash("alice", firm, "USD", "20000", reason="deposit")
    alice = await v.ouch("alice")
    alice.reads_on = True
    for token, firms in {"a": ("", "ann"), "b": ("ann", "ben"), "c": ("ann", "ben")}.items():
        for firm in firms:
            assert (await alice.ask(enter(token, firm=firm))).kind == "A"
    for _ in range(2):
        assert await alice.ask(cancel("a")) == ("C", "a", 10, "U")
    assert await alice.ask(replace("b", "x", 6, 99_0000)) == ("J", "x", "O")
    assert await alice.ask(cancel("b", 5)) == ("I", "b")
    alice.send(cancel("b"))
    assert await alice.take(2) == [("C", "b", 10, "U")] * 2
    for firm in ("ann", "ben"):
        alice.send(enter("d", firm=firm), cancel("d"))
        assert [one[:2] for one in await alice.take(2)] == [("A", "d"), ("C", "d")]

    again = await v.ouch("alice", sequence=0)
    again.reads_on = True
    assert await again.ask(replace("c", "y", 6, 99_0000)) == ("J", "y", "O")
    assert "several firms" in again.debug[0]
    again.send(cancel("c"))
    assert await again.take(2) == [("C", "c", 10, "U")] * 2
    assert not await v.client("alice").list_orders(live_only=True)
