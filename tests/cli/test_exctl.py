"""`exctl` on a running exchange: what it prints, and its exit status."""

from __future__ import annotations

import json
import re
import subprocess
import sys
import sysconfig
import uuid
from pathlib import Path
from typing import Any

import click
import pytest

from cli.exctl import SECTIONS, TABLE, main
from exchange import __version__
from exchange.engine.build import BUILT_ENGINES
from exchange.engine.port import NATIVE
from exchange.node_api.session.codec_choice import BUILT_CODECS
from tests.cli.conftest import Exctl, Up, run
from tests.tidy_source import ROOT

NODE_KEYS = {"name", "role", "endpoint", "pid", "healthy", "durable_seq", "applied_seq", "engine"}


def fresh() -> str:
    return uuid.uuid4().hex[:20]


def test_status_lists_the_nodes(exctl: Exctl, up: Up) -> None:
    told = exctl.json("status")

    assert [node["endpoint"] for node in told["nodes"]] == [up.endpoint]
    assert told["nodes"][0].keys() >= NODE_KEYS
    assert told["nodes"][0]["pid"] == up.pid
    assert "primary" in exctl("status").stdout


def test_an_endpoint_that_does_not_answer_is_unhealthy(exctl: Exctl, up: Up) -> None:
    exctl.endpoint = f"{up.endpoint},127.0.0.1:1"
    told = exctl.json("status", "--timeout", "0.3", code=5)

    assert told["unreachable"] == ["127.0.0.1:1"]


def test_nobody_there_is_exit_status_3() -> None:
    result = run("--endpoints", "127.0.0.1:1", "--timeout", "0.2", "book", "ABC")

    assert (result.exit_code, result.stdout) == (3, "")
    assert "NOT_REACHED" in result.stderr


@pytest.mark.parametrize("unbuffered", ["", "1"])
def test_an_answer_that_cannot_be_written_has_a_status_of_its_own(
    exctl: Exctl, monkeypatch: pytest.MonkeyPatch, unbuffered: str
) -> None:
    """The order lives: 1 would say that it was refused."""
    monkeypatch.setenv("PYTHONUNBUFFERED", unbuffered)
    name = fresh()
    command = [sys.executable, "-m", "cli.exctl", "--endpoints", exctl.endpoint]
    command += [
        "order",
        "submit",
        "--member",
        "alice",
        "--cl-ord-id",
        name,
        "BTC-USD",
        "buy",
        "1",
        "9",
    ]
    with Path("/dev/full").open("w") as full:
        done = subprocess.run(
            command, cwd=ROOT, stdout=full, stderr=subprocess.PIPE, text=True, check=False
        )

    assert done.returncode == 74
    assert "the output cannot be written: No space left on device" in done.stderr
    assert len(done.stderr.splitlines()) == 1
    assert exctl.json("order", "show", "--member", "alice", name)["ord_status"] == "ORD_STATUS_NEW"


def test_who_wants_no_answer_hears_whether_it_was_done(exctl: Exctl) -> None:
    command = f"{sys.executable} -m cli.exctl --endpoints {exctl.endpoint} order submit"
    order = f"--member alice --cl-ord-id {fresh()} BTC-USD buy 1 9"
    shell = ["/bin/sh", "-c", f"{command} {order} >&-"]
    done = subprocess.run(shell, cwd=ROOT, stderr=subprocess.PIPE, check=False)
    assert (done.returncode, done.stderr) == (0, b"")


@pytest.mark.parametrize("who", [("--member", "älice"), ("--operator", "ann é")])
def test_a_name_that_is_none_is_a_usage_error(exctl: Exctl, who: tuple[str, str]) -> None:
    assert "is not a name" in exctl("order", "list", *who, code=2).stderr


def test_version_names_engine_and_codec(exctl: Exctl) -> None:
    told = exctl.json("version")

    chosen = (BUILT_ENGINES[-1], BUILT_CODECS[-1], __version__)
    assert (told["engine"], told["codec"], told["version"]) == chosen
    assert told["abi"] == sysconfig.get_config_var("SOABI")
    assert (told["native_engine"] == "built") == (NATIVE in BUILT_ENGINES)
    assert (told["native_codec"] == "built") == (NATIVE in BUILT_CODECS)


