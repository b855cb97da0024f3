"""The load client speaks every protocol, and the floor answers it."""

from __future__ import annotations

import json
import shutil
import socket
import sys

import pytest

from tests.bench import ouch_bench
from tests.bench.whole.__main__ import main
from tests.bench.whole.programs import HAS_QUICKFIX, Load, result_of, started
from tests.bench.whole.rows import PROTOCOLS, THIS
from tests.bench.whole.venue import FUNDED, running

pytestmark = pytest.mark.skipif(
    sys.platform != "linux" or not shutil.which("g++"), reason="needs Linux and g++"
)


@pytest.mark.slow
@pytest.mark.timeout(300)
def test_every_protocol_and_the_floor_accept_all_orders(tmp_path, capsys):
    rows = ["protocols", "ouch-tail", "--alone", "--setup=single", "--seconds=0.2", "--rate=100"]
    main([*rows, f"--directory={tmp_path}"])

    figures = json.loads((tmp_path / "whole.json").read_text())
    assert all(figures[f"{name} orders/s, 32 in flight"][THIS][0] > 0 for name in PROTOCOLS)
    printed = capsys.readouterr().out
    assert printed.count(" refused") == printed.count(", 0 of ") == 2 * len(PROTOCOLS) + 2
    assert " x floor" in printed


@pytest.mark.slow
@pytest.mark.timeout(300)
def test_the_rows_about_the_tail_run(tmp_path, capsys):
    rows = ["speed", "stalls", "burst", "--alone", "--setup=bare-single", "--seconds=0.2"]
    main([*rows, "--rate=20000", f"--directory={tmp_path}"])

    printed = capsys.readouterr().out
    assert printed.count(" refused") == printed.count(", 0 of ") == 6
    assert all(text in printed for text in (" x floor", "longest stall", " x before"))


@pytest.mark.slow
@pytest.mark.timeout(300)
def test_the_curve_of_the_recommended_venue_is_drawn(tmp_path, capsys):
    rows = ["curve", "--recommended", "--alone", "--setup=single", "--seconds=0.2", "--rate=250"]
    main([*rows, f"--plot={tmp_path}/curve.svg", f"--directory={tmp_path}"])

    assert capsys.readouterr().out.count(", 0 of ") == len(PROTOCOLS)
    assert (tmp_path / "curve.svg").read_text().count("<circle") == 2 * len(PROTOCOLS)


@pytest.mark.slow
@pytest.mark.timeout(300)
@pytest.mark.skipif(not HAS_QUICKFIX, reason="needs libquickfix-dev")
def test_the_outside_contenders_accept_all_orders(tmp_path, capsys):
    rows = ["fix-quickfix", "grpc-rate", "light-load", "--alone", "--setup=bare-single"]
    main([*rows, "--seconds=0.2", f"--directory={tmp_path}"])

    printed = capsys.readouterr().out
    assert printed.count(" refused") == printed.count(", 0 of ") == 5
    assert all(text in printed for text in (" x QuickFIX", " x grpcio", "cores at 400"))


@pytest.mark.slow
@pytest.mark.timeout(300)
def test_replicated_ouch_has_every_row_for_both_mixes(tmp_path):
    ouch_bench.main(["--runs=1", "--seconds=0.3", f"--directory={tmp_path}"])

    figures = json.loads((tmp_path / "ouch.json").read_text())
    assert sum(name.endswith(".over_floor") for name in figures) == 6
    new, maker = (figures[f"ouch.{mix}.rate.requests_per_s"] for mix in ("new", "maker"))
    ratios = [figures[f"ouch.{x}"]["median"] for x in ("new.rate.over_floor", "maker_over_new")]
    expected = [new["median"] / new["peers"]["floor"], maker["median"] / new["median"]]
    assert ratios == pytest.approx(expected)


@pytest.mark.slow
@pytest.mark.timeout(300)
def test_settings_apply_and_an_unfunded_order_fails_the_load(tmp_path, capfd):
    setup = ouch_bench.SETUP._replace(settings=("ouch.strict=false",))
    with running(None, setup, tmp_path) as venue:
        assert venue.client.status().nodes[0].overrides == {"ouch.strict": "false"}
        venue.client.adjust_cash(FUNDED[0], FUNDED[0], "USD", "-1000000000000", reason="test")
        with pytest.raises(ConnectionError):
            venue.run_unwatched(Load("ouch", 1))

    assert "rejected with reason n" in capfd.readouterr().err


@pytest.mark.slow
@pytest.mark.parametrize(
    ("reply", "error"), [(b"\0\x43" + b"SA".ljust(67), "expected A"), (b"", "1 unanswered")]
)
def test_a_wrong_or_missing_answer_fails_the_load(capfd, reply, error):
    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        started(Load("ouch", 0.1), server.getsockname()[1], ["any:"]) as client,
        server.accept()[0] as peer,
    ):
        for answer in (b"\0\x1f" + b"A".ljust(31), reply):
            peer.recv(1024)
            peer.sendall(answer)
        with pytest.raises(ConnectionError):
            result_of(client)

    assert error in capfd.readouterr().err
