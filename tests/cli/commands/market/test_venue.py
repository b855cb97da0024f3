"""A venue as a file, against a real node."""

from __future__ import annotations

import tomllib

import pytest

from exchange.client import Client, InvalidRequestError, instrument
from exchange.model.store.namespaces import FUNDING
from tests.cli.conftest import Exctl, forked, run

EVERYTHING = """
day_ends = [2035-03-05T22:00:00Z]
fees = [{symbol = "ALL", maker_ppm = 0, taker_ppm = 0}, {tier = 3, taker_ppm = 7}]
restrictions = [{member = "full", account = "two", symbol = "ALL"}]
members = [{name = "full", fee_tier = 3, standing = "disabled"}]
accounts = [{member = "full", name = "two", max_order_qty = 0.5, max_position_raw = 9}]
[[instruments]]
symbol = "all"
asset_class = "Future"
tick_size = 0.25
lot_size = 0.1
max_order_notional = 1e6
average_daily_volume = 10.5
rules = {random_end_max = "0s", breaker_levels_bp = [1, 2, 3]}
dark = {is_open = true, min_block_qty = 2}
[[schedules]]
asset_class = "future"
zone = "America/New_York"
steps = [{at = "2020-03-05 09:30", phase = "continuous"},
         {at = 2035-03-05T16:00:00, phase = "closed"}]
"""
INSTRUMENTS = """\ufeffSymbol,Asset Class,Currency,Tick Size,Lot Size,Reference Price
BIG,Equity,USD,0.01,100,"1,250.50"
BRK.B,Equity,USD,0.01,1,412.10
SOL-USD,Crypto,USD,0.01,0.001,3000
,,,,,
"""


def apply(exctl, text, *options, code=0):
    return exctl("apply", "-f", "-", *options, stdin=text, code=code)


def test_the_equity_template_is_funded_once_and_limited(exctl):
    text, before = exctl("export", "--template", "equity").stdout, exctl("export").stdout
    diff = apply(exctl, text, "--dry-run").stdout
    assert exctl("export").stdout == before
    assert apply(exctl, text).stdout == diff
    assert "+ instrument ACME" in diff
    exctl("session", "open", "ACME")
    exctl("order", "submit", "--member", "maker", "ACME", "sell", "10", "100")
    exctl("order", "submit", "--member", "broker", "ACME", "buy", "10", "100")
    exctl("order", "submit", "--member", "broker", "ACME", "buy", "9000", "100", code=1)
    again = apply(exctl, text).output
    assert again.endswith(
        "[clearing] is skipped; apply the file again once it runs\nexctl: no changes\n"
    )
    assert exctl.json("account", "show", "broker", "broker")["balances"][0]["cash"] == "998999.97"
    changed = apply(exctl, text.replace("250_000", "0"))
    assert changed.stdout == "~ limits broker/broker: max_order_notional 250000 -> 0\n"
    assert "booked already" in apply(exctl, text.replace("5_000_000", "6"), code=2).stderr


