"""What the reader of bars infers from volumes, side columns and names. The rows are made up."""

from __future__ import annotations

from datetime import UTC, date, datetime, timedelta
from decimal import Decimal

import pytest

from exchange.backtest import DataError, open_recordings
from tests.backtest_rig import bars_of

PLAIN, BAR = "Date,Open,High,Low,Close,Volume", "100,102,99,101,9"


@pytest.fixture
def read(tmp_path):
    def opened(rows, heading=PLAIN, name="ABC.csv", encoding="utf-8", **options):
        (path := tmp_path / name).write_bytes("\n".join([heading, *rows]).encode(encoding))
        return open_recordings(path, **options)[0]

    return opened


def days(*rows):
    return [f"{date(2024, 1, 1) + timedelta(n)},{row}" for n, row in enumerate(rows)]


def ns(*fields):
    return int(datetime(*fields, tzinfo=UTC).timestamp()) * 10**9


@pytest.mark.parametrize(
    ("first", "last", "shift", "warns"),
    [(575, 960, 5, False), (570, 955, 0, False), (570, 960, 0, False), (575, 955, 0, True)],
)
def test_the_volume_at_the_open_and_close_shows_end_stamps(read, first, last, shift, warns):
    rows = [
        f"2024-01-02 {x // 60:02}:{x % 60:02},100,102,99,101,{900 if first <= x <= last else 9}"
        for x in range(480, 1080, 5)
    ]
    found = read(rows)
    assert bars_of(found)[0].start_ns == ns(2024, 1, 2, 8) - shift * 60 * 10**9
    assert any("--stamp" in x for x in found.warnings) == warns


def test_dividends_that_are_adjusted_for_splits_follow_the_adjusted_close(read):
    rows = days("100,100,100,100,48,0,1", "96,96,96,96,48,2,1", "48,48,48,48,48,0,2")
    found = read(rows, "date,open,high,low,close,adj_close,dividend,split")
    assert [x.close for x in bars_of(found.for_edition("0.6"))] == [48, 48, 48]
    assert not found.warnings
    assert "edition 0.5 reinvests" in found.assumptions[-1]


def test_few_slight_contradictions_are_widened_and_others_refused(read):
    rows = days(*[BAR] * 30, "100,100.5,99,101,9")
    found = read(rows)
    assert bars_of(found)[-1].high == 101
    assert "1 bar to the open and the close, first in line 32" in found.warnings[0]
    with pytest.raises(DataError, match="line 32"):
        read(rows, bad_bars="refuse")
    with pytest.raises(DataError, match=r"12 bars are faulty.*--bad-bars skip"):
        read(days(*[BAR] * 30, *["100,102,99,202,9"] * 12))


@pytest.mark.parametrize(
    ("encoding", "heading"),
    [
        ("gbk", "日期,开盘价,最高价,最低价,收盘价,成交量"),
        ("big5", "日期,開盤價,最高價,最低價,收盤價,成交股數"),
        ("shift_jis", "日付,始値,高値,安値,終値,出来高"),
        ("cp1251", "Дата,Откр.,Макс.,Мин.,Цена,Объём"),
        ("cp1252", "Datum,Eröffnung,Hoch,Tief,Schluss,Volumen"),
    ],
)
def test_legacy_encodings(read, encoding, heading):
    bar = bars_of(read(days(BAR, BAR), heading, encoding=encoding))[0]
    assert (bar.open, bar.close, bar.volume) == (100, 101, 9)
    with pytest.raises(DataError, match="not in UTF-8"):
        read(days(BAR), heading[:9], encoding=encoding)


def test_a_previous_close_shows_a_split_unless_it_is_raw(read):
    heading = "date,open,high,low,close,pre_close"
    found = read(days("100,100,100,100,99", "50,51,50,51,50"), heading)
    assert [x.close for x in bars_of(found)] == [50, 51]
    found = read(days("100,100,100,100,99", "50,51,50,51,100"), heading)
    assert "no split explains" in found.warnings[0]


@pytest.mark.parametrize("missing", [None, 14, 16])
def test_a_missing_row_is_no_ex_date(read, missing):
    """The price falls on the missing day. With none missing, Monday the 15th is an ex-date."""
    fall = 14 if missing is None else missing
    closes = [100] * fall + [92] * (28 - fall)
    stated = closes if missing is None else [100, *closes]
    rows = days(*(f"{x},{x},{x},{x},{before}" for x, before in zip(closes, stated, strict=False)))
    rows = [row for n, row in enumerate(rows) if n % 7 < 5 and n != missing]

    found = read(rows, "date,open,high,low,close,prev_close")

    assert any("1 ex-date" in x for x in found.assumptions) == (missing is None)
    assert any("rows may be missing" in x for x in found.warnings) == (missing is not None)


