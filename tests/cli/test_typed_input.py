"""What people type is read as they meant it, or refused."""

from __future__ import annotations

import csv
import shlex

import pytest

from cli.framework import output
from cli.framework.connection import resolve
from exchange.client import Client, instrument
from tests.cli.conftest import run


@pytest.fixture
def typed(exctl):
    return lambda line, code=0: exctl(*shlex.split(line), code=code)


@pytest.mark.parametrize(
    ("line", "code", "text"),
    [
        ('session close "" --yes', 2, "is empty"),
        ('cancel-all --member "" --reason x --yes', 2, "'--member' is empty"),
        ("restrict add --member= --symbol XYZ --reason x", 2, "'--member' is empty"),
        ('order submit --member alice ABC sell 1 --stop " "', 2, "'--stop' is empty"),
        ("stauts", 2, "exctl status "),
        ("instruments", 2, "exctl instrument "),
        ("order sumbit", 2, "exctl order submit "),
        ("help order submit", 0, "--tif"),
        ("order submit --member Alice ABC buy 1 1", 4, "did you mean alice?"),
        ("limits set alcie alice --retail", 1, "did you mean alice?"),
        ("order submit --member alice btc-usd buy 0.5 60000", 1, "did you mean BTC-USD?"),
        ("order submit --member alice abc buy 1 1", 1, "did you mean ABC?"),
        ("order submit --member alice ABC buy 1 MARKET --stp cancel_both", 0, "cancel"),
        ("order submit --member alice ABC buy 1 200 --type stop_limit --stop 200", 0, "new"),
        ("order submit --member alice ABC buy 1 99 --stop 98", 1, "--stop needs --type stop"),
        ("order submit --member alice ABC buy 1 99.001", 1, "tick size: 0.01 USD"),
        ("order submit --member alice ABC buy 1,000 99", 2, "'1,000'"),
        ("order submit --member alice ABC buy 1 99,50", 2, "'99,50'"),
        ("instrument add V --tick 1 --asset-class Equity --currency usd", 0, "USD"),
        (
            "instrument add W --tick 1 --stp-default cancel-both",
            0,
            "USD",
        ),
        ("instrument add ETH-USD --tick 0.01 --qty-decimals 8 --lot-size 0.001", 0, " 0.001\n"),
        ("instrument update ABC --static-band-bp 999999", 1, "static_band_bp must be 0 to 100000"),
        ("book ABC --depth 0.5", 2, "must be a whole number"),
        ("book ABC --timeout 30s", 0, "bid"),
        ("cash adjust alice alice UDS 1000 --reason x", 0, "UDS; did you mean USD?"),
        ("--units raw cash deliver bob bob BTC-USD 0.5 --reason x", 2, "whole number"),
    ],
)
def test_a_typed_line(typed, line, code, text):
    assert text in typed(line, code).output


@pytest.mark.parametrize("line", ["submit ABC buy 1 99.001", "mass-quote ABC 1@99.001 -"])
def test_a_rejection_shows_the_tick_once_in_displayed_units(typed, line):
    output = typed(f"order {line} --member alice", 1).output
    assert output.count("0.01 USD") == 1
    assert "on the wire" not in output


@pytest.mark.parametrize(
    ("name", "setting", "qty", "booked"),
    [
        ("u2", "raw", "2", "0.00000002"),
        ("u3", "display", "2", "2"),
        ("u4", "", "0.5", "0.5"),
    ],
)
def test_a_delivery_prints_what_it_booked(typed, monkeypatch, *, name, setting, qty, booked):
    monkeypatch.setenv("EXCTL_UNITS", setting)
    typed(f"member add {name}")
    result = typed(f"cash deliver {name} {name} BTC-USD {qty} --reason x")
    assert (
        result.stdout.split()[-1]
        == typed(f"positions --member {name}").stdout.split()[-1]
        == booked
    )
    assert "smallest units" not in result.stderr


def test_an_ambiguous_delivery_is_refused_from_edition_05(typed):
    typed("member add u1")
    line = "cash deliver u1 u1 BTC-USD 2 --reason x"
    assert "for 0.00000002 BTC-USD, pass --units raw" in typed(line, 2).stderr
    assert "BTC-USD" not in typed("positions --member u1").stdout
    typed("edition set 0.4 --yes")
    try:
        assert "means 0.00000002 BTC-USD" in typed(line).stderr
    finally:
        typed("edition set 0.6 --yes")


