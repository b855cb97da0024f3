"""Files of bars in the forms of their sources. The rows are made up."""

from __future__ import annotations

import gzip
import json
from datetime import UTC, datetime, timedelta
from decimal import Decimal

import numpy as np
import pandas as pd
import pytest
from click.testing import CliRunner

from cli.exchange import main
from exchange.backtest import DataError, open_recordings
from exchange.backtest.events import blocks
from exchange.backtest.readers import table_sources
from tests.backtest_rig import MAKER_FILE, bars_of

FIRST, SECOND = (1010.5, 1030, 1005.25, 1020), (1021, 1040, 1015, 1035.5)
PLAIN = "Date,Open,High,Low,Close,Volume"
A, B = "1010.5,1030,1005.25,1020", "1021,1040,1015,1035.5"
DAY, MINUTE = timedelta(days=1), timedelta(minutes=1)


@pytest.fixture
def read(tmp_path):
    def opened(text, name="ABC.csv", encoding="utf-8", **options):
        (path := tmp_path / name).write_bytes(
            text if isinstance(text, bytes) else text.encode(encoding)
        )
        return open_recordings(path, **options)

    return opened


def dated(*stamps):
    return "\n".join([PLAIN, *(f'"{stamp}",{A},9' for stamp in stamps)])


def starts(recordings):
    return [moment(x.start_ns).strftime("%Y-%m-%d %H:%M") for x in bars_of(recordings[0])]


def moment(ns):
    return datetime.fromtimestamp(ns / 1e9, UTC).replace(tzinfo=None)


def values(recording):
    return [
        tuple(map(float, (x.open, x.high, x.low, x.close, x.volume))) for x in bars_of(recording)
    ]


