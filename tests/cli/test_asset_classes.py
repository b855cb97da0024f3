"""Pairs, price scales, derivatives, quotes and records through `exctl` and a real exchange."""

from __future__ import annotations

import json
import re
import shlex

import pytest

from tests.tidy_source import ROOT


@pytest.fixture
def sh(exctl):
    def run(line, code=0):
        return re.sub(r" +", " ", exctl(*shlex.split(line), code=code).output)

    return run


def listed(sh, symbol, terms):
    shown = sh(f"instrument add '{symbol}' {terms}")
    sh(f"session open '{symbol}'")
    return shown


def test_a_coin_is_bought_by_amount_held_and_transferred(sh):
    pair = "--asset-class crypto --base-asset SOL --currency OP --tick 0.01 --lot 0.001"
    assert "base asset SOL" in listed(sh, "SOL/OP", f"{pair} --min-order-notional 5")
    assert "5493001KJ" in sh("member add carl --lei 5493001KJTIIGC8Y1R12")
    assert "check digits" in sh("member update carl --lei 5493001KJTIIGC8Y1R13", 1)
    sh("cash adjust carl carl OP 100 --reason in")
    sh("order submit --member bob SOL/OP sell 10 40 --short --capacity principal")
    assert "min_order_notional: 5 OP" in sh("order submit --member carl SOL/OP buy 0.1 40", 1)
    assert " 2.5 40 " in sh("order submit --member carl SOL/OP buy 0 --cash-qty 100")
    sh("cash hold carl carl SOL 2")
    short = sh("cash transfer carl alice SOL 0.6 --reason gift", 1)
    assert "needs 0.6 SOL, carl/carl can withdraw 0.5 of 2.5, with 2 on hold" in short
    sh("cash transfer carl alice/alice SOL 0.5 --reason gift")
    assert "SOL 2 " in sh("account show carl")


@pytest.mark.parametrize(
    ("symbol", "terms", "price", "other"),
    [
        ("OIL", "--asset-class future --tick 0.01 --min-price -100", "-37.63", "0"),
        ("PEPE", "--asset-class crypto --tick 0.000000000001", "0.000000001234", "0.000000001235"),
        ("IDR", "--asset-class crypto --tick 1000", "95000000000", "95000001000"),
    ],
)
def test_prices_are_typed_and_shown_in_the_instruments_scale(sh, symbol, terms, price, other):
    listed(sh, symbol, f"{terms} --reference-price {price}")
    assert f"price {other}\n" in sh(f"instrument update {symbol} --reference-price {other} --yes")
    sh(f"order submit --member bob --cl-ord-id {symbol} {symbol} sell 5 -- {other}")
    assert f" 5 {price} " in sh(f"order replace --member bob {symbol} --price {price}")
    assert f" 2 {price} " in sh(f"order submit --member alice {symbol} buy 2")
    for verb in (f"book {symbol}", f"trades {symbol}", "account show alice", "order list"):
        assert f" {price} " in sh(verb)
    trade = json.loads(sh(f"-o json trades {symbol}"))["trades"][0]["trade_id"]
    sh(f"correct {trade} --price {other} --reason typo --yes")
    assert f"last {other}\n" in sh(f"instrument show {symbol}")


@pytest.mark.parametrize(
    ("symbol", "terms", "qty", "price"),
    [
        ("DOGE-USD", "--tick 0.00001 --lot 0.00000001", "11000", "0.1"),
        ("TINY-USD", "--tick 0.000000001", "2000000000000", "0.000000002"),
    ],
)
def test_cheap_coins_trade_in_large_quantities_by_default(sh, symbol, terms, qty, price):
    assert "without --base-asset" in listed(sh, symbol, f"--asset-class crypto {terms}")
    assert f" buy {qty} {price} " in sh(f"order submit --member alice {symbol} buy {qty} {price}")
    assert f"{symbol} {qty}\n" in sh(
        f"--units display cash deliver bob bob {symbol} {qty} --reason x"
    )


