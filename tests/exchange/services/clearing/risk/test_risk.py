"""Scenario margin, calls and the default waterfall."""

from __future__ import annotations

from tests.exchange.services.clearing.rig import january, lines


async def post(desk, member, amount, purpose="margin"):
    if member:
        await desk.cash(member, amount)
    await desk.do("PostCollateral", member=member, currency="usd", amount=amount, purpose=purpose)


async def test_a_call_is_met_or_falls_overdue(desk):
    await desk.configure(margin_calls=True)
    await desk.trade("alice bob 100 ABC 100")
    await desk.trade("alice bob 100 ABC 90")
    await desk.do("RunSettlement")
    assert lines(await desk.rows("ListExposures"), "gross mark_to_market call status") == [
        "18000 -1000 3700 called",
        "18000 1000 1700 called",
    ]
    await post(desk, "bob", "1750")
    await desk.refused(
        "50 is available", "PostCollateral", member="bob", currency="USD", amount="-51"
    )
    await desk.go(january(9, 17))
    assert lines(await desk.rows("ListExposures"), "status") == ["overdue", "covered"]


async def test_under_rules_9_a_put_offsets_the_shares_that_it_protects(old_desk):
    desk = old_desk
    await desk.option("P", "100", "put")
    await desk.trade("alice bob 100 ABC 100")
    await desk.trade("alice mm1 1 P 2")
    hedged, short, writer = (float(row.scenario_loss) for row in await desk.rows("ListExposures"))
    assert (round(hedged), short, round(writer)) == (198, 1500, 1303)


async def test_a_default_runs_through_every_layer(desk):
    await post(desk, "alice", "100")
    await post(desk, "", "200", "capital")
    for member, amount in (("alice", "50"), ("bob", "300"), ("mm1", "100")):
        await post(desk, member, amount, "default_fund")
    await desk.add("F", "future", "50")
    await desk.shares("bob", "ABC", 101)
    for trade in (
        "alice bob 100 ABC 100",
        "alice bob 5 F 50",
        "mm1 bob 1 ABC 91",
        "mm1 bob 1 F 40",
    ):
        await desk.trade(trade)
    await desk.do("DeclareDefault", member="alice", successor="mm2")
    assert [
        row for row in await desk.entries("default", "detail account amount") if "-" in row
    ] == [
        "defaulter's margin margin -100",
        "defaulter's fund default_fund -50",
        "house capital capital -200",
        "survivors' fund default_fund -400",
        "assessment bob -150",
        "assessment mm1 -50",
    ]
    assert await desk.balances("alice") == {}
    assert await desk.obligations(member="mm2") == ["mm2 ABC 100 -9100"]
    assert len(await desk.admin.list_kill_switches()) == 1
    await desk.go(12)
    assert await desk.obligations() == []