def test_an_export_rebuilds_the_venue(exctl, tmp_path):
    apply(exctl, EVERYTHING)
    apply(exctl, 'instruments = [{symbol = "GONE", tick_size = 1, status = "retired"}]')
    text = exctl("export").stdout
    [listed] = [row for row in tomllib.loads(text)["instruments"] if row["symbol"] == "ALL"]
    assert (listed["lot_size"], listed["max_order_notional"]) == ("0.1", 10**6)
    assert listed["rules"] == {"random_end_max": "0s", "breaker_levels_bp": [1, 2, 3]}
    assert "2035-03-05T21:00:00+00:00" in text
    for same in (EVERYTHING, text, exctl("export", "-o", "json").stdout):
        assert apply(exctl, same).stdout == ""
    with forked(tmp_path / "other") as other:
        apply(Exctl(other.endpoint), text)
        assert Exctl(other.endpoint)("export").stdout == text


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ('instruments = [{symbol = "N", tick_sise = 1}]', "did you mean tick_size?"),
        ('instruments = [{symbol = "N", tick_size = [1]}]', "must not be a list"),
        ('instruments = [{symbol = "N", tick_size = nan}]', "out of range"),
        ('instruments = [{symbol = "ABC"}, {symbol = "abc"}]', "ABC appears twice"),
        ('instruments = [{symbol = "ABC", rules = {random_end_max = "1h"}}]', "at most 5m"),
        ('accounts = [{member = "Alice"}]', "did you mean alice?"),
        ('fees = [{symbol = "", taker_ppm = 1}]', "'' does not exist"),
        ('restrictions = [{member = "", symbol = "ABC"}]', "'' does not exist"),
        ('schedules = [{steps = [{at = "+1h", phase = "closed"}]}]', "is relative"),
        ('schedules = [{file = "absent.toml"}]', "cannot be read"),
    ],
)
def test_one_error_stops_the_whole_file(exctl, text, error):
    assert error in apply(exctl, f'members = [{{name = "never"}}]\n{text}', code=2).stderr
    assert "never" not in exctl("member", "list").stdout


def test_retiring_needs_confirmation(exctl):
    apply(exctl, 'instruments = [{symbol = "OLD", tick_size = 1}]')
    text = 'instruments = [{symbol = "OLD", status = "retired"}]'
    apply(exctl, text, code=6)
    assert "active -> retired" in apply(exctl, text, "--yes").stdout


def test_a_refusal_by_the_exchange_names_the_change(exctl):
    exctl("order", "submit", "--member", "alice", "XYZ", "buy", "1", "20")
    result = apply(exctl, 'instruments = [{symbol = "XYZ", qty_decimals = 2}]', code=1)
    assert "0 of 1 changes applied" in result.stderr
    assert "OPEN_ORDERS_EXIST: instrument XYZ" in result.stderr


def test_instruments_import_and_list_as_csv(exctl):
    assert exctl("instrument", "import", "-", stdin=INSTRUMENTS).stdout.count("+ instrument") == 3
    assert exctl.json("instrument", "show", "BIG")["reference_price"] == "1250500000000"
    assert exctl.json("instrument", "show", "SOL-USD")["qty_decimals"] == 3
    for same in (INSTRUMENTS, exctl("instrument", "list", "-o", "csv").stdout):
        assert exctl("instrument", "import", "-", stdin=same).stdout == ""
    wrong = INSTRUMENTS.replace("412.10", "412.101").replace("Crypto", "Coin")
    errors = exctl("instrument", "import", "-", stdin=wrong, code=2).stderr
    assert "row 3, column reference_price: 412.101 must be a multiple of the tick" in errors
    assert "row 4, column asset_class: 'Coin' is not one of" in errors


def test_a_wrong_cell_has_one_error_and_an_empty_file_a_warning(exctl):
    for noun, text, error in (
        ("instrument", "symbol,tick\nNEW,n/a", "row 2, column tick_size: 'n/a' is not a number"),
        ("instrument", "symbol,tick\nNÉ,1", "row 2, column symbol: 'NÉ' must be printable ASCII"),
        ("member", "name\nA B", "row 2, column name: 'A B' must be 1 to 32 characters"),
    ):
        (line,) = exctl(noun, "import", "-", stdin=text, code=2).stderr.splitlines()
        assert error in line
    assert "has no entries" in exctl("member", "import", "-", stdin="name\n").stderr


def test_an_imported_coin_takes_large_quantities(exctl):
    text = "symbol,class,tick,lot\nDOGE-USD,crypto,0.00001,0.00000001"
    assert "without base_asset" in exctl("instrument", "import", "-", stdin=text).stderr
    assert exctl.json("instrument", "show", "DOGE-USD")["max_order_qty"] == str(10**18)


MEMBERS = "Member;Account;Type;Currency;Cash\nm1;;Cash;usd;1.000,50\nm1;prop;;;\n"


