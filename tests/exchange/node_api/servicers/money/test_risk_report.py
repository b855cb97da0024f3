"""The risk report and the check of manual prices, on real nodes."""

from __future__ import annotations

import asyncio

import pytest

from exchange.client.messages import AccountLimits, Mark
from exchange.errors import ClientFault
from exchange.model.units import DAY_NS
from exchange.node_api.servicers.money import margin_servicer, risk_report
from tests.cli.conftest import Exctl
from tests.cli.conftest import run as run_exctl
from tests.exchange.node_api.servicers.money.test_perpetual_servicer import failure, market
from tests.perpetual_rig import PERP, list_perpetual, set_index, trade
from tests.service_rig import refusal, venue
from tests.shard_rig import sharded
from tests.waiting import eventually


async def leveraged(v):
    """Alice is long 50 at 100 with 995 USD, bob is short with 1,000, and the fund has 400."""
    await trade(*await market(v), 50, "100")
    await v.admin.adjust_cash("fund", "fund", "USD", "400", reason="capital")


def losses(report):
    return [(x.liquidations, x.fund_loss, x.uncovered_loss) for x in report.totals]


async def test_pools_are_ranked_and_the_fund_loses_what_was_reported(tmp_path, monkeypatch):
    monkeypatch.setattr(risk_report, "NATIVE_BUDGET", 1)
    async with venue(tmp_path, demo=False) as v:
        await leveraged(v)
        report = v.admin.risk_report
        now = [(x.member, x.kind, x.distance_percent) for x in (await report()).pools]
        assert now == [("alice", "cross", "19.5"), ("bob", "cross", "19.6")]
        assert [x.member for x in (await report(100, max_pools=1)).pools] == ["bob"]
        assert losses(await report(-1900)) == [(0, "0", "0")]
        assert losses(await report(-3000, [PERP])) == [(1, "400", "105")]
        assert losses(await report(-2500)) == [(1, "255", "0")]

        await v.client("bob").submit_order(PERP, "buy", 50, "75")
        await set_index(v.admin, "75")
        await eventually(lambda: v.client("alice").perpetual_income(kind="insurance"))
        assert (await v.admin.perpetuals())[0].insurance_fund == "145"
        assert not v.node.core.feeds.risk_notices.alarm(0)


async def test_a_market_gets_only_its_share_of_the_fund(tmp_path):
    async with venue(tmp_path, demo=False) as v:
        await leveraged(v)
        await list_perpetual(v.admin, "Y-PERP")
        assert losses(await v.admin.risk_report(-3000)) == [(1, "200", "305")]


async def test_bad_requests_and_members_are_refused(tmp_path):
    async with venue(tmp_path, secure=True) as v:
        await list_perpetual(v.admin, fund="mm1")
        for fields, text in (
            ({"move_bp": -10_001}, "-10000 to 100000"),
            ({"max_pools": 1001}, "at most 1000"),
            ({"symbols": ["NOPE"]}, "NOPE"),
            ({"marks": [Mark(symbol="ABC")]}, "needs a price"),
            ({"marks": [Mark(symbol=PERP, mark_price="9")]}, "needs index_price"),
            ({"marks": [Mark(symbol="ABC", mark_price="9")], "move_bp": 1}, "either"),
        ):
            assert text in (await failure(v.admin.risk_report(**fields))).message
        assert await refusal(v.client("alice").risk_report()) == "OPERATOR_REQUIRED"


@pytest.mark.parametrize("field", ["mark_price", "index_price"])
async def test_a_far_price_shows_the_margin_calls(tmp_path, field):
    async with venue(tmp_path) as v:
        await v.admin.create_member("carl")
        await v.admin.adjust_cash("carl", "carl", "USD", "6000", reason="deposit")
        await v.admin.set_account_limits(
            "carl", "carl", AccountLimits(account_type="ACCOUNT_TYPE_MARGIN")
        )
        await trade(v.client("carl"), v.client("mm1"), 100, "100", "ABC")
        far = [Mark(symbol="ABC", **{field: "10"})]
        fault = await failure(v.admin.set_marks(far, DAY_NS, manual=True))
        assert (fault.reason, (await v.admin.marks(["ABC"]))[0].current_mark) == (
            "FAR_PRICE",
            "100",
        )
        deficit = 3000 if field == "mark_price" else 2990  # one step from the guard price
        assert f"1 margin call, with negative equity of {deficit} USD" in fault.message

        supposed = await v.admin.risk_report(marks=far)
        await v.admin.set_marks(far, DAY_NS)
        assert (await v.admin.risk_report()).pools == supposed.pools


