"""The commands and venue file sections of rules version 10, on a real node."""

from __future__ import annotations

import tomllib

VENUE = """
[[instruments]]
symbol = "FZ6"
asset_class = "future"
tick_size = 0.25
allocation = "pro_rata"
[[instruments]]
symbol = "FH7"
asset_class = "future"
tick_size = 0.25
[[members]]
name = "lead"
[[accounts]]
member = "lead"
account_type = "margin"
house_add_on = true
[[fees]]
symbol = "FZ6"
maker_per_unit = -0.10
taker_per_unit = 0.35
round_to_minor_unit = true
[[margins]]
symbol = "FH7"
initial_amount = 1100
maintenance_amount = 1000
spread_group = "FZ6"
[[margins]]
symbol = "FZ6"
initial_amount = 1100.5
maintenance_amount = 1000
spread_initial_amount = 55
spread_maintenance_amount = 50
[[matching]]
symbol = "FZ6"
top_order = true
top_min_qty = 5
lead_member = "lead"
lead_bp = 4000
protection_bp = 500
[[runaway_limits]]
member = "lead"
account = "lead"
currency = "usd"
window = "1m"
max_loss = 5000
"""


def test_a_venue_file_is_applied_once_and_exported(exctl):
    exctl("apply", "-f", "-", stdin=VENUE)
    text = exctl("export").stdout
    venue = tomllib.loads(text)

    assert "no changes" in exctl("apply", "-f", "-", stdin=VENUE).stderr
    assert "no changes" in exctl("apply", "-f", "-", stdin=text).stderr
    assert tomllib.loads(VENUE)["margins"][0] in venue["margins"]
    assert tomllib.loads(VENUE)["matching"][0] in venue["matching"]
    limits = tomllib.loads(VENUE)["runaway_limits"][0] | {"currency": "USD"}
    assert limits in venue["runaway_limits"]
    assert "-0.1" in [row["maker_per_unit"] for row in venue["fees"]]


def test_a_file_names_every_bad_entry(exctl):
    text = """
    margins = [{symbol = "ABC", initial_bp = 100, maintenance_bp = 200}, {symbol = "ABD"}]
    matching = [{symbol = "ABC", top_order = true}]
    runaway_limits = [{member = "alice", max_executions = 5}]
    """
    errors = exctl("apply", "-f", "-", stdin=text, code=2).stderr

    for words in ("maintenance_bp: 200 must be", "'ABD' does not", "pro_rata", "window: must be"):
        assert words in errors


def test_margin_terms_are_set_shown_and_loaded(exctl, tmp_path):
    exctl("margin", "set-terms", "XYZ", "--initial-bp", "7000", "--maintenance-bp", "5000")
    table = exctl("margin", "terms", "XYZ", "-o", "csv").stdout
    (path := tmp_path / "margins.csv").write_text(table.replace("7000", "6000"))

    assert "initial_bp 7000 -> 6000" in exctl("margin", "load", str(path)).stdout
    refused = exctl("margin", "set-terms", "XYZ", "--maintenance-bp", "6001", code=1)
    assert "got 6001" in refused.stderr
    exctl("margin", "set-terms", "XYZ", "--clear")
    assert exctl.json("margin", "terms", "XYZ")["terms"][0]["initial_bp"] == 0


def test_a_table_of_several_commands_is_refused_whole(exctl, tmp_path, monkeypatch):
    monkeypatch.setattr("exchange.venue.apply.ROWS_MAX", 1)
    for symbol in ("GZ6", "GH7"):
        exctl("instrument", "add", symbol, "--asset-class", "future", "--tick", "1")
    path = tmp_path / "margins.csv"
    path.write_text(
        "symbol,initial_bp,maintenance_bp,spread_group\nXYZ,900,800,\nGH7,900,800,GZ6\n"
    )

    assert "spread_group" in exctl("margin", "load", str(path), code=1).stderr
    assert exctl.json("margin", "terms", "XYZ")["terms"][0]["initial_bp"] == 0


def test_marks_triggers_and_bands(exctl):
    order = ("order", "submit", "--member", "alice", "XYZ", "buy", "1", "--stop", "1")
    order += ("--type", "market-if-touched", "--trigger", "index")
    assert "no current index price" in exctl(*order, code=1).stderr
    exctl("marks", "set", "XYZ", "--mark", "25.5", "--index", "25")
    exctl(*order)
    assert "25.5" in exctl("marks", "show", "XYZ").stdout
    exctl("marks", "set", "XYZ", "--clear")
    exctl("matching", "set", "XYZ", "--limit-band-bp", "1000", "--limit-state", "20s")
    assert "limit_state=20s" in exctl("matching", "show").stdout
    assert "limits 22.5" in exctl("auction", "watch", "XYZ", "--limit", "1").stdout


def test_an_ipo_with_rounded_fees_and_a_runaway_trip(exctl):
    exctl("instrument", "add", "NEW", "--tick", "0.01", "--reference-price", "20")
    exctl("fees", "set", "--symbol", "NEW", "--auction-per-unit", "0.0035", "--round", "minor-unit")
    exctl("runaway", "set", "mm1", "--window", "1h", "--max-executions", "1")
    exctl("ipo", "start", "NEW")
    for member, side in (("alice", "buy"), ("mm1", "sell")):
        exctl("order", "submit", "--member", member, "NEW", side, "10", "20.5")

    assert "20.5" in exctl("ipo", "show", "NEW", "--member", "bob").stdout
    assert "continuous" in exctl("ipo", "release", "NEW").stdout
    assert "minor-unit" in exctl("fees", "show").stdout
    assert "1 of 1" in exctl("runaway", "show", "--member", "mm1").stdout
    assert "runaway_trip" in exctl("runaway", "notices").stdout
    exctl("runaway", "set", "mm1", "--clear")
    assert exctl.json("runaway", "show", "--member", "mm1") == {"statuses": []}


def test_an_amount_owed_is_settled_by_a_transfer(exctl):
    exctl("cash", "adjust", "bob", "bob", "CHF", "100", "--reason", "in")
    exctl("cash", "owe", "bob", "bob", "CHF", "-25", "--name", "div", "--reason", "short")

    assert "-25" in exctl("cash", "owed", "--member", "bob").stdout
    assert "CHF: receivable 0, payable 25" in exctl("account", "show", "bob").stdout
    out = exctl("cash", "adjust", "bob", "bob", "CHF", "-76", "--reason", "out", code=1)
    assert "can withdraw 75 of 100, and owes 25" in out.stderr
    exctl("cash", "transfer", "bob", "alice", "CHF", "25", "--settles", "div", "--reason", "paid")
    assert exctl.json("cash", "owed") == {"amounts": []}
    refused = exctl("cash", "exercise", "bob", "bob", "ABC", "1", "--reason", "r", code=1)
    assert "not an option" in refused.stderr
