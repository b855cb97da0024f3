"""What exctl asks and explains before an operator's mistake costs money."""

from __future__ import annotations

import asyncio

import pytest

from exchange.client.messages import AccountLimits
from tests.cli.conftest import Exctl
from tests.exchange.node_api.servicers.money.test_risk_report import leveraged
from tests.exchange.services.clearing.rig import january, set_clock
from tests.exchange.services.clearing.test_outage import stop_after
from tests.perpetual_rig import PERP
from tests.service_rig import venue
from tests.shard_rig import sharded
from tests.waiting import eventually

pytestmark = pytest.mark.slow


async def run(v, line, code=0):
    done = await asyncio.to_thread(Exctl(v.endpoint), *line.split(), code=code)
    return " ".join(done.output.split())


async def test_a_far_final_or_reference_price_needs_confirmation(desk):
    v = desk.venue
    await desk.add("F", "future", "103", contract_multiplier=10, expiry_time=january(12))
    await desk.option("C", "95")
    await desk.trade("alice bob 2 F 103")
    await desk.trade("mm1 mm2 3 C 6")
    file = desk.path / "prices.csv"
    file.write_text("symbol,reference_price\nF,10300\n")
    for line in (
        "clearing final-price F 10300",
        "instrument update F --reference-price 10300",
        "instrument update F --reference-price 10300 --status retired",
        f"instrument import {file}",
    ):
        asked = await run(v, line, 6)
        assert "10300 of F is more than 5 % above the valuation price 103." in asked
        assert "203940 USD from short to long" in asked
    assert "271500 USD instead of 1500" in await run(v, "clearing final-price C 1000", 6)
    assert "5 %" not in await run(v, "clearing final-price C 104")
    await desk.go(13)
    assert await desk.balances("alice") == {}
    assert "Price protection" in await run(v, "instrument update ABC --reference-price 10 --yes")
    await desk.admin.set_edition("0.3")
    assert "5 %" in await run(v, "instrument update XYZ --reference-price 250")


async def test_a_perpetual_is_not_retired_at_a_far_price_unasked(tmp_path):
    async with venue(tmp_path, demo=False) as v:
        await leveraged(v)
        asked = await run(v, f"instrument update {PERP} --status retired --reference-price 10", 6)
        assert "4500 USD from long to short" in asked
        file = tmp_path / "terms.toml"
        file.write_text(f'[[perpetuals]]\nsymbol="{PERP}"\nopen_interest_cap="none"\nfund_budget=0')
        assert "0 means the default" in await run(v, f"apply -f {file}")


async def test_a_far_price_for_a_fail_needs_confirmation(desk):
    await desk.trade("alice bob 10 ABC 100")
    await desk.go(12)
    for line in ("buy-in 2 --seller mm1", "compensate 2"):
        asked = await run(desk.venue, f"clearing {line} --price 1000", 6)
        assert "bob would pay 10000 USD instead of 1000" in asked
    for _ in range(2):
        line = "clearing compensate 2 --price 110 --yes --request-id once"
        assert "compensated 10" in await run(desk.venue, line)


async def test_a_withdrawal_names_the_trades_that_clearing_has_not_seen(desk):
    await desk.configure(hold_unsettled=True)
    await stop_after(desk, "held_through")
    await desk.trade("alice bob 10 ABC 100")
    said = await run(desk.venue, "cash adjust --reason wire -- bob bob USD -500", 1)
    assert "clearing has yet to see" in said
    assert "withdraw" not in said
    await desk.venue.restart("clearing")


@pytest.mark.usefixtures("without_fences")
async def test_an_ex_date_hold_names_its_cause(desk):
    v = desk.venue
    await desk.announce("ABC", "split", 10, ratio="2:1")
    assert "ex-date" not in await run(v, "phase show")
    await v.stop("clearing")
    set_clock(desk.path, january(10))
    await desk.admin.put_record("test", "clock", b"")
    for line, code in (("phase show", 0), ("status", 0), ("resume --market --reason x --yes", 1)):
        assert "ex-date hold on ABC" in await run(v, line, code)
    assert "WITHOUT its split" in await run(v, "resume ABC --reason x", 6)
    await v.restart("clearing")


async def test_refusals_say_where_funds_are(tmp_path):
    async with sharded(tmp_path, "clearing") as v:
        home = v.shards["s1"]
        await v.admin.adjust_cash("bob", "bob", "USD", "1000", reason="wire")
        await v.admin.pinned("s2").adjust_cash("bob", "bob", "USD", "700", reason="wire")
        await v.admin.set_withdrawal_hold(member="bob", account="bob", asset="USD", amount="900")
        said = await run(home, "shard transfer bob bob USD 500 --to s2", 1)
        assert "needs 500, and 100 of 1000 can be withdrawn; on hold 900" in said
        said = await run(home, "clearing collateral 500 USD --member bob", 1)
        assert "s2 has 700: run `exctl shard transfer bob bob USD 400 --from s2 --to s1`" in said
        assert "allows 1/2" in await run(home, "runaway set bob --window 1m --max-executions 10")


@pytest.mark.usefixtures("without_fences")
async def test_waits_and_debts_are_shown(desk):
    v = desk.venue

    async def alarm(text):
        async def is_raised():
            return text in str(await desk.admin.services())

        await eventually(is_raised)

    await desk.trade("alice bob 1000 ABC 100")
    await desk.trade("mm2 bob 1 ABC 85")
    assert "close-out waits" in await run(v, "clearing default alice --successor mm1 --yes")
    await desk.idle()
    assert "--valid 1h" in await run(v, "clearing status")
    assert "protection_bp=0" in await run(v, "matching show")
    await run(v, "marks set ABC --mark 98 --yes")
    await alarm("uncovered loss: alice/alice owes 2000 USD")
    await desk.admin.set_account_limits(
        "mm2", "mm2", AccountLimits(account_type="ACCOUNT_TYPE_CASH")
    )
    await alarm("overdrawn: mm2/mm2 owes 85 USD")
    await desk.go(january(9, 16))
    assert "figures may use: ABC" in await run(v, "margin risk")