def test_the_turnover_of_a_contract_with_a_multiplier_shows_no_lots(read):
    rows, heading = days(f"{BAR},90900"), f"{PLAIN},turnover"
    terms = {"ABC": {"multiplier": 100}}
    assert bars_of(read(rows, heading, multiplier=100))[0].volume == 9
    assert bars_of(read(rows, heading, instruments=terms))[0].volume == 9

    rows = [f"{symbol},{rows[0]}" for symbol in ("AAA", "ABC")]
    assert bars_of(read(rows, f"Symbol,{heading}", instruments=terms))[0].volume == 900


def test_overlapping_downloads_keep_a_revised_volume_and_a_dividend(read):
    first = days(f"{BAR},0", f"{BAR},2", f"{BAR},0", f"{BAR},0")
    second = days(*[f"{BAR}0,0"] * 3, f"{BAR},0", f"{BAR},0")[1:]

    found = read([*first, *second], f"{PLAIN},dividend")

    assert [x.volume for x in bars_of(found)] == [9, 90, 90, 9, 9]
    assert any("1 dividend" in x for x in found.assumptions)


def test_only_the_first_rows_may_lack_a_volume(read):
    short = "100,102,99,101"
    assert len(bars_of(read(days(short, short, BAR)))) == 3
    with pytest.raises(DataError, match="line 4: it has 5 of 6 columns"):
        read(days(short, BAR, short))
    with pytest.raises(DataError, match="line 2: it has 6 of 7 columns"):
        read(days(BAR, BAR), "Date,Open,High,Low,Close,Adj Close,Volume")
    assert read(days(short, BAR), "Data,Otwarcie,Najwyzszy,Najnizszy,Zamkniecie,Wolumen")


def test_sessions_show_end_stamps_in_a_download_that_is_cut_at_both_ends(read):
    session = [timedelta(minutes=x) for x in range(575, 961, 5)]
    times = [datetime(2024, 1, day, tzinfo=UTC) + x for day in range(1, 6) for x in session]
    found = read([f"{x:%F %T},{BAR}" for x in times[21:-22]])
    assert bars_of(found)[-1].end_ns == ns(2024, 1, 5, 14, 10)


def test_an_outage_shifts_no_stamps(read):
    minutes = [x for x in range(0, 3 * 1440, 10) if not 1560 < x < 1990]
    found = read([f"{ns(2024, 1, 1) + x * 60 * 10**9},{BAR}" for x in minutes])
    assert bars_of(found)[0].start_ns == ns(2024, 1, 1)


def test_a_close_time_before_the_start_can_be_repaired(read):
    rows, heading = days(f"{BAR},2024-01-02", f"{BAR},2024-01-01"), f"{PLAIN},close_time"
    with pytest.raises(DataError, match=r"line 3: .*--bad-bars"):
        read(rows, heading)
    assert bars_of(read(rows, heading, bad_bars="repair"))[1].end_ns == ns(2024, 1, 3)


def test_a_dividend_without_prices_joins_the_bar_of_its_day(read):
    rows = days(*[f"{BAR},0"] * 4)
    found = read([*rows[:2], "2024-01-02,0,0,0,0,0,0.5", *rows[2:]], f"{PLAIN},dividend")
    assert len(bars_of(found)) == 4
    assert any("1 dividend" in x for x in found.assumptions)


@pytest.mark.parametrize(
    ("step", "cut", "shift", "warns"), [(5, 56, 5, False), (5, 78, 0, True), (15, 0, 0, True)]
)
def test_sessions_show_end_stamps_also_where_the_download_cuts_one(read, step, cut, shift, warns):
    session = [timedelta(minutes=x) for x in range(570 + step, 961, step)]
    times = [datetime(2024, 1, day, tzinfo=UTC) + x for day in (2, 3) for x in session][cut:]

    found = read([f"{x:%F %T},{BAR}" for x in times])

    assert bars_of(found)[-1].start_ns == ns(2024, 1, 3, 16) - shift * 60 * 10**9
    assert any("--stamp" in x for x in found.warnings) == warns


