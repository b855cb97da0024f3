"""Uses the terms that `test_new_order_term.py` adds to a copy of the source. Only it runs this."""

from __future__ import annotations

import inspect
from decimal import Decimal

import pytest

from exchange.client import ClientError, Terms
from exchange.model.enums import OrderFlag
from exchange.model.venue.editions import NEWEST_EDITION
from exchange.node.market.active_rules import ActiveRules
from exchange.sim import Market
from tests.exchange.services.fix.test_gateway import trader
from tests.exchange.services.orders.test_order_commands import exctl
from tests.service_rig import refusal, venue
from tests.web_rig import pick, web_venue

ALL = (7, 99_500_000_000, "x", 1 << 30)


def trial(terms):
    return terms.trial_qty, terms.trial_px, terms.trial_id, terms.more_flags


async def test_every_gateway_enters_and_shows_them(tmp_path):
    async with web_venue(tmp_path, "fix", config={"fix": {"listen": "127.0.0.1:0"}}) as v:
        client, rest, fix = v.client("alice"), await v.http("alice"), await trader(v)
        terms = Terms(trial_qty="7", trial_px="99.5", trial_id="x")
        tags = "18=Z|20090=7|20091=99.5|20092=x"
        options = ["--trial-qty=7", "--trial-px=99.5", "--trial-id=x", "--trial", "--member=alice"]
        fields = {"trialQty": "7", "trialPrice": "99.5", "trialId": "x", "trial": True}

        await client.submit_order("ABC", "buy", "10", "99", terms=terms, flags=OrderFlag.TRIAL)
        async with client.order_session() as session:
            order = await client.prepare_order("ABC", "buy", "10", "99", terms=terms)
            order.terms.more_flags = OrderFlag.TRIAL
            (outcome,) = await session.send([order])
        placed = await rest.order("BUY", "10", "99", **fields)
        await fix.ask(f"35=D|11=f|55=ABC|54=1|40=2|38=10|44=99|{tags}", f"150=0|{tags}")
        await fix.ask(f"35=G|11=g|41=f|55=ABC|54=1|40=2|38=9|44=99|{tags}", f"150=5|{tags}")
        await exctl(v, "order", "submit", "ABC", "buy", "10", "99", *options)

        assert [trial(one.terms) for one in await client.list_orders()] == [ALL] * 5
        assert trial(outcome.reports[-1].terms) == ALL
        assert pick(placed, " ".join(fields)) == list(fields.values())
        shown = await v.client("alice", units="display").get_order(order_id=1)
        assert trial(shown.terms)[:2] == (7, Decimal("99.5"))
        table = " ".join(
            (await exctl(v, "order", "show", "--member=alice", "--order-id=1")).split()
        )
        assert table.endswith("trial_qty 7 trial_px 99.5 trial_id x flags trial")
        refused = await rest.order("BUY", "10", "99", trialQty="501", status=400)
        assert "trialQty: 501 is above 500" in refused["detail"]
        with pytest.raises(ClientError, match=r"terms\.trial_qty: 501 is above 500"):
            await client.submit_order("ABC", "buy", "10", "99", terms=Terms(trial_qty="501"))


async def test_older_rules_refuse_them(tmp_path, monkeypatch):
    monkeypatch.setattr(ActiveRules, "for_new_market", lambda _: 10)
    async with venue(tmp_path) as v:
        for given in ({"terms": Terms(trial_qty="7")}, {"flags": OrderFlag.TRIAL}):
            order = v.client("alice").submit_order("ABC", "buy", "10", "99", **given)
            assert await refusal(order) == "RULES_VERSION_TOO_OLD"


def test_the_library_takes_them():
    market = Market(edition=NEWEST_EDITION)
    market.add_instrument("ABC")

    market.submit(
        "a", "ABC", "buy", 10, 99, flags="trial", trial_qty=7, trial_px=99.5, trial_id="x"
    )
    market.submit("a", "ABC", "buy", 10, 99, flags="trial")

    assert trial(market.engine.order(1).terms) == ALL
    assert market.engine.order(2).terms.more_flags == OrderFlag.TRIAL
    assert "trial_qty" in inspect.signature(market.submit).parameters
    with pytest.raises(ValueError, match="trial_qty: 501 is above 500"):
        market.submit("a", "ABC", "buy", 10, 99, trial_qty=501)
    with pytest.raises(ValueError, match="only `submit` takes TRIAL"):
        market.submit_many(member="a", symbol="ABC", side="buy", qty=[1], price=99, flags="trial")