def test_an_order_lives_and_is_shown(exctl: Exctl) -> None:
    """The fixed forms that scripts rely on."""
    first, second = fresh(), fresh()
    submit = ("order", "submit", "--member", "alice", "--cl-ord-id", first)
    entered = exctl.json(*submit, "ABC", "buy", "10", "90.25")
    again = exctl.json(*submit, "ABC", "buy", "10", "90.25")
    shown = exctl.json("order", "show", "--member", "alice", first)
    traded = exctl.json(
        "order", "submit", "--member", "bob", "--cl-ord-id", second, "ABC", "sell", "4", "market"
    )
    book = exctl.json("book", "ABC")
    after = exctl.json("order", "show", "--order-id", shown["order_id"], "--member", "alice")
    trades = exctl.json("trades", "ABC")["trades"]
    replaced = exctl.json(
        "order", "replace", "--member", "alice", first, "--qty", "8", "--cl-ord-id", fresh()
    )
    canceled = exctl.json("order", "cancel", "--member", "alice", "--order-id", shown["order_id"])

    assert [row["exec_type"] for row in entered["reports"]] == ["EXEC_TYPE_NEW"]
    assert (entered["poss_dup"], again["poss_dup"]) == (False, True)
    assert (shown["ord_status"], shown["price"]) == ("ORD_STATUS_NEW", "90250000000")
    assert [row["exec_type"] for row in traded["reports"]] == ["EXEC_TYPE_NEW", "EXEC_TYPE_TRADE"]
    assert book["bids"] == [{"price": "90250000000", "qty": "6", "order_count": 1}]
    assert after["cum_qty"] == "4"
    assert (trades[0]["price"], trades[0]["qty"]) == ("90250000000", "4")
    assert replaced["reports"][0]["leaves_qty"] == "4"
    assert canceled["reports"][0]["ord_status"] == "ORD_STATUS_CANCELED"


def test_output_may_stand_after_the_verb(exctl: Exctl) -> None:
    assert json.loads(exctl("book", "ABC", "-o", "json").stdout) == exctl.json("book", "ABC")
    assert exctl("-o", "json", "book", "ABC", "-o", "table").stdout.startswith("ABC  ")


def test_jsonl_is_a_line_for_each(exctl: Exctl) -> None:
    lines = exctl("-o", "jsonl", "instrument", "list").stdout.splitlines()

    assert {json.loads(line)["symbol"] for line in lines} >= {"ABC", "XYZ", "BTC-USD"}


def test_a_decimal_quantity_is_shown_as_it_was_given(exctl: Exctl) -> None:
    name = fresh()
    exctl("order", "submit", "--member", "mm1", "--cl-ord-id", name, "BTC-USD", "buy", "0.5", "100")
    shown = exctl("order", "show", "--member", "mm1", name).stdout

    assert "qty        0.5\n" in shown
    again = fresh()
    told = [
        exctl("order", "mass-cancel", "--member", "mm1", "--cl-ord-id", again).stdout for _ in "ab"
    ]
    assert "canceled  1\n" in told[0]
    assert "canceled  already done" in told[1]  # and not 0


@pytest.mark.parametrize(
    ("arguments", "code", "words"),
    [
        (("--member", "alice", "NOPE", "buy", "1", "1"), 1, "no such instrument"),
        (("--member", "alice", "ABC", "buy", "1", "1.005"), 1, "tick"),
        (("--member", "nobody", "ABC", "buy", "1", "1"), 4, "UNKNOWN_PRINCIPAL"),
        (("ABC", "buy", "1", "1"), 4, "`exctl ... --member NAME`"),
        (("--member", "alice", "ABC", "buy", "1", "one"), 2, "not a decimal number"),
        (("--member", "alice", "ABC", "buy", "0.5", "1"), 2, "decimals"),
        (("--member", "alice", "ABC", "bye", "1", "1"), 2, "'buy', 'sell'"),
        (("--member", "alice", "ABC", "buy", "1", "1", "--tif", "SOON"), 2, "time in force"),
        (("--member", "alice", "ABC", "buy", "-1", "1"), 2, "-1 is negative"),
    ],
)
def test_a_wrong_order_says_why(
    exctl: Exctl, arguments: tuple[str, ...], code: int, words: str
) -> None:
    result = exctl("order", "submit", *arguments, code=code)

    assert words in result.output


def test_show_says_what_an_ex_date_did_to_an_order(exctl: Exctl) -> None:
    from exchange.client import Client

    symbol, stop, peg = fresh().upper()[:16], fresh(), fresh()
    exctl("instrument", "add", symbol, "--tick-size", "0.01", "--reference-price", "100.00")
    exctl("session", "open", symbol)
    submit = ("order", "submit", "--member", "alice", symbol, "--cl-ord-id")
    exctl(*submit, stop, "sell", "5", "--type", "stop", "--stop", "90")
    exctl(*submit, peg, "buy", "5", "--type", "pegged", "--peg", "primary")
    with Client(exctl.endpoint) as client:
        client.apply_ex_date(symbol, "dividend", dividend=250_000_000)

    shown = {name: exctl("order", "show", "--member", "alice", name).stdout for name in (stop, peg)}

    assert "stop       89.75\n" in shown[stop]
    assert "status     canceled\n" in shown[peg]
    assert all("reason     corporate_action\n" in text for text in shown.values())