DAILY = {
    "investing": '"Date","Price","Open","High","Low","Vol.","Change %"\n'
    '"03/14/2024","1,035.50","1,021.00","1,040.00","1,015.00","0.9K","1.5%"\n'
    '"03/13/2024","1,020.00","1,010.50","1,030.00","1,005.25","1.2M","0.1%"',
    "investing, German": '"Datum","Zuletzt","Eröffnung","Hoch","Tief","Vol."\n'
    '"14.03.2024","1.035,50","1.021,00","1.040,00","1.015,00","0,9K"\n'
    '"13.03.2024","1.020,00","1.010,50","1.030,00","1.005,25","1,2M"',
    "nasdaq.com": "Date, Close/Last, Volume, Open, High, Low\n"
    "03/14/2024, $1035.5, 900, $1021, $1040, $1015\n"
    "03/13/2024, $1020, 1200000, $1010.5, $1030, $1005.25",
    "google": f"\ufeff{PLAIN}\n14-Mar-24,{B},900\n13-Mar-24,{A},1200000",
    "yahoo's page": "Date,Open,High,Low,Close*,Adj Close**,Volume\n"
    f'"Mar 14, 2024",{B},1035.5,900\n"Mar 13, 2024",{A},1020,"1,200,000"\n'
    '"Mar 13, 2024",0.25 Dividend\n*Close price adjusted for splits.',
    "yahoo with nulls": f"{PLAIN}\n2024-03-12,null,null,null,null,null\n"
    f"2024-03-13,{A},1200000\n2024-03-14,{B},900",
    "yfinance": "Price,Open,High,Low,Close,Volume\nTicker,ABC,ABC,ABC,ABC,ABC\nDate,,,,,\n"
    f"2024-03-13,{A},1200000\n2024-03-14,{B},900",
    "yfinance by ticker": "Ticker,ABC,ABC,ABC,ABC,ABC\nPrice,Open,High,Low,Close,Volume\n"
    f"Date,,,,,\n2024-03-13,{A},1200000\n2024-03-14,{B},900",
    "yfinance without its index": f"{PLAIN}\n,ABC,ABC,ABC,ABC,ABC\n"
    f"2024-03-13,{A},1200000\n2024-03-14,{B},900",
    "alpha vantage": "date,1. open,2. high,3. low,4. close,5. volume\n"
    f"2024-03-14,{B},900\n2024-03-13,{A},1200000",
    "quantmod": '"","ABC.Open","ABC.High","ABC.Low","ABC.Close","ABC.Volume","ABC.Adjusted"\n'
    f'"2024-03-13",{A},1200000,1020\n"2024-03-14",{B},900,1035.5',
    "stooq": "<TICKER>,<PER>,<DATE>,<TIME>,<OPEN>,<HIGH>,<LOW>,<CLOSE>,<VOL>,<OPENINT>\n"
    f"ABC,D,20240313,000000,{A},1200000,0\nABC,D,20240314,000000,{B},900,0",
    "cryptodatadownload, volumes swapped": "https://example.com\n"
    "unix,date,symbol,open,high,low,close,Volume ABC,Volume USD\n"
    f"1710374400000,2024-03-14 12-AM,ABC,{B},931950,900\n"
    f"1710288000,2024-03-13 12-AM,ABC,{A},1224000000,1200000",
    "tiingo": "date,open,high,low,close,volume,adjClose,adjOpen,divCash,splitFactor\n"
    f"2024-03-13T00:00:00.000Z,{A},1200000,1020,1,0.0,1.0\n"
    f"2024-03-14T00:00:00.000Z,{B},900,1035.5,1,0.0,1.0",
    "kraken": f"1710288000,{A},1200000,7\n1710374400,{B},900,7",
    "kraken's api": f"1710288000,{A},1018,1200000,7\n1710374400,{B},1030,900,7",
    "mixed units": f"time,open,high,low,close,Volume,50\n1710288000,{A},1200000,\n"
    f"1710374400000000,{B},900,",
    "spreadsheet": "Prices of ABC\n\nDate;Open;High;Low;Close;Volume\n"
    "45364;1010,5 €;1030 €;1005,25 €;1020 €;1.200.000\n45365;1021;1040;1015;1 035,5;900\n;;;;;",
    "tabs": "Date\tOpen\tHigh\tLow\tClose\tVolume\n"
    "Wednesday, March 13th, 2024\t1,010.5\t1,030\t1,005.25\t1,020\t1,200,000\n"
    "Thursday, March 14th, 2024\t1,021\t1,040\t1,015\t1,035.5\t900",
    "joined files": f"{PLAIN},Symbol\n2024-03-13,{A},1200000,ABC\n{PLAIN},Symbol\n"
    f"2024-03-13,{A},1200000,ABC\n2024-03-14,{B},900,ABC\nSaved on 03-15-2024",
    "freqtrade": f"[[1710288000000,{A},1200000],[1710374400000,{B},900.0]]",
    "polygon's api": json.dumps(
        {
            "results": [
                dict(zip("tohlcv", (1710288000000, *FIRST, 1.2e6), strict=True)),
                dict(zip("tohlcv", (1710374400000, *SECOND, 900), strict=True)),
            ]
        }
    ),
}


@pytest.mark.parametrize("source", DAILY)
def test_daily_bars_are_read_as_their_source_saves_them(read, source):
    (recording,) = found = read(DAILY[source])

    assert values(recording) == [(*FIRST, 1_200_000), (*SECOND, 900)]
    assert starts(found) == ["2024-03-13 00:00", "2024-03-14 00:00"]
    assert (recording.contract.symbol, recording.warnings) == ("ABC", [])


