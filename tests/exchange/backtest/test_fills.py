"""Queue position, latency, halts and money in a backtest, against figures worked out by hand."""

from __future__ import annotations

import json
from decimal import Decimal

import pytest
from click.testing import CliRunner

from cli.exchange import main
from exchange.backtest import Backtest, Strategy, open_recordings
from exchange.backtest.agents import crowd
from exchange.backtest.loading import load_strategy
from exchange.backtest.results import POINTS_MAX
from exchange.model.venue.editions import NEWEST_EDITION
from exchange.sim import Market
from tests.backtest_rig import (
    ADD,
    BOOK,
    BUY,
    CANCEL,
    DELETE,
    EXECUTE,
    HALT,
    HIDDEN,
    MAKER_FILE,
    OPEN_NS,
    SELL,
    Once,
    levels,
    lobster,
    replayed,
)

S = 10**9
LATER = (9, ADD, 99, 1, 9.00, BUY)


def fills(results):
    return [((x.ts_ns - OPEN_NS) / S, x.qty, float(x.price)) for x in results.fills]


@pytest.mark.parametrize("engine", ["auto", "reference"])
def test_an_order_waits_behind_earlier_ones_and_goes_before_later_ones(tmp_path, engine):
    rows = [
        (2, ADD, 3, 50, 10.00, BUY),
        (3, CANCEL, 1, 40, 10.00, BUY),
        (4, EXECUTE, 1, 60, 10.00, BUY),
        (5, EXECUTE, 3, 4, 10.00, BUY),
        (6, EXECUTE, 3, 46, 10.00, BUY),
    ]
    strategy = Once()

    market, results = replayed(lobster(tmp_path, BOOK + rows), strategy=strategy, engine=engine)

    assert fills(results) == [(5, 4, 10), (6, 6, 10)]
    assert [trade.qty for trade in strategy.tape] == [60, 4, 46]
    assert (strategy.sent.status, strategy.position("TEST")) == ("filled", 10)
    assert levels(market.depth("TEST")) == [[], [(10.04, 100)]]


@pytest.mark.parametrize(("latency", "filled"), [("400ms", 1), ("600ms", 0), ("600ms..700ms", 0)])
def test_latency_decides_the_place_in_the_queue(tmp_path, latency, filled):
    rows = [(2, ADD, 3, 50, 10, BUY), (3, DELETE, 1, 100, 10, BUY), (4, EXECUTE, 3, 50, 10, BUY)]
    path, strategy = lobster(tmp_path, BOOK + rows), Once()

    _, results = replayed(path, strategy=strategy, feed_latency="500ms", order_latency=latency)

    assert len(results.fills) == filled
    assert strategy.seen[0][0] == OPEN_NS + S // 2


def test_a_better_price_takes_a_hidden_trade(tmp_path):
    path = lobster(
        tmp_path, [*BOOK, (2, HIDDEN, 0, 3, 10.025, BUY), (3, HIDDEN, 0, 7, 10.015, BUY)]
    )

    assert fills(replayed(path, strategy=Once(order=("buy", 10, "10.02")))[1]) == [(3, 7, 10.02)]


def test_liquidity_can_be_taken_only_once(tmp_path):
    class Greedy(Strategy):
        def on_timer(self):
            self.submit("TEST", "buy", 70, "10.04", tif="ioc")

    strategy = Greedy()
    _, results = replayed(lobster(tmp_path, [*BOOK, LATER]), strategy=strategy)

    assert fills(results) == [(1, 70, 10.04), (2, 30, 10.04)]
    assert strategy.orders() == []


@pytest.mark.parametrize(
    "pause",
    [
        [(0.5, HALT, 0, 0, -0.0001, SELL), (2, HALT, 0, 0, 0.0001, SELL)],
        [(0.5, ADD, 3, 5, 10.10, BUY), (2, DELETE, 3, 5, 10.10, BUY)],
    ],
)
def test_nothing_trades_while_the_recording_is_halted_or_crossed(tmp_path, pause):
    rows = [*BOOK, pause[0], (0.7, ADD, 4, 8, 10.03, SELL), pause[1]]
    strategy = Once(order=("buy", 10))

    market, results = replayed(lobster(tmp_path, rows), strategy=strategy)

    assert (strategy.sent.status, results.fills) == ("rejected", [])
    assert levels(market.depth("TEST")) == [[(10, 100)], [(10.03, 8), (10.04, 100)]]


def test_a_recorded_halt_collects_no_orders_under_edition_0_5(tmp_path):
    rows = [*BOOK, (0.5, HALT, 0, 0, -0.0001, SELL), (2, HALT, 0, 0, 0.0001, SELL)]
    strategy = Once(order=("buy", 10, 10.04))

    results = Backtest(open_recordings(lobster(tmp_path, rows)), edition="0.6").run(strategy)

    assert (strategy.sent.status, results.fills) == ("rejected", [])