@pytest.mark.parametrize(
    ("line", "text"),
    [
        ("instrument add N --tick 1 --isin US0378331006", "check digit; got 'US0378331006'"),
        ("instrument add 'N!' --tick 1", "got 'N!'"),
        ("instrument add N --tick 0.01 --reference-price 1.005", "; got 1.005"),
        ("instrument add N --tick 0.01 --min-price -5", "got a minimum price of -5"),
        (
            "instrument add N --tick 1 --asset-class future --expiry 2020-01-01T10:00Z",
            "got 2020-01",
        ),
        (
            "instrument add N --tick 1 --asset-class bond --face-value 100 --coupon 4 --expiry +9d",
            "unless the coupon is 0; got face value 100 and a coupon of 4 % in 0 coupons",
        ),
        ("instrument update XYZ --tick-table 1:0.001", "; got 1:0.001"),
        ("instrument update XYZ --haircut-bp 500", "without a base_asset; got 500"),
        ("member update bob --lei 5493001KJTIIGC8Y1R13", "got '5493001KJTIIGC8Y1R13'"),
        ("order submit --member bob XYZ buy 2000000000000 25", "2000000000000 must be above 0 and"),
        ("cash adjust mm2 mm2 USD -5 --reason x", "needs 5 USD, mm2/mm2 has none"),
        ("cash deliver mm2 mm2 XYZ -5 --reason x", "needs 5 XYZ, mm2/mm2 has none"),
    ],
)
def test_a_rejection_gives_the_value_and_the_bound(sh, line, text):
    assert text in sh(line, 1)


def test_option_terms_survive_an_adjustment_and_a_rename(sh):
    listed(sh, "SQ", "--tick 0.0001 --tick-table 1:0.01 --isin US30303M1027")
    sh("cash deliver alice alice SQ 10 --reason in")
    sh("cash transfer alice bob SQ 4 --position --price 10 --reason give-up")
    option = "SQ    300118C00150000"
    terms = "--underlying SQ --strike 150 --option-type call --style american --expiry +30d"
    listed(sh, option, f"--asset-class option --tick 0.05 --contract-multiplier 100 {terms}")
    assert "tick table 1:0.01" in sh("instrument rename SQ BLOCK")
    shown = sh(f"instrument update '{option}' --strike 75 --allocation pro_rata")
    assert "underlying BLOCK\nstrike 75\noption type call\nstyle american" in shown
    assert "check digit" in sh("instrument update BLOCK --isin US30303M1028", 1)


def test_a_bond_is_priced_in_percent_of_its_face_value(sh):
    terms = "--face-value 1000 --coupon 4.25 --coupons-per-year 2 --maturity +900d"
    shown = listed(sh, "T10", f"--asset-class bond --tick 0.01 {terms} --day-count 30E/360")
    assert "day count thirty_e_360\n" in shown
    assert "multiplier 10\n" in shown
    assert "coupon % 4.25\n" in shown


def test_protection_pulls_quotes(sh):
    listed(sh, "QQ", "--tick 0.01")
    sh("order protect --member bob --window 1m --max-qty 5 --units-of QQ")
    quote = "order mass-quote --member bob QQ 10@9.99 10@10.01"
    sh(quote)
    sh("order submit --member alice QQ buy 5")
    assert "9.99" not in sh("book QQ")
    sh(quote, 1)
    sh("order protect --member bob")
    sh(quote)
    sh("order mass-quote --member bob QQ 10@9.98 -")
    assert "canceled 1" in sh("order mass-cancel --member bob --quotes")
    assert "QTY@PRICE" in sh("order mass-quote --member bob QQ 10 -", 2)


def test_records(sh):
    sh("record put desk a hello --if-version 0")
    sh("record put desk a again --if-version 0", 1)
    assert "value hello" in sh("record get desk a")
    assert "\na " in sh("record list desk")
    sh("record delete desk a --yes")
    sh("record get desk a", 1)


def test_a_fill_tells_its_fee(sh):
    listed(sh, "1000BABYDOGE-USDT", "--asset-class crypto --currency USDT --tick 0.01 --lot 0.1")
    sh("fees set --symbol 1000BABYDOGE-USDT --maker-ppm 200 --taker-ppm 750")
    sh("order submit --member alice 1000BABYDOGE-USDT buy 0.5 60000")
    told = json.loads(sh("-o json order submit --member bob 1000BABYDOGE-USDT sell 0.5 60000"))
    fill = told["reports"][-1]
    assert (fill["commission"], fill["commission_currency"]) == ("22.5", "USDT")


def test_the_examples_of_the_manual_run(sh):
    page = (ROOT / "docs/venue/instruments.md").read_text().replace("\\\n", "")
    for line in re.findall(r"^exctl (.*)", page, re.MULTILINE):
        sh(line)