def test_a_fault_after_the_end_hides_no_later_symbol(read):
    first, second = days(*[BAR] * 5, "100,x,99,101,9"), days(*[BAR] * 5)
    rows = [f"AAA,{row}" for row in first] + [f"BBB,{row}" for row in second]
    with pytest.raises(DataError, match="line 7"):
        read(rows, f"Symbol,{PLAIN}", end_ns=ns(2024, 1, 3))


def test_a_split_column_shows_that_a_crash_is_real(read):
    assert not read(days(f"{BAR},1", "50,51,50,51,9,1"), f"{PLAIN},split").warnings


@pytest.mark.parametrize(("turnover", "volume"), [(90_900, 900), (90.9, 900), (909, 9)])
def test_volumes_in_lots(read, turnover, volume):
    found = read(days(f"{BAR},{turnover}"), "date,open,high,low,close,vol,amount")
    assert bars_of(found)[0].volume == volume


def test_the_volume_of_metatrader_counts_ticks(read):
    found = read([f"2024.03.13,14:00,{BAR}"], "Date,Time,Open,High,Low,Close,Volume")
    assert any("tick volume" in x for x in found.assumptions)


@pytest.mark.parametrize(
    ("rows", "words"),
    [
        (days(BAR, "100,102,1,101,9", BAR), "around it, first in line 3"),
        ([*days(BAR, BAR, BAR), f"2024-03-03,{BAR}"], "60 days between lines 4 and 5"),
        (days(BAR, "160,160,160,160,0", BAR), "by over half, first in line 3"),
        (days(BAR, ",,,101,9", "0,0,0,101,0"), "all prices of 2 bars with no other"),
        (days(BAR, *["101,101,101,101,0"] * 5), "5 bars only repeat"),
    ],
)
def test_oddities_get_a_warning(read, rows, words):
    (warning,) = read(rows).warnings
    assert words in warning


def test_the_latest_quote_above_the_bars_is_left_out(read):
    found = read([f"16:00,{BAR}", *days(BAR, BAR, BAR)[::-1]])
    assert [x.start_ns for x in bars_of(found)] == [ns(2024, 1, n) for n in (1, 2, 3)]


@pytest.mark.parametrize("way", [1, -1])
def test_of_two_bars_of_a_day_the_larger_is_kept(read, way):
    rows = days(*[BAR] * 30)
    small, far = "2024-01-01,103,103,103,103,1", "2024-01-01,50,50,50,50,1"

    found = read([small, *rows][::way])

    assert [(x.close, x.volume) for x in bars_of(found)] == [(101, 9)] * 30
    assert "a second, different bar of 1 day" in found.warnings[0]
    for second, options in ((far, {}), (small, {"bad_bars": "refuse"})):
        with pytest.raises(DataError, match="another bar with other prices"):
            read([second, *rows][::way], **options)


def test_monthly_bars_are_calendar_months(read):
    found = read([f"2024-{day},{BAR}" for day in ("01-31", "02-29", "03-28", "04-30")])
    assert [x.start_ns for x in bars_of(found)] == [ns(2024, n, 1) for n in (1, 2, 3, 4)]


@pytest.mark.parametrize(
    ("name", "symbol", "lot"),
    [
        ("daily_IBM.csv", "IBM", "1"),
        ("BINANCE_BTCUSDT, 60.csv", "BTC-USDT", "0.000001"),
        ("BTC.csv", "BTC", "0.000001"),
    ],
)
def test_edition_05_guesses_symbols_and_lots(read, name, symbol, lot):
    found = read(days(*[BAR] * 7), name=name)
    contract = found.for_edition("0.6").contract
    assert (contract.symbol, contract.lot) == (symbol, Decimal(lot))
    assert found.for_edition("0.4").contract == found.contract


@pytest.mark.parametrize("damage", ["100,10", "100,x,99,101,9"])
def test_a_fault_after_the_end_does_not_count(read, damage):
    rows = days(*[BAR] * 5, damage)
    assert len(bars_of(read(rows, end_ns=ns(2024, 1, 3)))) == 2
    with pytest.raises(DataError, match="line 7"):
        read(rows, end_ns=ns(2024, 1, 9))
    with pytest.raises(DataError, match="line 7"):
        read([*days(*[BAR] * 6)[:0:-1], *days(damage)], end_ns=ns(2024, 1, 3))