MINUTES = {
    "metatrader 4": (f"2024.03.13,14:30,{A},77\n2024.03.13,14:31,{B},88", 0),
    "metatrader 5": (
        (
            "<DATE>,<TIME>,<OPEN>,<HIGH>,<LOW>,<CLOSE>,<TICKVOL>,<VOL>,<SPREAD>\n"
            f"2024.03.13,14:30:00,{A},77,0,2\n2024.03.13,14:31:00,{B},88,0,2"
        ).replace(",", "\t"),
        0,
    ),
    "dukascopy": (
        (
            "Local time,Open,High,Low,Close,Volume\n"
            f"13.03.2024 10:30:00.000 GMT-0400,{A},7\n13.03.2024 10:31:00.000 GMT-0400,{B},7"
        ),
        7,
    ),
    "ninjatrader": (f"20240313 143100,{A},7\n20240313 143200,{B},7".replace(",", ";"), 7),
    "histdata": (f"20240313 143000,{A},0\n20240313 143100,{B},0".replace(",", ";"), 0),
    "twelve hours": (f"{PLAIN}\n3/13/2024 2:30 PM,{A},7\n3/13/2024 2:31 PM,{B},7", 7),
    "packed": (f"20240313,143000,{A},7\n20240313,143100,{B},7", 7),
    "offsets": (f"{PLAIN}\n2024-03-13 09:30-05:00,{A},7\n2024-03-13T20:01+0530,{B},7", 7),
    "zone names": (f"{PLAIN}\n2024-03-13 10:30 EDT,{A},7\n2024-03-13 14:31:00 UTC,{B},7", 7),
    "region": (
        f"{PLAIN}\n20240313 10:30:00 US/Eastern,{A},7\n20240313 10:31:00 US/Eastern,{B},7",
        7,
    ),
    "only ends": (
        f"close_time,open,high,low,close\n2024-03-13 14:31,{A}\n2024-03-13 14:32,{B}",
        0,
    ),
}


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16", "utf-16-le"])
@pytest.mark.parametrize("source", MINUTES)
def test_minute_bars_are_read_as_their_source_saves_them(read, source, encoding):
    text, volume = MINUTES[source]

    found = read(text, encoding=encoding)

    assert values(found[0]) == [(*FIRST, volume), (*SECOND, volume)]
    assert starts(found) == ["2024-03-13 14:30", "2024-03-13 14:31"]


def test_a_file_name_gives_the_pair_and_the_zone(read, tmp_path):
    frame = pd.DataFrame([FIRST], pd.to_datetime(["2024-03-13"]), ["open", "high", "low", "close"])
    frame.reset_index(names="date").to_feather(path := tmp_path / "ETH_BTC-5m.feather")
    zipped = read(gzip.compress(DAILY["freqtrade"].encode()), "ETH_USDT-1d.json.gz")
    histdata = read(MINUTES["histdata"][0], "DAT_ASCII_EURUSD_M1_2024.csv")

    symbols = [x[0].contract.symbol for x in (open_recordings(path), zipped, histdata)]

    assert symbols == ["ETH-BTC", "ETH-USDT", "EUR-USD"]
    assert starts(histdata)[0] == "2024-03-13 19:30"


def test_each_ticker_of_two_heading_rows_is_an_instrument(read):
    frames = {
        name: pd.DataFrame([row], pd.to_datetime(["2024-03-13"]), ["Open", "High", "Low", "Close"])
        for name, row in (("X", FIRST), ("Y", SECOND))
    }
    wide = pd.concat(frames, axis=1, names=["Ticker", "Price"])

    for text in (wide.to_csv(), wide.swaplevel(axis=1).to_csv()):
        found = {one.contract.symbol: values(one) for one in read(text)}
        assert found == {"X": [(*FIRST, 0)], "Y": [(*SECOND, 0)]}


def test_a_long_file_may_be_newest_first_and_settle_its_dates_late(read, monkeypatch):
    monkeypatch.setattr(table_sources, "CSV_BYTES", 64)
    monkeypatch.setattr(blocks, "ROWS", 3)
    rows = (f"{day:02}/03/2024,{day},{day},{day},{day},1" for day in range(13, 0, -1))

    found = read("\n".join([PLAIN, *rows]))

    assert starts(found) == [f"2024-03-{day:02} 00:00" for day in range(1, 14)]
    assert [row[0] for row in values(found[0])] == list(range(1, 14))
    assert found[0].assumptions == [
        "ABC.csv: the newest bar is first",
        "ABC.csv: times are day/month/year, taken as UTC",
        "ABC.csv: a bar lasts 1d",
        "ABC.csv: a stamp is the bar's start",
    ]