def test_special_orders_are_entered_changed_and_shown(exctl: Exctl) -> None:
    """R3: every term has a flag, and reaches the exchange."""
    symbol = fresh().upper()[:16]
    what = ("--asset-class", "equity", "--currency", "USD", "--mic", "XLOC", "--tick-size", "0.05")
    exctl("instrument", "add", symbol, *what, "--reference-price", "100.00")
    exctl("session", "open", symbol)
    stop, iceberg, peg = fresh(), fresh(), fresh()

    def submit(name: str, *arguments: str, code: int = 0) -> dict[str, Any]:
        who = ("order", "submit", "--member", "alice", "--cl-ord-id", name, symbol)
        told: dict[str, Any] = exctl.json(*who, *arguments, code=code)
        return told

    entry = fresh()
    listed = (f"buy 5 89 --cl-ord-id {entry}", f"sell 5 --type stop --stop 85 --parent {entry}")
    exctl("order", "submit-list", "--member", "alice", symbol, listed[0], "hold 5", code=2)
    exctl("order", "submit-list", "--member", "alice", symbol, *listed)
    ended = exctl.json("order", "replace", "--member", "alice", entry, "--tif", "ioc")["reports"]
    assert len(ended) == 3  # replaced, then canceled with its exit

    submit(iceberg, "buy", "100", "90.00", "--display", "10")
    entered = submit(
        stop, "sell", "5", "--type", "trailing-stop", "--trail", "100bp", "--oco", iceberg
    )
    submit(peg, "buy", "5", "--type", "pegged", "--peg", "primary", "--offset", "-0.10")
    submit(fresh(), "buy", "5", "90.00", "--hidden", "--display", "5", code=1)
    for name, rows in (
        (iceberg, {"display 10"}),
        (stop, {"trail 100bp", f"oco {iceberg}"}),
        (peg, {"peg primary", "offset -0.1"}),
    ):
        table = exctl("order", "show", "--member", "alice", name).stdout
        assert rows <= {" ".join(line.split()) for line in table.splitlines()}
    exctl.json("order", "replace", "--member", "alice", peg, "--offset", "0")
    shown = {name: exctl.json("order", "show", "--member", "alice", name) for name in (stop, peg)}
    book = exctl.json("book", symbol)

    told = [row["exec_type"] for row in entered["reports"]]
    assert told == ["EXEC_TYPE_NEW", "EXEC_TYPE_RESTATED"]
    assert entered["reports"][1]["terms"]["stop_price"] == "99000000000"
    assert shown[stop]["is_waiting"] is True
    assert shown[stop]["terms"]["trail_unit"] == "TRAIL_UNIT_BASIS_POINTS"
    assert shown[peg]["price"] == "90000000000"
    assert book["bids"] == [{"price": "90000000000", "qty": "15", "order_count": 2}]


def test_reference_data_is_added_and_changed(exctl: Exctl) -> None:
    symbol, member = fresh().upper()[:16], fresh()
    terms = ("--asset-class", "equity", "--currency", "USD", "--mic", "XLOC", "--tick-size", "0.05")
    exctl("instrument", "add", symbol, *terms)
    exctl("instrument", "add", symbol, *terms, code=1)
    updated = exctl.json("instrument", "update", symbol, "--reference-price", "10.50")
    exctl("instrument", "update", symbol, code=2)
    opened = exctl.json("session", "open", symbol)
    exctl("member", "add", member)
    exctl("account", "add", member, "second")
    disabled = exctl.json("member", "disable", member)
    refused = exctl.json("order", "submit", "--member", member, symbol, "buy", "1", "10.50", code=1)
    exctl("member", "enable", member)
    paused = exctl.json("account", "disable", member, "second")
    kept_out = exctl.json(
        *("order", "submit", "--member", member, "--account", "second"),
        *(symbol, "buy", "1", "10.50"),
        code=1,
    )
    assert exctl.json("account", "reduce-only", member, "second")["reduce_only"]
    assert not exctl.json("account", "reduce-only", member, "second", "--off")["reduce_only"]
    back = exctl.json("account", "enable", member, "second")
    accounts = exctl.json("account", "list", member)["accounts"]

    assert (updated["tick_size"], updated["reference_price"]) == ("50000000", "10500000000")
    assert opened["symbols"] == [symbol]
    assert disabled["standing"] == "STANDING_DISABLED"
    assert refused["reports"][0]["reject_reason"] == "REJECT_REASON_MEMBER_DISABLED"
    assert [row["name"] for row in accounts] == [member, "second"]
    assert [row["standing"] for row in (paused, back)] == ["STANDING_DISABLED", "STANDING_ACTIVE"]
    assert kept_out["reports"][0]["reject_reason"] == "REJECT_REASON_ACCOUNT_DISABLED"


