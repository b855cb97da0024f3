"""How a setup chooses the Binance profile, its markets and its limits. No venue runs."""

from __future__ import annotations

import html
import json
from decimal import Decimal
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from click.testing import CliRunner

from cli.commands.local.up import up_command
from exchange.backtest.instruments import InstrumentKey, guess_terms
from exchange.backtest.live.exchange_info import ExchangeInfo
from exchange.services.web.binance.errors import BinanceError
from exchange.services.web.binance.profile import limits
from exchange.services.web.binance.profile.settings import RateLimitRule
from exchange.services.web.binance.profile.state import BinanceProfile
from exchange.testing.venue_setup import Setup

STEPS = [
    {"filterType": "PRICE_FILTER", "minPrice": "0.1", "maxPrice": "0", "tickSize": "0.10000000"},
    {"filterType": "LOT_SIZE", "minQty": "1", "maxQty": "900", "stepSize": "1.00000000"},
    {"filterType": "A_FUTURE_FILTER", "anything": None},
]


def row(base, quote, **more):
    assets = {"baseAsset": base, "quoteAsset": quote}
    return {"symbol": base + quote, **assets, "filters": STEPS, **more}


def listed(**setup):
    found = Setup(**{"edition": "0.6"} | setup).listings([])
    return [(one.symbol, one.base_asset, one.currency, one.kind) for one in found]


def written(folder, document, name="info.json"):
    (path := folder / name).write_text(json.dumps(document))
    return str(path)


@pytest.mark.parametrize(
    ("name", "assets"),
    [
        *[(f"BTC{sign}TUSD", "BTC TUSD") for sign in ("", "-", "/", "_")],
        ("btc-try", "BTC TRY"),
        ("SOLBNB", "SOL BNB"),
        ("SUSDT", "S USDT"),
        ("S/USDT:USDT", "S USDT"),
        ("BTC-TRY-PERP", "BTC TRY"),
        ("ETH-XYZ", "ETH XYZ"),
        ("DOTUSD", "DOT USD"),
        ("BNBUSD", "BNB USD"),
        ("GRTUSD", "GRT USD"),
        ("USDTUSD", "USDT USD"),
        ("ETHFDUSD", "ETH FDUSD"),
        *[(name, "") for name in ("ABNB", "SENTRY", "BRK-B", "BTC-PERP", "ESH4")],
    ],
)
def test_a_name_is_split(name, assets):
    terms = guess_terms(InstrumentKey("", name))

    assert [terms[x] for x in ("base_asset", "currency") if x in terms] == assets.split()


def test_a_perpetual_has_the_names_of_ccxt_and_of_the_futures_manual():
    eth = "ETH", "USDT", "perpetual"

    assert listed(markets=["ETH/USDT:USDT"]) == [("ETH-USDT-PERP", *eth)]
    for markets in (["eth-perp"], {"ETH-PERP": {"kind": "perpetual"}}):
        assert listed(markets=markets) == [("ETH-PERP", *eth)]
    assert listed(markets={"ETH-PERP": {"currency": "USDC"}})[0][2:] == ("USDC", "perpetual")
    with pytest.raises(ValueError, match="BTC/USD:BTC is an inverse contract"):
        listed(markets=["BTC/USD:BTC"])


def test_a_mistyped_asset_in_funds_gets_a_suggestion():
    funds = dict.fromkeys(("USDT", "EHT"), Decimal(1))
    with pytest.raises(ValueError, match="no market uses EHT; did you mean ETH"):
        listed(funds=funds)

    assert listed(funds=funds, edition="0.4")
    assert listed(funds=dict.fromkeys(("USDT", "USDC", "BNB"), Decimal(1)))


def test_a_name_that_is_no_pair_and_no_stock_needs_terms():
    for name in ("FOO-BAR", "BTCXYZW", "BTC USDT"):
        with pytest.raises(ValueError, match=f"'{name}' cannot be split into base and quote"):
            listed(markets=[name])

    stated = {"FOO-BAR": {"base_asset": "FOO", "currency": "BAR"}, "SIEMENS": {"kind": "equity"}}
    assert [x[1:3] for x in listed(markets=stated)] == [("FOO", "BAR"), ("", "USD")]
    assert [x[0] for x in listed(markets=["ABC", "BRK.B", "btc/try"])] == [
        "ABC",
        "BRK.B",
        "BTC-TRY",
    ]


def test_setups_of_release_04_list_what_they_did():
    assert listed(edition="0.4", markets=["FOO-BAR"]) == [("FOO-BAR", "", "USD", "")]
    in_usd = listed(edition="0.4", markets=["BTC-TRY"], funds={"USD": Decimal(5)})
    assert in_usd == [("BTC-TRY", "", "USD", "")]