def test_day_and_month_are_told_apart_or_refused(read):
    unclear = dated("03/03/2024", "03/04/2024", "03/05/2024")
    monthly = dated(*(f"{n % 12 + 1}/1/{2020 + n // 12}" for n in range(14)))

    with pytest.raises(DataError, match=r"line 3: .*'03/04/2024' may be .*--date-order dmy\|mdy"):
        read(unclear)
    with pytest.raises(DataError, match=r"line 3: .* is not day/month/year"):
        read(dated("13/03/2024", "03/14/2024"))
    assert starts(read(unclear, date_order="dmy"))[1] == "2024-04-03 00:00"
    assert starts(read(unclear, date_order="MDY"))[1] == "2024-03-04 00:00"
    assert starts(read(monthly))[1] == "2020-02-01 00:00"
    assert starts(read(dated("24/03/13", "24/03/14")))[0] == "2024-03-13 00:00"
    assert starts(read(dated("13/03/24", "14/03/24")))[0] == "2024-03-13 00:00"


def test_stamps_at_the_end_are_recognised_or_stated(read):
    def sessions(first):
        return dated(*(first + day * DAY + 5 * n * MINUTE for day in (0, 1) for n in range(6)))

    ends, begins = (sessions(datetime.fromisoformat(f"2024-03-13 09:{x}")) for x in ("35", "30"))

    assert starts(read(ends)) == starts(read(begins))
    assert starts(read(ends, stamp="start"))[0] == "2024-03-13 09:35"
    assert starts(read(begins, stamp="end", bar_length="1m"))[0] == "2024-03-13 09:29"
    assert starts(read(dated("3/13/2024 16:00", "3/14/2024 16:00")))[1] == "2024-03-13 16:00"
    assert starts(read(dated("2024-03-08", "2024-03-15")))[1] == "2024-03-09 00:00"  # Fridays


def test_a_zone_applies_across_the_end_of_summer_time(read):
    text = dated(*(f"2024-11-03 {hour}:00" for hour in ("00", "01", "01", "02")))

    assert [x[-5:] for x in starts(read(text, zone="america/new_york"))] == [
        f"0{hour}:00" for hour in (4, 5, 6, 7)
    ]
    with pytest.raises(DataError, match=r"line 2: .* no clear time zone; state --zone"):
        read(dated("2024-03-13 09:30 CST"))


def test_float_noise_is_removed_and_long_decimals_are_rounded(read):
    noisy = ",".join(str(float(np.float32(x))) for x in (0.31, 0.33, 0.23, 0.27))
    long = "0.11925493825,0.11925493824999,0.1,0.1"

    assert values(read(f"{PLAIN}\n2024-03-13,{noisy},1")[0]) == [(0.31, 0.33, 0.23, 0.27, 1)]
    assert bars_of(read(f"{PLAIN}\n2024-03-13,{long},1")[0])[0].high == Decimal("0.119254938")


@pytest.mark.parametrize(
    ("row", "message", "repaired"),
    [
        ("2024-03-14,5,4,3,4,1", "the high '4' is below the open", (5, 5, 3, 4, 1)),
        ("2024-03-14,5,6,5,4,1", "the low '5' is above the open", (5, 6, 4, 4, 1)),
        ("2024-03-14,-,6,3,4,1", "the open '-' is not a positive", (4, 6, 3, 4, 1)),
        ("2024-03-14,5,6,0,4,1", "the low '0' is not a positive", (5, 6, 4, 4, 1)),
    ],
)
def test_a_bar_that_contradicts_itself_names_its_line_and_the_option(read, row, message, repaired):
    text = f"{PLAIN}\n2024-03-13,5,5,5,5,1\n{row}"

    with pytest.raises(DataError, match=rf"line 3: {message}.*--bad-bars repair\|skip"):
        read(text)
    assert values(read(text, bad_bars="repair")[0])[1] == repaired
    assert len(values(read(text, bad_bars="skip")[0])) == 1


