"""An instrument is a venue, a symbol and dates, and has terms of its own."""

from __future__ import annotations

from decimal import Decimal

import databento_dbn as dbn
import pytest

from exchange.backtest import Backtest, DataError, open_recordings, save_events
from exchange.model.venue.editions import NEWEST_EDITION
from tests.backtest_rig import (
    DAY,
    QUOTES,
    Once,
    at,
    dbn_file,
    dbn_quote,
    levels,
    replayed,
    sends,
    tardis,
    trades_of,
)


def two_venues(folder):
    spot = tardis(folder / "a.csv", QUOTES, [(t, "5,3001,3000,5") for t in (0, 2)])
    rows = [(t, "5,3011,3010,5") for t in (0.5, 3)]
    return spot, tardis(folder / "b.csv", QUOTES, rows, "binance-futures,ETHUSDT")


def test_each_venue_has_its_own_book(tmp_path):
    paths = two_venues(tmp_path)

    _, results = replayed(*paths, strategy=sends("buy", 1))

    kinds = {symbol: one.kind for symbol, one in results.contracts.items()}
    assert kinds == {"BINANCE:ETH-USDT": "spot", "BINANCE-FUTURES:ETH-USDT": "perpetual"}
    assert results.pnl == Decimal("-0.5")
    assert [x.first_price for x in open_recordings(*paths, symbols="binance:eth/usdt")] == [3001]


def test_a_definition_file_gives_terms_to_one_instrument(tmp_path):
    (terms := tmp_path / "terms.toml").write_text(
        '[instruments."binance-futures:ETHUSDT"]\nmultiplier = 0.1\nsymbol = "eth-perp"\n'
        "[instruments.ETHUSDT]\ntick = 0.5\n[instruments.OTHER]\nlot = 2\n"
    )

    spot, swap = open_recordings(*two_venues(tmp_path), terms)

    assert (spot.contract.symbol, swap.contract.symbol) == ("ETH-USDT", "ETH-PERP")
    assert "tick 0.5, lot 1, multiplier 1," in spot.describe()
    assert swap.describe().endswith("multiplier 0.1, currency USDT (guessed: kind, lot, currency)")


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("[instruments.ETHUSDT]\nmultipler = 2", "no such term.*multiplier"),
        ("[instruments.ETHUSD]\nlot = 1", "'ETHUSD', which is not in the data"),
        ("[instruments.ES.c.0]\nlot = 1", "in quotes"),
        ("[instruments.ETHUSDT]\nkind = 'swap'", "kind: .*swap"),
        ("[instruments.ETHUSDT]\nlot = 2", "line 2: the quantity 5 is no multiple of the lot 2"),
        ("[instruments.ETHUSDT]\ntick = 2", "line 2: the price 3001 is no multiple of the tick 2"),
    ],
)
def test_wrong_terms_are_refused(tmp_path, text, message):
    (tmp_path / "terms.toml").write_text(text)

    with pytest.raises(DataError, match=message):
        open_recordings(*two_venues(tmp_path), tmp_path / "terms.toml")


def test_an_id_holds_only_between_its_dates(tmp_path):
    rows = [(10, 7, 170), (11, 8, 20), (DAY + 10, 8, 171), (DAY + 11, 9, 21)]
    path = dbn_file(tmp_path / "a", {"AAA": (7, 8), "AAB": (8, 9)}, [dbn_quote(*x) for x in rows])

    Backtest(open_recordings(path, symbols=["AAA"]), edition=NEWEST_EDITION).run(
        strategy := Once(interval="9d")
    )

    assert [book.bids[0].price for _, book in strategy.seen] == [170, 171]


def test_a_roll_earns_nothing_and_ends_trading_in_the_old_contract(tmp_path):
    rows = [dbn_quote(*x) for x in [(0, 1, 5000), (9, 1, 5000), (DAY, 2, 5060), (DAY + 9, 2, 5060)]]
    path = dbn_file(tmp_path / "a", {"ES.c.0": (1, 2)}, rows, stype=dbn.SType.CONTINUOUS)
    save_events(open_recordings(path, multiplier=50), tmp_path / "saved")

    market, results = replayed(tmp_path / "saved", strategy=sends("buy", 1, interval="1h"))

    assert results.positions == {"ES.C.0:2024-03-05": 1, "ES.C.0:2024-03-06": 0}
    assert (results.pnl, market.phase("ES.C.0:2024-03-05")) == (-25, "halted")
    assert any("open at the roll" in note for note in results.notes)


