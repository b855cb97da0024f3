"""A replace that changes the type or the time in force."""

from __future__ import annotations

from exchange.node.market.active_rules import ActiveRules
from tests.exchange.services.fix.test_gateway import trader
from tests.exchange.services.fix.test_order_identity import gateway

BUY = "55=ABC|54=1|38=10"


async def test_a_stop_becomes_a_limit_and_then_a_market_order(tmp_path):
    async with gateway(tmp_path) as v:
        fix = await trader(v)
        await v.client("bob").submit_order("ABC", "sell", 10, "101")
        await fix.ask(f"35=D|11=a|{BUY}|40=3|99=103|20004=M", "150=0")
        await fix.ask(f"35=G|11=b|41=a|{BUY}|40=4|99=103|44=104|20004=M", "150=5|40=4|44=104")
        limit = await fix.ask(f"35=G|11=c|41=b|{BUY}|40=2|44=99|59=1", "150=5|40=2|59=1")
        assert 99 not in limit
        await fix.ask(f"35=G|11=x|41=c|{BUY}|40=3|99=103|59=1", "35=9|434=2|39=0")
        for old, new, year in (("c", "d", 2100), ("d", "e", 2101)):
            until = f"59=6|126={year}0101-00:00:00.000"
            await fix.ask(f"35=G|11={new}|41={old}|{BUY}|40=2|44=99|{until}", f"150=5|{until}")
        await fix.ask(f"35=G|11=f|41=e|{BUY}|40=1|59=3", "150=5|40=1|59=3")
        await fix.expect("150=F|39=2|31=101")


async def test_older_rules_refuse_it(tmp_path, monkeypatch):
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: 10)
    async with gateway(tmp_path) as v:
        fix = await trader(v)
        await fix.ask(f"35=D|11=a|{BUY}|40=2|44=99", "150=0")
        refused = await fix.ask(f"35=G|11=b|41=a|{BUY}|40=2|44=99|59=1", "35=9|39=0")
        assert "cannot change TimeInForce" in refused[58]