def test_only_the_chosen_markets_of_a_large_file_are_listed(tmp_path):
    rows = [row(f"C{n}", "USDT") for n in range(3000)] + [row("ETH", "USDT"), row("AB", "CDE")]
    spot = written(tmp_path, {"symbols": rows})
    perpetual = written(tmp_path, row("ETH", "USDT", contractType="PERPETUAL"), "futures.json")

    assert listed(exchange_info=spot) == [("ETH-USDT", "ETH", "USDT", "spot")]
    assert listed(exchange_info=perpetual) == [("ETH-USDT", "ETH", "USDT", "perpetual")]
    assert listed(exchange_info=(spot, perpetual), markets=["ABCDE", "ETH-USDT-PERP"]) == [
        ("AB-CDE", "AB", "CDE", "spot"),
        ("ETH-USDT-PERP", "ETH", "USDT", "perpetual"),
    ]
    (own,) = Setup(exchange_info=spot, markets={"C7USDT": {"lot": "0.5"}}).listings([])
    assert (own.tick, own.lot) == (Decimal("0.1"), Decimal("0.5"))
    with pytest.raises(ValueError, match="no spot market EHTUSDT; did you mean ETHUSDT"):
        listed(exchange_info=spot, markets=["EHT-USDT"])


def test_a_file_is_read_however_it_was_saved(tmp_path):
    market = row("ETH", "USDT")
    text = json.dumps({"symbols": [market]}, indent=2)
    for content in (
        text.encode("utf-16"),
        text.replace("\n", "\r\n").encode("utf-8-sig"),
        f"HTTP/2 200\r\ncontent-type: application/json\r\n\r\n{text}".encode(),
        f"<html><body><pre>{html.escape(text)}</pre></body></html>".encode(),
        f'{{"id": 1, "status": 200, "result": {text}}}'.encode(),
        json.dumps({"ETH/USDT": {"symbol": "ETH/USDT", "info": market}}).encode(),
        json.dumps({"symbol": "ETH/USDT", "info": market}).encode(),
        json.dumps([market]).encode(),
    ):
        (path := tmp_path / "info").write_bytes(content)

        rules = ExchangeInfo([path]).markets[False, "ETHUSDT"].rules()

        assert rules.filters["LOT_SIZE"]["maxQty"] == "900"


@pytest.mark.parametrize(
    ("document", "problem"),
    [
        ({"code": 0, "msg": "restricted location"}, "no symbols, only the error 'restricted"),
        (7, "symbols must be a list"),
        ([{"symbol": "ETHUSDT"}], "ETHUSDT needs a baseAsset"),
        ([row("ETH", "USDT", filters=[{"filterType": "NOTIONAL"}])], "NOTIONAL needs minNotional"),
        ([row("ETH", "USDT", filters=[STEPS[0] | {"tickSize": "0,1"}])], "'0,1' is not a number"),
        ({"symbols": [row("ETH", "USDT")], "rateLimits": [{}]}, "rateLimitType None is not one"),
    ],
)
def test_a_bad_file_is_named_with_its_fault(tmp_path, document, problem):
    with pytest.raises(ValueError, match=rf"info\.json.*{problem}"):
        listed(exchange_info=written(tmp_path, document))


@pytest.mark.parametrize(
    ("setup", "problem"),
    [
        ({"without": "weight"}, "did you mean weights"),
        ({"without": "bans", "binance_profile": False}, "without needs the Binance profile"),
        ({"exchange_info": "/no/such.json"}, "cannot be read"),
        ({"markets": {"ETH-USDT": {"min_notional": -1}}}, "min_notional: -1 is not a number"),
        ({"markets": {"ETH-USDT": {"min_notionl": 1}}}, "did you mean min_notional"),
        ({"markets": {"ABC": {"min_notional": 1}}}, "needs a pair or a perpetual"),
        ({"markets": {"ETH-USDT": {"filters": [{"filterType": "LOT"}]}}}, "'LOT' is not one of"),
    ],
)
def test_a_bad_setting_is_refused(setup, problem):
    with pytest.raises(ValueError, match=problem):
        listed(**setup)


def test_a_real_venue_refuses_the_profile(tmp_path):
    done = CliRunner().invoke(up_command, [f"--data={tmp_path}", "--binance-profile"])
    gateway = Mock(takes_no_retries=False)  # it has the record
    gateway.ctx.directory.instruments.return_value = [SimpleNamespace(mic="XLCK")]

    assert (done.exit_code, "only for paper and test venues" in done.output) == (2, True)
    assert (BinanceProfile.of(gateway), gateway.takes_no_retries) == (None, False)
    assert "only for paper and test venues" in gateway.ctx.log.error.call_args.args[0]


def test_limits_end_with_the_venues_clock_or_after_the_wait(monkeypatch):
    clock = SimpleNamespace(venue_s=6015, real_s=0)
    fake = SimpleNamespace(time_ns=lambda: clock.venue_s * 10**9, monotonic=lambda: clock.real_s)
    monkeypatch.setattr(limits, "time", fake)
    address = limits.AddressUsage(
        [RateLimitRule("REQUEST_WEIGHT", "MINUTE", 1, 1)], refuses=True, bans=True
    )

    def ask(count=1):
        for _ in range(count):
            try:
                last = address.charge(1)
            except BinanceError as refusal:
                last = refusal.status, int(refusal.headers["Retry-After"])
        return last

    assert [ask(), ask()] == [None, (429, 45)]
    clock.real_s += 45  # the venue's clock stands still
    assert [ask(), ask()] == [None, (429, 45)]
    clock.venue_s = 6060
    assert [ask(), ask(12)] == [None, (418, 120)]
    clock.venue_s += 119
    assert ask() == (418, 1)
    clock.venue_s = 30  # it jumps back
    assert [ask(), ask(12)] == [None, (418, 240)]
