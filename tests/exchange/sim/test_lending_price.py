"""R19.8: whatever the venue's own book confirms, a borrower stays solvent at the earlier price."""

from __future__ import annotations

import pytest

from exchange.model.enums import ExerciseStyle, OptionType
from exchange.model.market.corporate_action import SplitInstrument
from exchange.model.market.instrument import OptionTerms
from exchange.model.store.record_store import ANY_VERSION, PutRecord
from exchange.model.store.shard_transfer import ExportSymbol
from tests.exchange.sim import test_real_moves
from tests.exchange.sim.test_bad_day import trade
from tests.exchange.sim.test_real_moves import assert_withdrawable, cross, customer, quote

m = test_real_moves.m


def move_to(m, price, symbol="S"):
    m.set_phase(symbol, "halted")
    m.set_phase(symbol, "opening_auction")
    m.submit("seller", symbol, "sell", 50_000, price)
    m.submit("buyer", symbol, "buy", 50_000, price)
    m.set_phase(symbol, "continuous")
    m.advance("1h")
    assert m.mark(symbol) == price


def add(m, symbol, price, **terms):
    m.add_instrument(symbol, reference_price=price, **terms)
    m.set_price_protection(symbol)


def add_pairs(m, **prices):
    for name, price in prices.items():
        base, currency = name.split("_")
        add(
            m, f"{base}-{currency}", price, asset_class="crypto", base_asset=base, currency=currency
        )


def assert_most(m, side, qty, price, symbol="S"):
    assert not m.fork().submit("c", symbol, side, qty, price).reason
    assert m.submit("c", symbol, side, qty + 1, price).reason


def by_two_shares(m):
    cross(m, 2, 1000)


def by_wash_trades(m):
    for _ in range(3):
        cross(m, 10**6, 1000)
        m.advance("1h")


def by_quotes(m):
    cross(m, 1, 1000)
    m.advance("1h")
    quote(m, 999, 1001, 2)


@pytest.mark.parametrize("pump", [by_two_shares, by_wash_trades, by_quotes])
def test_a_pumped_share_secures_only_its_former_value(m, pump):
    """109 shares at 1,000 leave a debt of 9,000, and are worth 10,900 at 100."""
    customer(m, "c", 100_000)
    pump(m)
    m.advance("1h")
    assert m.mark("S") == 1000
    assert_most(m, "buy", 109, 1000)


def test_a_dumped_share_can_be_bought_back_at_its_former_price(m):
    """A sale at 9, the protection price, loses 91."""
    customer(m, "c", 91_000)
    move_to(m, 10)
    assert_most(m, "sell", 1000, 10)
    m.submit("c", "S", "sell", 500, 10)
    assert m.submit("friend", "S", "buy", 500, 10).trades
    assert_withdrawable(m, "c", 91_000 - 500 * 90)


@pytest.mark.parametrize(("side", "price"), [("buy", 180), ("sell", 72)])
def test_a_move_that_the_initial_margin_covers_costs_no_buying_power(m, side, price):
    customer(m, "c", 500 * price)
    move_to(m, price)
    assert_most(m, side, 1000, price)


def test_a_holder_keeps_its_cash_and_can_sell(m):
    customer(m, "c", 130_000, 1000)
    move_to(m, 1000)
    assert_withdrawable(m, "c", 30_000)
    assert not m.submit("c", "S", "sell", 1000, stop_price=900).reason
    assert not m.submit("c", "S", "sell", 1000, 1050).reason


def test_a_refusal_names_both_prices_and_the_remedy(m):
    customer(m, "c", 100_000)
    move_to(m, 1000)
    m.advance("2d")
    assert m.submit("c", "S", "buy", 150, 1000).detail == (
        "initial margin needs 135000.00 USD, 100000.00 available; S is at 1000, but credit is "
        "based on its lending price 110, which catches up daily or with staff approval"
    )


@pytest.mark.parametrize(
    "confirm", [lambda m: m.advance("13d"), lambda m: m.set_mark("S", 300, valid="1h")]
)
def test_time_or_a_supplied_mark_restores_full_leverage(m, confirm):
    customer(m, "c", 150_000)
    move_to(m, 300)
    assert m.submit("c", "S", "buy", 1000, 300).reason == "INSUFFICIENT_MARGIN"
    confirm(m)
    assert_most(m, "buy", 1000, 300)


def test_quiet_days_are_not_saved_up_for_a_later_move(m):
    customer(m, "c", 100_000)
    move_to(m, 105)
    move_to(m, 100)
    m.advance("300d")
    move_to(m, 1000)
    assert_most(m, "buy", 109, 1000)


def test_an_order_from_before_the_move_gets_no_more_credit(m):
    customer(m, "c", 100_000)
    for qty in (100, 99):
        assert not m.submit("c", "S", "buy", qty, 1000, stop_price=1000, tif="gtc").reason
    move_to(m, 1000)
    m.submit("friend", "S", "sell", 199, 1000)
    assert m.position("c", "S") == 100