def test_an_import_warns_of_unlimited_accounts_without_an_edition(tmp_path):
    with forked(tmp_path / "data", edition=None) as up:
        done = Exctl(up.endpoint)("member", "import", "-", stdin=MEMBERS)
    assert "m1/prop can trade any amount" in done.stderr


def test_members_import_and_an_interrupted_deposit_is_not_doubled(exctl):
    exctl("member", "import", "-", stdin=MEMBERS)
    with Client(exctl.endpoint) as client:
        client.put_record(FUNDING, "m1/m1/deposits/USD", b'{"format": 2}')
        refused = run("--endpoints", exctl.endpoint, "member", "import", "-", stdin=MEMBERS)
        client.put_record(FUNDING, "m1/m1/deposits/USD", b"")
        assert "'m1/m1/deposits/USD' has format version 2" in refused.stderr
        exctl("member", "import", "-", stdin=MEMBERS)
        assert client.portfolios("m1", "m1")[0].balances[0].cash == "1000.5"
    assert exctl("member", "import", "-", stdin=MEMBERS).stdout == ""


def test_a_batch_lists_in_order_and_reports_each_refusal(exctl):
    terms = {"currency": "USD", "mic": "XXXX", "tick_size": "1"}
    batch = [instrument(symbol, "equity", **terms) for symbol in ("B2", "ABC", "B1")]
    with Client(exctl.endpoint) as client:
        [refused] = client.create_instruments(batch)
        assert (refused.symbol, refused.reason) == ("ABC", "SYMBOL_EXISTS")
        assert [row.symbol for row in client.list_instruments()[-2:]] == ["B2", "B1"]
        with pytest.raises(InvalidRequestError, match="200"):
            client.create_instruments(batch * 100)


NASDAQ = """\
Symbol|Security Name|Market Category|Test Issue|Financial Status|Round Lot Size|ETF|NextShares
NQA|Example, Inc. - Common Stock|Q|N|N|100|N|N
File Creation Time: 0603203021:31|||||||
"""
NSE = """\
SYMBOL,NAME OF COMPANY, SERIES, DATE OF LISTING, PAID UP VALUE, MARKET LOT, ISIN NUMBER, FACE VALUE
M&M,Mahindra & Mahindra Limited,EQ,03-JAN-1996,5,1,INE101A01026,5
"""


def test_listing_files_are_read_as_published(exctl):
    def listed(text, symbol, *options):
        exctl("instrument", "import", "-", "--default", "tick=0.05", *options, stdin=text)
        return exctl.json("instrument", "show", symbol)

    assert listed(NASDAQ, "NQA")["lot_size"] == "1"
    assert listed(NASDAQ, "NQA", "--column", "Round Lot Size=lot_size")["lot_size"] == "100"
    found = listed(NSE, "M&M", "--default", "currency=INR")
    assert (found["isin"], found["currency"], found["tick_size"]) == (
        "INE101A01026",
        "INR",
        "50000000",
    )
    futures = "Symbol,Class,Expiry\nFU1,future,06/03/2035\n"
    wrong = exctl("instrument", "import", "-", "--default", "tick=1", stdin=futures, code=2).stderr
    assert "row 2, column expiry_time: TIME_INVALID: '06/03/2035' is ambiguous" in wrong
    assert listed(futures, "FU1", "--date-order", "mdy")["expiry_time"] == "2035-06-03T23:59:59Z"
    bond = (
        "--asset-class",
        "bond",
        "--tick",
        "0.01",
        "--face-value",
        "100",
        "--day-count",
        "act/act",
    )
    added = exctl.json("instrument", "add", "BO1", *bond, "--maturity", "3 Jun 2035")
    assert added["expiry_time"] == "2035-06-03T00:00:00Z"


def test_the_stated_cost_of_a_delivery_is_the_engines_too(exctl):
    exctl("member", "add", "mover")
    exctl("cash", "deliver", "mover", "mover", "ABC", "100", "--cost", "1054.95", "--reason", "in")
    assert "1054.95" in exctl("-o", "json", "account", "show", "mover", "mover").stdout