def test_a_live_capture_has_its_symbols_and_terms_among_its_records(tmp_path):
    raw = dbn.SType.RAW_SYMBOL
    definition = dbn.InstrumentDefMsg(
        publisher_id=1,
        instrument_id=7,
        ts_event=at(0),
        ts_recv=at(0),
        min_price_increment=5 * 10**6,
        display_factor=10**9,
        raw_symbol="TFM",
        asset="TFM",
        security_type="FUT",
        currency="EUR",
        instrument_class=dbn.InstrumentClass.FUTURE,
        unit_of_measure_qty=720 * 10**9,
        security_update_action=dbn.SecurityUpdateAction.ADD,
    )
    trade = dbn.TradeMsg(1, 7, at(2), 31 * 10**9, 3, dbn.Action.TRADE, dbn.Side.BID, 0, at(2))
    records = [dbn.SystemMsg(at(0), "Heartbeat"), definition]
    records += [dbn.SymbolMappingMsg(1, 7, at(0), raw, "TFM", raw, "TFM", 0, 0)]
    path = dbn_file(tmp_path / "a", {}, [*records, dbn_quote(0, 7, 30), trade], None, None)

    market, results = replayed(path, strategy=sends("buy", 1))

    assert (results.pnl, results.currency) == (-360, "EUR")
    assert levels(market.depth("TFM")) == [[(30, 10)], [(31, 6)]]


def test_guessed_steps_fit_the_last_row(tmp_path):
    rows = [(n / 1000, "5,3001,3000,5") for n in range(20_000)] + [(20, "5.5,3001.25,3000,5")]

    market, _ = replayed(tardis(tmp_path / "a.csv", QUOTES, rows))

    assert levels(market.depth("ETH-USDT"))[1] == [(3001.25, 5.5)]


def test_a_small_contract_has_its_value_and_its_fee(tmp_path):
    rows = [(0, "5,3001,2999,5"), (5, "5,3102,3100,5")]
    path = tardis(tmp_path / "a.csv", QUOTES, rows, "okex-swap,ETH-USDT-SWAP")
    backtest = Backtest(open_recordings(path, multiplier=0.1), edition=NEWEST_EDITION)
    backtest.market.set_fees(taker_ppm=1000)

    results = backtest.run(strategy := sends("buy", 2))

    assert (trades_of(results), strategy.seen[0][1].asks[0].qty) == ([(2, 3001)], 5)
    assert (results.pnl, results.currency) == (20 - Decimal("0.6002"), "USDT")


def test_a_coin_may_have_trillions_of_units(tmp_path):
    path = tardis(tmp_path / "a.csv", QUOTES, [(0, "1234567890123.45,0.00000102,1.01e-6,0.01")])

    assert replayed(path)[0].depth("ETH-USDT").asks[0].qty == Decimal("1234567890123.45")


@pytest.mark.parametrize(
    ("size", "tick", "tick_value", "factor", "multiplier", "is_guessed"),
    [
        pytest.param(50, 0.25, 0.125, 0.01, 50, False, id="index points"),
        pytest.param(5000, 0.25, 12.5, 1, 50, False, id="cents"),
        pytest.param(100_000, 1 / 64, 15.625, 1, 1000, False, id="percent"),
        pytest.param(5000, 0.25, 0, 1, 5000, True, id="no tick value"),
        pytest.param(10**6, 0.005, 0.125, 0.01, 10**6, True, id="a rate"),
    ],
)
def test_a_defined_size_is_a_guess_unless_the_tick_value_confirms_it(
    tmp_path, *, size, tick, tick_value, factor, multiplier, is_guessed
):
    definition = dbn.InstrumentDefMsg(
        publisher_id=1,
        instrument_id=7,
        ts_event=at(0),
        ts_recv=at(0),
        min_price_increment=round(tick * 10**9),
        min_price_increment_amount=round(tick_value * 10**9),
        display_factor=round(factor * 10**9),
        raw_symbol="X",
        asset="X",
        security_type="FUT",
        instrument_class=dbn.InstrumentClass.FUTURE,
        unit_of_measure_qty=size * 10**9,
        security_update_action=dbn.SecurityUpdateAction.ADD,
    )
    terms = dbn_file(tmp_path / "a", {"X": [7]}, [definition], dbn.Schema.DEFINITION)

    (one,) = open_recordings(terms, dbn_file(tmp_path / "b", {"X": [7]}, [dbn_quote(0, 7, 30)]))

    assert (one.contract.multiplier, "multiplier" in one.guessed) == (multiplier, is_guessed)


def test_two_sources_of_one_funding_pay_once(tmp_path):
    book = tardis(tmp_path / "q", QUOTES, [(s, "50,101,99,50") for s in (0, 20)])
    forecast = [(s, f"{at(10) // 1000},0.00101") for s in (0, 11)]
    ticker = tardis(tmp_path / "a", "funding_timestamp,funding_rate", forecast)
    final = tardis(tmp_path / "b", "funding_rate", [(10, "0.001")])

    _, results = replayed(book, final, ticker, strategy=sends("buy", 10))

    assert results.funding == -1


@pytest.mark.parametrize("end", ["", "\n"])
def test_one_row_of_another_symbol_is_told_apart(tmp_path, end):
    rows = [f"x,{symbol},{at(n)},{n + 1},1" for n, symbol in enumerate(["A", "A", "AB"])]
    (tmp_path / "a").write_text("\n".join(["venue,symbol,time,price,qty", *rows]) + end)

    found = {x.contract.symbol: len(list(x)) for x in open_recordings(tmp_path / "a")}

    assert found == {"A": 2, "AB": 1}