def test_two_closing_orders_cannot_reverse_a_position_on_credit(m):
    customer(m, "c", 100_000)
    move_to(m, 1000)
    m.submit("friend", "S", "buy", 150, 1000)
    assert m.submit("c", "S", "sell", 150, 1000).trades
    assert not m.submit("c", "S", "buy", 150, 1000).reason
    assert m.submit("c", "S", "buy", 150, 1000).reason == "INSUFFICIENT_MARGIN"


def test_a_credit_limit_covers_the_loss_too(m):
    m.set_limits("c", credit_limit=91_000)
    move_to(m, 10)
    assert_most(m, "sell", 1000, 10)


def test_a_restart_keeps_the_lending_price(m):
    customer(m, "c", 100_000)
    move_to(m, 1000)
    assert_most(m.restore(m.snapshot()), "buy", 109, 1000)


def test_a_withdrawal_without_the_cash_does_not_blame_the_lending_price(m):
    customer(m, "c", 100_000, 1000)
    move_to(m, 300)
    with pytest.raises(ValueError, match="insufficient") as refused:
        m.deposit("c", -1)
    assert "lending" not in str(refused.value)


@pytest.mark.parametrize("stop_price", [90, 40])
@pytest.mark.parametrize("terms", [{}, {"flags": "reduce_only"}])
def test_a_fall_ends_a_take_profit_before_a_stop(m, stop_price, terms):
    customer(m, "c", 60_000, 1000, initial_margin_bp=2000, maintenance_margin_bp=1000)
    m.submit("c", "S", "sell", 1000, 100, **terms)
    stop = m.submit("c", "S", "sell", 1000, stop_price=stop_price)
    cross(m, 1, 90)
    move_to(m, 55)
    assert [(one.order_id, one.open) for one in m.open_orders("c")] == [(stop.order_id, 1000)]


def test_coins_close_in_any_of_their_pairs_but_only_once(m):
    add_pairs(m, BTC_USD=100, EUR_USD=1, BTC_EUR=100)
    customer(m, "c", 100_000)
    move_to(m, 10, "BTC-USD")
    move_to(m, 10, "BTC-EUR")
    trade(m, "c", "friend", "BTC-USD 9000 10")
    assert not m.submit("c", "BTC-EUR", "sell", 9000, 10).reason
    assert m.submit("c", "BTC-USD", "sell", 9000, 10).reason == "INSUFFICIENT_MARGIN"


def test_collateral_is_not_given_away_in_a_pair_that_fell_alone(m):
    add_pairs(m, BTC_USD=100, EUR_USD=1, BTC_EUR=100)
    customer(m, "c", 91_000)
    trade(m, "c", "friend", "BTC-USD 2000 100")
    move_to(m, 10, "BTC-EUR")
    assert_most(m, "sell", 1000, 10, "BTC-EUR")


@pytest.mark.parametrize(("price", "most"), [(1, 2000), (10, 70)])
def test_a_dumped_currency_lends_no_more_than_before(m, price, most):
    add_pairs(m, BTC_USD=100, ETH_BTC=1)
    customer(m, "c", 100_000)
    move_to(m, price, "ETH-BTC")
    assert_most(m, "buy", most, price, "ETH-BTC")
    move_to(m, 10, "BTC-USD")
    assert m.submit("c", "ETH-BTC", "buy", most + 1, price).reason == "INSUFFICIENT_MARGIN"


def test_a_settlement_without_open_interest_approves_nothing(m):
    add(m, "F", 100, asset_class="future")
    customer(m, "c", 100_000)
    move_to(m, 1000, "F")
    trade(m, "seller", "buyer", "F 50000 1000")
    m.end_day()
    m.set_phase("F", "continuous")
    assert_most(m, "buy", 109, 1000, "F")


def test_an_exercise_keeps_to_the_credit_limit_at_the_lending_price(m):
    share = m.instrument("S").instrument_id
    put = OptionTerms(share, 10 * 10**9, OptionType.PUT, ExerciseStyle.AMERICAN)
    add(m, "P", 1, asset_class="option", option=put, expiry_ts_ns=m.now_ns + 10**17)
    m.set_limits("c", credit_limit=100_000)
    move_to(m, 10)
    trade(m, "c", "friend", "P 8000 1")
    with pytest.raises(ValueError, match="CREDIT_LIMIT_EXCEEDED"):
        m.exercise("c", "P", 8000)
    m.exercise("c", "P", 900)


def test_a_dumped_coin_is_withdrawn_at_its_former_rate(m):
    """Of 100,500, a debt of 500 ETH takes 75,000 with its margin. That leaves 255 BTC at 100."""
    add_pairs(m, BTC_USD=100, ETH_BTC=1)
    customer(m, "c", 100_000)
    move_to(m, 1, "BTC-USD")
    trade(m, "friend", "c", "ETH-BTC 500 1")
    with pytest.raises(ValueError, match="insufficient"):
        m.deposit("c", -256, "BTC")
    m.deposit("c", -255, "BTC")