def test_what_destroys_shows_its_impact_and_asks(exctl: Exctl) -> None:
    exctl("order", "submit", "--member", "alice", "XYZ", "buy", "1", "20")
    halt = ("halt", "XYZ", "--cancel-orders", "--reason", "drill")

    assert "Missing option '--reason'" in exctl("halt", "XYZ", code=2).stderr
    refused = exctl(*halt, code=6)
    assert "halts XYZ; 1 orders are canceled" in refused.stderr
    assert "pass --yes to confirm" in refused.stderr
    assert exctl.json("instrument", "show", "XYZ")["phase"] == "PHASE_CONTINUOUS"
    assert json.loads(exctl("-o", "json", *halt, "--yes").stdout)["canceled_count"] == 1
    exctl("resume", "XYZ", "--direct", "--reason", "over", "--yes")
    assert exctl.json("instrument", "show", "XYZ")["phase"] == "PHASE_CONTINUOUS"


def test_retiring_is_final_and_asks(exctl: Exctl) -> None:
    symbol = fresh().upper()[:16]
    exctl("instrument", "add", symbol, "--tick-size", "0.05", "--reference-price", "10")
    exctl("session", "open", symbol)
    for member, side, qty in (("alice", "buy", "3"), ("bob", "sell", "1")):
        exctl("order", "submit", "--member", member, symbol, side, qty, "10")
    retire = ("instrument", "update", symbol, "--status", "retired")

    refused = exctl(*retire, code=6)
    assert f"permanently retires {symbol}; 1 orders are canceled, 2 accounts" in refused.stderr
    assert exctl.json("instrument", "show", symbol)["status"] == "INSTRUMENT_STATUS_ACTIVE"
    exctl("instrument", "update", "NOPE", "--status", "retired", "--yes", code=1)
    assert exctl.json(*retire, "--yes")["status"] == "INSTRUMENT_STATUS_RETIRED"


def test_a_trade_is_shown_before_it_is_changed(exctl: Exctl) -> None:
    for member, side in (("mm1", "sell"), ("mm2", "buy")):
        exctl("order", "submit", "--member", member, "BTC-USD", side, "0.5", "60000")
    why = ("--reason", "drill")
    trade_id = str(exctl.json("trades", "BTC-USD")["trades"][0]["trade_id"])
    shown = f"trade {trade_id}, BTC-USD 0.5 at 60000, mm2/mm2 bought from mm1/mm1: will be "

    corrected = exctl("correct", trade_id, "--price", "59000", *why, code=6).stderr
    assert f"{shown}0.5 at 59000 for both sides" in corrected
    assert f"{shown}undone for both sides" in exctl("bust", trade_id, *why, code=6).stderr
    exctl("correct", trade_id, "--price", "much", *why, code=2)

    once = ("bust", trade_id, "--yes", "--request-id", f"bust-{trade_id}", *why)
    assert [exctl.json(*once)["poss_dup"] for _ in range(2)] == [False, True]
    for arguments in ((trade_id,), ("999999",), ("999999", "--request-id", "none")):
        refused = exctl("bust", *arguments, *why, code=1).stderr
        assert "TRADE_BUSTED" in refused or "UNKNOWN_TRADE" in refused
        assert "will be" not in refused


def test_a_kill_switch_is_engaged_listed_and_released(exctl: Exctl) -> None:
    target = ("--member", "mm2", "--reason", "drill", "--yes")
    exctl("order", "submit", "--member", "mm2", "XYZ", "buy", "1", "20")
    engaged = exctl.json("kill", "engage", *target)
    exctl("kill", "engage", *target, code=1)
    listed = exctl.json("kill", "status")["kill_switches"]
    refused = exctl.json("order", "submit", "--member", "mm2", "XYZ", "buy", "1", "20", code=1)
    exctl("kill", "release", *target)

    assert engaged["canceled_count"] == 1
    assert [(row["target"]["member"], row["reason"]) for row in listed] == [("mm2", "drill")]
    assert refused["reports"][0]["reject_reason"] == "REJECT_REASON_KILL_SWITCH_ENGAGED"
    assert exctl.json("kill", "status") == {"kill_switches": []}
    exctl("kill", "engage", "--market", "--symbol", "ABC", "--reason", "x", code=2)