def test_displayed_units_in_every_command(typed, exctl, monkeypatch):
    monkeypatch.setenv("EXCTL_UNITS", "display")
    typed("instrument update XYZ --max-order-notional 1000000")
    typed("order submit --member alice XYZ buy 40000 25")
    refused = typed("order submit --member alice XYZ buy 40001 25", 1)
    assert "1000025 is above the instrument's maximum of 1000000 USD" in refused.stderr
    typed("limits set mm2 mm2 --max-order-qty 5 --max-position 7")
    for symbol in ("ABC", "BTC-USD"):
        typed(f"order submit --member mm2 {symbol} buy 5 1")
        for qty, figures in (
            (6, f"the account's maximum is 5 {symbol}, the order is for 6"),
            (3, f"the limit is 7 {symbol}, position and orders come to 8"),
        ):
            refused = typed(f"order submit --member mm2 {symbol} buy {qty} 1", 1)
            assert refused.stderr.count(figures) == 1
            assert figures not in refused.stdout
    refused = typed("order submit --member mm1 BTC-USD sell 3 1 --tif ioc", 1)
    assert "price protection" in refused.stderr
    assert "reference" in typed("band prices BTC-USD").stdout
    typed("band protect BTC-USD --bp 0")
    typed("order submit --member mm1 BTC-USD sell 3 1")
    [trade] = exctl.json("trades", "BTC-USD")["trades"]
    typed(f"correct {trade['trade_id']} --qty 2 --reason x --yes")
    assert typed("positions --member mm2").stdout.split()[-1] == "2"
    typed("limits set-volume BTC-USD 9")
    assert typed("limits get-volumes").stdout.split()[-1] == "9"


def test_only_a_new_member_without_limits_gets_a_warning(typed):
    assert not typed("member add careful").stderr
    typed("account require-cash --off")
    warning = typed("member add newcomer").stderr
    typed("account require-cash")
    assert "can trade any amount" in warning


def test_a_rejection_says_what_is_needed_and_what_is_there(typed):
    typed("member add poor")
    typed("cash adjust poor poor usd 1190 --reason x")
    result = typed("order submit --member poor ABC buy 12 100", 1)
    assert "order needs 1200.00 USD, 1190.00 available" in result.stderr


def test_the_python_client_takes_text_as_displayed_units(up):
    terms = {"lot_size": "0.5", "qty_decimals": 8, "max_order_value": "1000"}
    coin = instrument("COIN", "crypto", currency="USD", mic="XXXX", tick_size="1", **terms)
    assert (coin.lot_size, coin.max_order_notional) == (5 * 10**7, str(10**20))
    with Client(up.endpoint) as client:
        client.create_instrument(coin)
        client.adjust_position("bob", "bob", "COIN", "2", price="10", reason="x")
        [held] = client.portfolios("bob")[0].holdings
    assert (held.qty, held.cost) == (2 * 10**8, "20")


def test_text_stays_text(typed, up, monkeypatch):
    typed("member add texts")
    typed("cash adjust texts texts usd 3 --reason x")
    names = ["x side=sell qty=900", "desk:100:7", "=1+1"]
    for name in names:
        typed(f"order submit --member texts ABC buy 1 1 --cl-ord-id '{name}'")
    typed("kill engage --member texts --yes --reason 'a\x1b[2Jb\ntwo'")
    assert f'"{names[0]}"' in typed("watch executions --member texts --from-seq 1 --limit 1").stdout
    dump = typed(f"journal dump --data {up.data}").stdout
    assert f'"{names[0]}"' in dump
    assert r'"a\u001b[2Jb\ntwo"' in dump
    rows = csv.DictReader(typed("order list --member texts -o csv").stdout.splitlines())
    assert {row["cl_ord_id"] for row in rows} == {*names[:2], "'=1+1"}
    monkeypatch.setattr(output, "is_fancy", lambda: True)
    monkeypatch.setenv("COLUMNS", "400")
    assert "desk:100:7" in typed("order list --member texts").stdout
    assert r"a\x1b[2Jb\ntwo" in typed("kill status").stdout


def test_the_context_file(tmp_path, monkeypatch):
    path = tmp_path / "config.toml"
    monkeypatch.setenv("EXCTL_CONFIG", str(path))
    (tmp_path / "token").write_text("\ufeffexample\r\n")
    path.write_text('\ufeff# mine\ncurrent = "a"\n[contexts.a]\ntoken_file = "token"\n')
    assert resolve({}).token == "example"
    add = ("context", "add", "b.1", "--endpoints", "127.0.0.1:7011", "--use")
    assert [run(*add).exit_code, run(*add).exit_code] == [0, 2]
    assert (resolve({}).endpoints, resolve({}).units) == ("127.0.0.1:7011", "display")
    assert path.read_text().startswith("# mine")
    path.write_text('current-context = "a"')
    assert "current-context is not known" in run("context", "show").stderr
