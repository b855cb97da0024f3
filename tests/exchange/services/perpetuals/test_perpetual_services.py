"""Perpetuals in the FIX gateway, the proof of liabilities and the router."""

from __future__ import annotations

import pytest

from exchange.model.units import CASH_SCALE
from exchange.services.funding.liabilities.sum_tree import verify
from tests.exchange.services.algos.test_routed_orders import routing
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.fix.perpetual_dialogue import perpetuals
from tests.exchange.services.fix.rig import Trader
from tests.exchange.services.funding.rig import funded
from tests.exchange.services.perpetuals.rig import fund, list_perpetual
from tests.perpetual_rig import PERP, set_index
from tests.service_rig import venue


async def test_fix_and_the_order_to_trade_report(tmp_path):
    config = {"fix": {"sessions": {"QUIET": {"member": "bob", "forced_reports": False}}}}
    async with venue(
        tmp_path, "fix", "orders", "marketdata", "history", "reporting", secure=True, config=config
    ) as v:

        async def trader(name, member, **key):
            return await Trader(v.endpoints["fix"], await v.api_key(member, **key), name).logon()

        bob, quiet = await trader("BOB", "bob"), await trader("QUIET", "bob", scopes=("read",))
        await bob.expect_nothing_more()
        await bob.logout()
        await perpetuals(await trader("ALICE", "alice"), v)
        await bob.logon()
        await bob.expect("150=0|58=ADL")
        fill = await bob.expect("150=F|58=ADL|54=1|32=10")
        await bob.ask(f"35=H|11={fill[11]}|55=ALICE-PERP|54=1", "150=I|39=2|58=ADL")
        await v.caught_up()
        ratios = await exctl(v, "report", "order-to-trade", "--from", "-1d")
        assert [row.split(",")[3:5] for row in ratios.splitlines()[1:]] == [["1", "1"]] * 2
        await bob.ask("35=AN|710=p|1=alice", "35=AO|729=2")
        await bob.ask("35=AY|902=m|903=3|53=1|55=ALICE-PERP|1=alice", "35=AZ|905=3")
        await quiet.ask("35=AY|902=m|903=3|53=1|55=ALICE-PERP", "35=j|380=6")
        await quiet.expect_nothing_more()


@pytest.mark.promise(
    "back-office/liabilities.md", "Perpetuals count at the mark, and a deficit as zero"
)
async def test_liabilities_are_at_the_mark_and_a_deficit_stays_in_its_pool(tmp_path):
    async with funded(tmp_path) as d:
        await list_perpetual(d.admin)
        for member, side in (("bob", "buy"), ("mm1", "sell")):
            await fund(d.admin, member, "100")
            await d.v.client(member).submit_order(PERP, side, 10, "100")
        await d.admin.adjust_cash("bob", "bob", "USD", "7", reason="wire")
        await d.admin.close_session(PERP)
        for price, owed in (("98", {"bob": 87, "mm1": 120}), ("80", {"bob": 7, "mm1": 300})):
            await set_index(d.admin, price)
            key = (await d.staff("PublishLiabilities")).signed.public_key
            for member, amount in owed.items():
                proof = await d.staff("GetLiabilityProof", member=member)
                assert verify(proof, key)[1] == {"USD": amount * CASH_SCALE}


async def test_a_parent_order_trades_only_here(tmp_path):
    async with routing(tmp_path) as (home, away, alice):
        for v, price in ((home, "100"), (away, "99")):
            await list_perpetual(v.admin)
            await fund(v.admin, "bob", "1000")
            await v.client("bob").submit_order(PERP, "sell", 5, price)
        await fund(home.admin, "alice", "1000")
        book = await alice.call("GetConsolidatedBook", symbol=PERP)
        assert list(book.dropped) == ["east: perpetuals are not routed"]
        await alice.until(await alice.submit("route", 5, symbol=PERP), state="filled")
        assert [level.qty for level in (await away.admin.order_book(PERP)).asks] == [5]