def test_a_request_id_makes_a_command_safe_to_repeat(exctl: Exctl) -> None:
    name = fresh()
    first = exctl.json("cancel-all", "--reason", "x", "--yes", "--request-id", name)
    again = exctl.json("cancel-all", "--reason", "x", "--yes", "--request-id", name)

    assert (first["poss_dup"], again["poss_dup"]) == (False, True)


def test_streams_can_be_followed_from_the_past(exctl: Exctl) -> None:
    start = str(int(exctl.json("status")["last_seq"]) + 1)
    exctl("order", "submit", "--member", "alice", "ABC", "buy", "1", "91")
    exctl("order", "submit", "--member", "bob", "ABC", "sell", "1", "market")
    watch = ("watch", "executions", "--member", "alice", "--from-seq", start)
    executions = exctl(*watch, "--limit", "2", "-o", "jsonl").stdout.splitlines()
    trade = exctl("watch", "trades", "ABC", "--from-seq", start, "--limit", "1").stdout
    book = exctl("watch", "book", "ABC", "--limit", "1", "-o", "json").stdout

    kinds = [json.loads(line)["exec_type"] for line in executions]
    assert kinds == ["EXEC_TYPE_NEW", "EXEC_TYPE_TRADE"]
    assert " ABC " in trade
    assert json.loads(book)["phase"] == "PHASE_CONTINUOUS"


def test_the_data_directory_is_read_beside_the_running_node(exctl: Exctl, up: Up) -> None:
    data = ("--data", str(up.data))
    for _ in range(20):  # a timer of an earlier test may log an entry between the two
        created, digest = exctl.json("snapshot", "create"), exctl.json("digest")
        if created["log_index"] == digest["log_index"]:
            break
    listed = exctl.json("snapshot", "list", *data)["snapshots"]
    verified = exctl.json("snapshot", "verify", *data)["snapshots"]
    report = exctl.json("journal", "verify", *data)
    dumped = exctl("journal", "dump", *data, "-o", "jsonl").stdout.splitlines()
    rows = [json.loads(line) for line in dumped]

    assert created["state_digest"] == digest["state_digest"]
    assert str(listed[-1]["log_index"]) == created["log_index"]
    assert [row["ok"] for row in verified] == [True] * len(listed)
    assert (report["ok"], report["faults"]) == (True, [])
    assert len({row["log_index"] for row in rows}) == report["facts"]["log_entries"]
    assert rows[0]["kind"] == "EPOCH_STARTED"
    assert len(exctl("journal", "dump", *data, "--from", "2", "--to", "3").stdout.splitlines()) == 2


def test_help_lists_every_command_once_under_a_task() -> None:
    output = run("--help").output
    listing = output[output.index("Check health:") :]

    assert re.findall(r"^(\S.*):$", listing, re.MULTILINE) == list(SECTIONS)
    assert re.findall(r"^  (\S+)", listing, re.MULTILINE) == [
        name for section in SECTIONS.values() for name in sorted(section)
    ]


def paths() -> list[tuple[str, ...]]:
    ctx = click.Context(main)
    found: list[tuple[str, ...]] = []
    for name in TABLE:
        found += paths_from((name,), main.get_command(ctx, name))
    return found


def paths_from(path: tuple[str, ...], command: click.Command | None) -> list[tuple[str, ...]]:
    if not isinstance(command, click.Group):
        return [path]
    inner = command.commands.items()
    return [verb for name, found in inner for verb in paths_from((*path, name), found)]


@pytest.mark.parametrize("path", paths(), ids=" ".join)
def test_every_command_has_help_with_an_example(path: tuple[str, ...]) -> None:
    told = run(*path, "--help")

    assert told.exit_code == 0
    assert "\\b" not in told.output  # the mark of a paragraph, written as two characters
    example = told.output.partition("\n  Example")[2]
    assert re.search(rf"exctl (-o \w+ )?{' '.join(path)}", example)


@pytest.mark.parametrize("shell", ["bash", "zsh", "fish"])
def test_completion_is_a_script(shell: str) -> None:
    assert "_EXCTL_COMPLETE" in run("completion", shell).stdout


def test_status_starts_without_importing_the_event_codec() -> None:
    program = "import sys, cli.commands.operations.status, exchange.client; print(*sys.modules)"
    modules = subprocess.check_output([sys.executable, "-c", program], text=True).split()

    assert "exchange.client.calls.service" in modules
    assert "exchange.model.batches.event_scan" not in modules