@pytest.mark.parametrize(
    ("row", "message"),
    [
        ("2024-03-14,6,6,6,6,1", "is that of another bar with other prices"),
        ("2024-03-11,6,6,6,6,1", "is out of order"),
        ("2024-03-15,6,6,6,x,1", "the close 'x' is not a number"),
        ("2024-03-15,6,6,6,6,-1", "the volume '-1' is negative"),
        ("2024-03-15,6,6,6,inf,1", "the close 'inf' is not a number"),
        ("2024-03-15,1e-11,1e-11,1e-11,1e-11,1", "more than 9 decimals"),
        ('2024-03-15,6,6,6,6,"1,200"', "a decimal or a thousands mark; state --decimal"),
        ("2024-02-30,6,6,6,6,1", "is not a date"),
        ("2024-03-15,6,6", "truncated"),
    ],
)
def test_a_doubtful_row_is_refused_with_its_line(read, row, message):
    rows = "".join(f"2024-03-{day},5,5,5,5,1\n" for day in (12, 13, 14))

    with pytest.raises(DataError, match=f"line 5: .*{message}"):
        read(f"{PLAIN}\n{rows}{row}")


def test_rows_that_are_no_bars_in_this_order_are_refused(read):
    swapped = "\n".join(f"{1710288000 + 60 * n},5,6,7,4,1" for n in range(12))
    ticker = "".join(f"\n{1710288000 + n},{5 + n % 2},5,7,4,1" for n in range(12))
    ticker = f"time,price,open,high,low,volume{ticker}"

    with pytest.raises(DataError, match="map the columns"):
        read(swapped, bad_bars="repair")
    with pytest.raises(DataError, match="--column price=price"):
        read(ticker)
    assert read(ticker, columns={"price": "price"})[0].has_trades


def test_bars_from_before_1970_are_left_out_with_a_warning(read):
    found = read(dated("1969-12-30", "1970-01-02", "1970-01-05"))

    assert starts(found)[0] == "1970-01-02 00:00"
    assert found[0].warnings == ["ABC.csv: left out 1 bar from before 1970"]


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("[[1710288000000,1", "damaged JSON"),
        ("[" * 100_000, "damaged JSON"),
        ('{"a": [{"t": 1}], "b": [{"t": 1}]}', "holds 2 tables"),
        ("ARROW1 and no more", "cannot be read as a table"),
        (PLAIN, "has no rows"),
        (f"{PLAIN}\n2024-03-13,null,null,null,null,0", "no row has prices"),
        ("1710288000,1.0851,1.0852", "a known table"),
    ],
    ids=range(7),
)
def test_a_file_without_usable_bars_is_refused(read, text, message):
    with pytest.raises(DataError, match=message):
        read(text)


def test_trades_without_a_heading_are_read_and_take_no_option_of_bars(read):
    text = "1710288000,5.800000,1.100000\n1710288001,5.9,2"
    (recording,) = read(text)

    assert [x[4:6] for x in recording] == [(58 * 10**8, 11 * 10**8), (59 * 10**8, 2 * 10**9)]
    assert "taken as time, price, qty" in recording.assumptions[0]
    with pytest.raises(DataError, match="zone is for tables of bars"):
        read(text, zone="Asia/Tokyo")
    with pytest.raises(ValueError, match="stamp: 'middle' is not one of start, end"):
        read(text, stamp="middle")


def test_the_command_has_the_options(tmp_path):
    (path := tmp_path / "A.csv").write_text(f'{PLAIN}\n03/04/2024 10:00,5,4,3,4,"1,200"')
    saved = tmp_path / "saved.parquet"
    options = "--date-order dmy --decimal point --bad-bars repair --stamp end --bar-length 1h "
    options += f"--zone Asia/Tokyo --dividends ignore --adjusted all --save-events {saved}"

    done = CliRunner().invoke(main, ["backtest", MAKER_FILE, str(path), *options.split()])

    assert done.exit_code == 0, done.output
    found = open_recordings(saved)
    assert (starts(found), values(found[0])) == (["2024-04-03 00:00"], [(5, 5, 3, 4, 1200)])