def test_an_account_below_its_initial_margin_gives_no_collateral_away(m):
    add_pairs(m, BTC_USD=100, EUR_USD=1, BTC_EUR=100)
    customer(m, "c", 100_000)
    trade(m, "c", "friend", "BTC-EUR 2000 100")
    move_to(m, 1, "BTC-EUR")
    move_to(m, 99, "BTC-USD")
    assert m.submit("c", "BTC-EUR", "sell", 1000, 1).reason == "INSUFFICIENT_MARGIN"
    assert not m.submit("c", "BTC-USD", "sell", 2000, 99).reason


def test_a_fall_ends_a_bid_that_spends_a_coin_before_its_stop(m):
    add_pairs(m, BTC_USD=100, ETH_BTC=1)
    customer(m, "c", 100_000)
    trade(m, "c", "friend", "BTC-USD 1800 100")
    assert not m.submit("c", "ETH-BTC", "buy", 9, 1).reason
    m.submit("c", "BTC-USD", "sell", 1800, stop_price=60)
    move_to(m, 70, "BTC-USD")
    assert [(one.symbol, one.open) for one in m.open_orders("c")] == [("BTC-USD", 1800)]


def test_a_stop_stays_in_a_pair_that_follows_a_supplied_rate(m):
    add_pairs(m, BTC_USD=100, EUR_USD=1, BTC_EUR=100)
    customer(m, "c", 100_000)
    trade(m, "c", "friend", "BTC-USD 1900 100")
    m.submit("c", "BTC-EUR", "sell", 1900, stop_price=60)
    m.set_mark("BTC-USD", 75, valid="1d")
    move_to(m, 75, "BTC-EUR")
    assert [one.open for one in m.open_orders("c")] == [1900]


def test_a_split_cannot_round_the_lending_price_away(m):
    add(m, "P", "0.05")
    customer(m, "c", 1000)
    move_to(m, 10, "P")
    m.end_day()
    m.apply(SplitInstrument(m.instrument("P").instrument_id, 10, 1, "", "operator", "split"))
    m.set_phase("P", "continuous")
    assert_most(m, "buy", 1000, 1, "P")


def test_a_symbol_stays_on_its_shard_while_its_lending_price_lags(m):
    customer(m, "c", 100_000, -1000)
    move_to(m, 10)
    step = PutRecord(ANY_VERSION, "steps", "key", b"", "", "operator")
    export = ExportSymbol(m.instrument("S").instrument_id, 0, step, "parcel", "", "operator", "why")
    m.apply(export)
    assert m.position("c", "S") == -1000
    m.advance("30d")
    m.apply(export)
    assert m.position("c", "S") == 0


def test_a_stop_sells_everything_in_a_pair_that_falls_first(m):
    add_pairs(m, BTC_USD=100, EUR_USD=1, BTC_EUR=100)
    customer(m, "c", 25_000, initial_margin_bp=2000, maintenance_margin_bp=1000)
    trade(m, "c", "friend", "BTC-EUR 1000 100")
    m.submit("c", "BTC-EUR", "sell", 1000, stop_price=95)
    move_to(m, 83, "BTC-EUR")
    m.submit("maker", "BTC-EUR", "buy", 1000, 83)
    assert m.cash("c", "BTC") == 0


def test_a_short_closes_at_a_loss_in_a_currency_that_fell(m):
    """Only the 250 BTC that it must borrow count at the earlier price."""
    add_pairs(m, BTC_USD=100, ETH_USD=100, ETH_BTC=1)
    customer(m, "c", 50_000, initial_margin_bp=2000, maintenance_margin_bp=1000)
    trade(m, "friend", "c", "ETH-BTC 1000 1")
    for symbol, price in (("ETH-USD", 70), ("BTC-USD", 56), ("ETH-BTC", 1.25)):
        move_to(m, price, symbol)
    assert not m.submit("c", "ETH-BTC", "buy", 1000, 1.25).reason


@pytest.mark.parametrize(("moved", "price"), [("BTC-EUR", 83), ("EUR-USD", 0.75)])
def test_a_sale_in_another_pair_ends_before_a_stop(m, moved, price):
    add_pairs(m, BTC_USD=100, EUR_USD=1, BTC_EUR=100)
    customer(m, "c", 45_000, initial_margin_bp=2000, maintenance_margin_bp=1000)
    trade(m, "c", "friend", "BTC-EUR 1000 100")
    m.submit("c", "BTC-EUR", "sell", 1000, stop_price=70)
    assert not m.submit("c", "BTC-USD", "sell", 1000, 120).reason
    move_to(m, price, moved)
    assert [(one.symbol, one.open) for one in m.open_orders("c")] == [("BTC-EUR", 1000)]