@pytest.mark.parametrize("kind", ["equity", "future"])
def test_pnl_counts_fees_and_the_multiplier_but_no_deposit(tmp_path, kind):
    path = lobster(tmp_path, [*BOOK, (1.5, ADD, 3, 1, 10.02, BUY), LATER])
    backtest = Backtest(
        open_recordings(path, multiplier=50),
        terms={"TEST": {"asset_class": kind}},
        edition=NEWEST_EDITION,
    )
    backtest.market.set_fees(taker_ppm=1000)
    backtest.market.deposit("strategy", 1_000_000)

    results = backtest.run(Once(order=("buy", 10)))

    assert results.fees == Decimal("5.02")
    assert results.pnl == 500 * Decimal("-0.01") - results.fees
    assert results.max_drawdown == 500 * Decimal("0.02") + results.fees
    assert results.mark_outs == pytest.approx({"100ms": -200 / 10.04, "1s": -100 / 10.04})


def test_an_inverse_contract_earns_coins(tmp_path):
    backtest = Backtest(
        open_recordings(lobster(tmp_path, [*BOOK, LATER]), inverse=True), edition=NEWEST_EDITION
    )

    results = backtest.run(Once(order=("sell", 10)))

    assert float(results.pnl) == pytest.approx(10 / 10.02 - 10 / 10.00)


def test_an_option_is_exercised_at_expiry_and_its_shares_earn_a_dividend(tmp_path):
    share = lobster(tmp_path, [*BOOK, (2, EXECUTE, 1, 1, 10.00, BUY), LATER])
    call = lobster(tmp_path, [(0, ADD, 1, 5, 1.10, SELL), (8, ADD, 2, 5, 1.20, SELL)], "C9")
    terms = {"underlying": "TEST", "strike": 9, "option_type": "call", "contract_multiplier": 100}
    terms["expiry_ts_ns"] = OPEN_NS + 5 * S
    backtest = Backtest(open_recordings(share, call), terms={"C9": terms}, edition=NEWEST_EDITION)
    backtest.add_dividend(OPEN_NS + 7 * S, "TEST", "0.25")
    strategy = Once(order=("buy", 1, "1.10"))

    results = backtest.run(strategy)

    assert results.positions == strategy.session.positions == {"TEST": 100, "C9": 0}
    assert results.pnl == -110 - 900 + 25 + 1002


def test_the_library_settles_futures_and_options():
    market = Market(edition=NEWEST_EDITION)
    expiry = {"expiry_ts_ns": market.now_ns + S, "contract_multiplier": 10}
    market.add_instrument("ABC", reference_price=100)
    market.add_instrument("FUT", asset_class="future", **expiry)
    market.add_instrument("CALL", underlying="ABC", strike=90, option_type="call", **expiry)
    market.add_instrument("PUT", underlying="ABC", strike=90, option_type="put", **expiry)
    for symbol, price in {"FUT": 100, "CALL": 11, "PUT": 1}.items():
        market.submit("bob", symbol, "sell", 1, price)
        market.submit("alice", symbol, "buy", 1, price)
    market.deposit("alice", 120)
    market.set_limits("alice", account_type="cash")
    market.set_mark("FUT", 103)
    with pytest.raises(ValueError, match="FUT has not expired"):
        market.settle("FUT")
    market.advance("2s")

    for symbol in ("FUT", "CALL", "PUT"):
        market.settle(symbol)

    assert market.engine.positions(0) == []  # she cannot pay 900, so the call pays cash
    assert (market.cash("alice"), market.cash("bob")) == (30 + 100, 120 - 130)


def test_agents_make_a_market_that_repeats_with_its_seed():
    def run(seed):
        backtest = Backtest(seed=seed, edition=NEWEST_EDITION)
        backtest.add_instrument("ABC")
        for agent in (agents := crowd("Noise=4, value, momentum, maker", seed, Decimal(100))):
            backtest.add_agent(agent)
        results = backtest.run(load_strategy(MAKER_FILE, ["max-lots=3"]), duration="40s")
        assert all(agent.session.sent for agent in agents)
        assert max(abs(point.positions["ABC"]) for point in results.curve) == 3
        return results.fills

    assert run(1) == run(1) != run(2)


def test_the_curve_stays_short(tmp_path):
    rows = [(n, (ADD, DELETE)[n % 2], 9, 1, 9, BUY) for n in range(2 * POINTS_MAX)]

    curve = replayed(lobster(tmp_path, BOOK + rows))[1].curve

    assert POINTS_MAX / 2 <= len(curve) <= POINTS_MAX
    assert curve[-1].ts_ns - curve[0].ts_ns == (2 * POINTS_MAX - 1) * S


def test_the_command_writes_a_report(tmp_path):
    path = lobster(tmp_path, [*BOOK, (1, DELETE, 1, 100, 10, BUY), (2, ADD, 3, 5, 10, SELL), LATER])
    command = ["backtest", MAKER_FILE, str(path), "--json"]
    outputs = [f"--report={tmp_path}/r.html", f"--fills={tmp_path}/f.csv"]

    done = CliRunner().invoke(main, [*command, *outputs, "--set", "lots=2"])
    refused = CliRunner().invoke(main, [*command, "--set", "lot=2"])

    assert json.loads(done.stdout)["positions"] == {"TEST": "2"}
    assert (tmp_path / "r.html").read_text().count("<svg") == 5
    assert (tmp_path / "f.csv").read_text().endswith(",1,TEST,buy,2,10,0,maker\n")
    assert (refused.exit_code, "no such parameter" in refused.stderr) == (2, True)