@pytest.mark.slow
async def test_exctl_asks_before_a_far_price(tmp_path):
    async with venue(tmp_path, demo=False) as v:
        await leveraged(v)

        async def run(line, code=0):
            done = await asyncio.to_thread(Exctl(v.endpoint), *line.split(), code=code)
            return " ".join(done.output.split())

        assert "alice/alice USD 995 500 20 975 none cross" in await run("margin show")
        shown = await asyncio.to_thread(Exctl(v.endpoint).json, "margin", "show", "alice")
        assert (shown["margins"], [x["pool"] for x in shown["pools"]]) == ([], ["cross"])
        assert (
            await run("-o csv margin show")
            == "account,currency,equity,initial,maintenance,excess,call"
        )
        assert not await run("-o jsonl margin show")
        for supposed in ("--move -30%", f"{PERP} --price 70"):
            assert "USD 1 3500 400 400 105 0 0" in await run(f"margin risk {supposed}")
        assert "-100 to 1000" in await run("margin risk --move 1e9", 2)
        await v.admin.set_edition("0.3")
        assert "no liquidation" in await run(f"marks set {PERP} --index 110")
        await v.admin.set_edition("0.4")
        assert "liquidation" not in await run(f"marks set {PERP} --index 104.5")
        await run(f"marks set {PERP} --clear")
        asked = await run(f"marks set {PERP} --index 10", 6)
        assert "below the lapsed price 104.5" in asked
        assert "loses 400 of its 400 USD and other traders 3105 USD" in asked
        await run(f"marks set {PERP} --index 90 --yes")
        assert (await v.admin.marks([PERP]))[0].current_mark == "90"


@pytest.mark.slow
@pytest.mark.parametrize("hangs", [False, True])
async def test_a_broken_preview_stops_only_a_price_to_confirm(tmp_path, monkeypatch, hangs):
    async def broken(*_):
        if hangs:
            await asyncio.Future()
        raise ClientFault("UNKNOWN_SYMBOL", "no preview")

    monkeypatch.setattr(margin_servicer, "refuse_far_prices", broken)
    async with venue(tmp_path) as v:
        line = "--endpoints", v.endpoint, "marks", "set", "ABC", "--mark"
        for edition, price, *flags in (("0.3", "80"), ("0.4", "60", "--yes")):
            await v.admin.set_edition(edition)
            done = await asyncio.to_thread(run_exctl, *line, price, *flags)
            assert "without a preview" in done.stderr
            assert (done.exit_code, (await v.admin.marks(["ABC"]))[0].mark_price) == (0, price)
        if not hangs:
            assert (await asyncio.to_thread(run_exctl, *line, "40")).exit_code
            assert (await v.admin.marks(["ABC"]))[0].mark_price == "60"


@pytest.mark.slow
async def test_the_report_covers_all_shards(tmp_path):
    async with sharded(tmp_path, "shards", demo=False) as v:
        alice, bob = await market(v, shard="s2")
        await trade(alice, bob, 50, "100")
        await list_perpetual(v.admin, "HOME-PERP", shard="s1")
        await alice.move_margin("HOME-PERP", "150")
        await bob.move_margin("HOME-PERP", "900")
        await trade(alice, bob, 10, "100", "HOME-PERP")

        report = await v.admin.risk_report(-3000, [PERP], max_pools=2)
        assert [(x.shard, x.equity) for x in report.pools] == [("s2", "-505"), ("s1", "150")]
        assert losses(await v.admin.risk_report(-3000)) == [(1, "0", "150"), (1, "0", "505")]
        assert await refusal(v.admin.risk_report(1, ["NOPE"])) == "UNKNOWN_SYMBOL"
        far = [Mark(symbol=PERP, index_price="70")]
        assert "505 USD" in (await failure(v.admin.set_marks(far, 1, manual=True))).message
