"""The rates of a default, what its preview warns of, and its trace in the general ledger."""

from __future__ import annotations

import pytest

from exchange.rpc.catalogue import request_for
from tests.exchange.services.clearing.defaults.test_defaults import (
    AT_70,
    BOB,
    account,
    assert_rebuilds,
    exposed,
    set_type,
    waits,
)
from tests.exchange.services.clearing.ledger_checks import sheet_of
from tests.exchange.services.clearing.rig import january, lines
from tests.exchange.services.clearing.test_operator_guards import run

pytestmark = pytest.mark.slow


async def two_pairs(desk, in_usdt="3000"):
    await desk.add("ETH-USDT", "crypto", in_usdt, base_asset="ETH", currency="USDT")
    await desk.add("ETH-USD", "crypto", "3000", base_asset="ETH")


async def summary(desk, **terms):
    return (await desk.call("PreviewDefault", **BOB | terms)).summary


async def test_any_pair_values_a_customer_and_a_coin_is_sold_for_what_is_owed(desk):
    await two_pairs(desk)
    await account(desk, "ann", independent=True)
    await desk.admin.adjust_cash("bob", "ann", "USDT", "6898.5", reason="wire")
    await desk.trade("bob alice 3 ETH-USD 3000", "ann")
    await desk.cash("bob", "1000")
    await desk.trade("bob alice 1 ETH-USD 3000")
    await desk.do("DeclareDefault", **BOB)
    assert (await waits(desk), await desk.balances("bob")) == ("", {"USD": "1000"})
    ported = await desk.balances("mm1", account="ann")
    assert ported == {"ETH": "3", "USDT": "6898.5", "USD": "-9000"}
    await assert_rebuilds(desk)


async def test_two_pairs_of_a_coin_give_a_rate_while_both_are_trusted(desk):
    await two_pairs(desk, "3750")
    await exposed(desk)
    await desk.cash("bob", "4000000", "USDT")
    said = await summary(desk, **AT_70)
    assert "ETH-USD=3000, ETH-USDT=3750" in said
    assert "37500 USDT; sale of USDT (bob) 30000 USD" in said
    assert "rate of USDT/USD" in await summary(desk, prices=["S=70", "ETH-USD=2000"])
    await desk.trade("mm2 alice 1 ETH-USD 2000")
    said = await summary(desk, **AT_70)
    assert "Who pays is not known yet" in said
    assert "uncovered" not in said


async def test_a_thin_price_of_the_oldest_pair_holds_nothing_up(desk):
    await two_pairs(desk)
    await desk.cash("bob", "1000", "ETH")
    await desk.trade("mm2 alice 1 ETH-USDT 2000")
    await desk.do("DeclareDefault", **BOB)
    assert await desk.balances("bob") == {"USD": "3000000"}


async def test_every_stated_price_and_rate_is_compared_with_the_market(desk):
    await two_pairs(desk)
    await desk.cash("alice", "1", "EUR")
    rates = ["ETH/USD=30", "USD/USDT=100", "EUR/USD=1.08"]
    assert (
        "The rate 1.08 of EUR/USD cannot be checked, as there is no market rate; "
        "the rate 100 of USD/USDT is 9900 % above the market rate 1; "
        "the rate 30 of ETH/USD is 99 % below the market rate 3000; "
        "the price 99.5 of ABC is 0.5 % below the valuation price 100."
    ) in await summary(desk, rates=rates, prices=["ABC=99.5"])


async def test_a_doubtful_successor_is_named(desk):
    await run(desk.venue, "ledger own mm1")
    await desk.add("S", "equity", "100")
    await set_type(desk, "MARGIN", "mm2", "mm2")
    await desk.cash("mm2", "5000")
    await desk.trade("mm2 alice 100 S 100")
    assert "margin call" not in await summary(desk, successor="mm2")
    await desk.admin.set_marks([{"symbol": "S", "mark_price": "60"}], 10**13)
    await desk.go(january(9).replace(minute=5))
    assert "mm2/mm2 is in a margin call" in await summary(desk, successor="mm2")
    assert "mm1/mm1 is the venue's own account" in await desk.do("DeclareDefault", **BOB)


async def test_transfers_between_accounts_do_not_pass_through_custody(desk):
    await run(desk.venue, "ledger own mm2")
    await account(desk, "ann", "500", independent=True)
    await desk.do("DeclareDefault", **BOB)
    await run(desk.venue, "cash transfer mm1/ann mm2 USD 20 --reason capital")
    journal = await desk.admin.rows(request_for("ListJournalLines"))
    assert [line.split() for line in lines(journal, "kind name debit credit")] == [
        ["deposit", "custody:unassigned", "500"],
        ["deposit", "owed:balances", "500"],
        ["transfer", "owed:balances", "20"],
        ["transfer", "own:mm2/mm2", "20"],
    ]
    assert (await sheet_of(desk.admin, "USD"))[2] == {}


async def test_a_deposit_and_a_write_off_end_an_uncovered_loss(desk):
    await desk.add("S", "equity", "100")
    await desk.trade("bob alice 10 S 100")
    await desk.do("DeclareDefault", **AT_70)
    await desk.cash("bob", "100")
    await run(desk.venue, "ledger move house:write-offs bob/bob USD 200 --reason default")
    await desk.idle()
    assert await desk.balances("bob") == {}
    assert (await sheet_of(desk.admin, "USD"))[2] == {"house:write-offs": "-200"}
