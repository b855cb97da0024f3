"""The outage check passes on the real services, repeats exactly, and finds planted faults."""

from __future__ import annotations

import subprocess
import sys

import pytest

from chaos.outages.__main__ import main
from chaos.outages.check import check
from chaos.outages.generator import generate
from chaos.outages.mutants import OUTAGE_MUTANTS
from chaos.outages.schedule import parse
from chaos.outages.venue import Options
from exchange.engine.reference.accounts import uncleared

SHORT_WEEK = """
Mon 08:00 share ABC 100
Mon 08:00 future FUT 200 Wed
Mon 08:00 account dealer unlimited
Mon 08:00 account alice margin
Mon 08:00 deposit alice 50000
Mon 08:00 open
Mon 08:00 offer dealer FUT 200 1
Mon 08:00 buy alice FUT 200 1
Mon 08:00 offer dealer ABC 100 20
Mon 08:00 buy alice ABC 100 10
Mon 08:00 rule interest.USD.credit_bp 200
Mon 08:00 final FUT 205
Mon 08:00 announce ABC cash_dividend Tue amount=1 pay_date=Fri
Mon 09:00 stop clearing 0
Mon 09:00 buy alice ABC 100 10
Tue 09:00 start clearing
Wed 20:00 kill clearing 1
Fri 09:00 kill clearing 1
"""
UNSENT_EXERCISE = """
Mon 08:00 share ABC 100
Mon 08:00 share XYZ 25
Mon 08:00 option PUT ABC put 104 Wed
Mon 08:00 account dealer unlimited
Mon 08:00 account maker unlimited
Mon 08:00 account alice margin
Mon 08:00 deposit alice 20000
Mon 08:00 rule interest.USD.credit_bp 900
Mon 08:00 open
Mon 08:00 offer dealer PUT 3 2
Mon 08:00 buy alice PUT 3 2
{event}
Tue 10:00 stop clearing 1
Tue 10:02 exercise alice PUT 1
Wed 09:30 bid maker XYZ 24.26 100000
Wed 09:30 offer maker XYZ 24.28 100000
"""


@pytest.mark.parametrize(
    "event", ["", "Mon 08:30 announce ABC spin_off Wed ratio=1:4 new_symbol=XYZ"]
)
def test_no_event_waits_for_an_exercise_that_clearing_had_yet_to_send(event):
    verdict = check(parse(UNSENT_EXERCISE.format(event=event)), Options())

    assert verdict.findings == []
    assert verdict.disturbed.accepted("exercise") == []


UNSEEN_SALE = """
Mon 08:00 share DEF 40 {shard}
Mon 08:00 account maker unlimited
Mon 08:00 account ann cash
Mon 08:10 rule hold_unsettled true
Mon 08:10 deposit ann 3000
Mon 08:10 deliver_in ann DEF 100
Mon 09:00 stop clearing 0
Mon 09:30 open
Mon 09:30 bid maker DEF 40 100
Mon 10:00 sell ann DEF 40 100
Mon 11:00 send ann s1 {amount}
"""


@pytest.mark.slow
def test_settled_cash_can_leave_the_other_shard_of_an_unseen_sale():
    verdict = check(parse(UNSEEN_SALE.format(shard="s2", amount=3000)), Options())

    assert (verdict.findings, len(verdict.disturbed.accepted("send"))) == ([], 1)


@pytest.mark.slow
def test_the_calm_venue_keeps_the_hold_on_the_shard_of_the_sale(monkeypatch):
    monkeypatch.setattr(uncleared, "_unseen_trades", lambda _: [])

    verdict = check(parse(UNSEEN_SALE.format(shard="s1", amount=7000)), Options(engine="reference"))

    assert "accepted-send" in verdict.kinds


REFUND_AFTER_EXPIRY = """
Mon 08:00 account dealer unlimited
Mon 08:00 share ABC 100
Mon 08:00 option CALL ABC call 90 Wed
Mon 08:00 account ann cash
Mon 08:10 deposit ann 22000
Mon 08:10 bank
Mon 08:20 open
Mon 08:20 offer dealer CALL 3 2
Mon 08:20 buy ann CALL 3 2
Wed 21:13 kill funding 3
Wed 21:15 wire_out ann 21400
Thu 12:24 rewind funding 1
Thu 14:24 start funding
"""


@pytest.mark.slow
def test_an_expiry_counts_a_withdrawal_that_is_refunded_later():
    verdict = check(parse(REFUND_AFTER_EXPIRY), Options())

    assert verdict.findings == []
    assert verdict.disturbed.balances["ann", "USD"] == 21_400 + 2 * 100 * (100 - 90)


@pytest.mark.promise(
    "back-office/outages.md",
    "An outage may refuse a request, but changes no result, except as the limits page says",
)
@pytest.mark.parametrize(("seed", "features"), [(3, "dividends"), (2, "bank")])
def test_an_outage_changes_no_result(seed, features):
    verdict = check(generate(seed, features.split(",")), Options())

    assert verdict.findings == []
    answers = verdict.disturbed.answers.values()
    assert any(answer.is_in_outage and not answer.refusal for answer in answers)


def test_the_short_week_passes_without_a_planted_fault(tmp_path, capsys):
    path = tmp_path / "week.txt"
    path.write_text(SHORT_WEEK)

    assert main(["--replay", str(path)]) == 0
    assert "refused" not in capsys.readouterr().out


@pytest.mark.parametrize("name", OUTAGE_MUTANTS)
def test_a_planted_fault_is_found(name):
    with OUTAGE_MUTANTS[name].planted():
        verdict = check(parse(SHORT_WEEK), Options())

    assert "balance" in verdict.kinds


@pytest.mark.slow
def test_a_seed_repeats_exactly():
    command = [sys.executable, "-m", "chaos.outages", "--seed", "4", "--trace"]
    command += ["--features", "bank,shards,defaults,mergers,protection"]

    first, second = (subprocess.check_output(command) for _ in range(2))

    assert first == second


@pytest.mark.slow
@pytest.mark.timeout(300)
def test_real_processes_end_as_the_virtual_venue_does():
    steps = generate(2, ["splits", "bank", "shards"])

    virtual = check(steps, Options())
    real = check(steps, Options(on_processes=True))

    assert real.findings == virtual.findings == []
    assert real.disturbed.outages
    assert real.disturbed.balances == virtual.disturbed.balances
