"""Doctor's advice while the database or a host is down, on modelled reports."""

from __future__ import annotations

import socket

import psycopg
import pytest

from cli.doctor import process_checks
from cli.doctor.placement_checks import placement
from exchange.alarms.raised import raised_by_service
from exchange.services.funding.payout_stops import start_release_command
from exchange.services.runtime.state.store_errors import short_cause
from tests.cli.doctor.test_host_loss import reports, three_hosts


def health(venue):
    return [finding for finding in process_checks.services(venue) if finding.check == "health"]


@pytest.mark.parametrize(
    "text", ["cannot open postgresql://u@/x: refused", "the x database is unavailable: refused"]
)
def test_a_database_that_is_down_is_one_finding(text):
    venue = reports(three_hosts())
    for row in venue.services:
        if row.data_places and (row.name, row.host) != ("identity", "b"):
            row.state, row.alarms[:] = "failed", [text]

    (finding,) = health(venue)

    assert finding.serious
    assert finding.problem.startswith("the database db is down or unusable (refused)")
    assert "systemctl status lockstep-postgresql" in finding.fix
    assert not list(placement(venue))


def test_a_copy_that_failed_for_another_reason_is_no_survivor():
    venue = reports(three_hosts())
    (row,) = (row for row in venue.services if (row.name, row.host) == ("fix", "c"))
    row.state, row.alarms[:] = "failed", ["the port is in use"]

    assert [x.problem for x in health(venue)] == ["service fix is failed; the port is in use"]
    assert "would stop fix" in next(placement(venue)).problem


def test_the_cause_of_a_failed_connection_is_short():
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        port = closed.getsockname()[1]
        with pytest.raises(psycopg.OperationalError) as refused:
            psycopg.connect(host="127.0.0.1,localhost", hostaddr="127.0.0.1,127.0.0.1", port=port)

    assert short_cause(refused.value) == "Connection refused"
    mixed = Exception(f"{refused.value}\n- host: 'c', port: '1', hostaddr: '::1': timeout")
    assert short_cause(mixed).endswith("localhost: Connection refused; c: timeout")


def test_a_lost_host_is_named_and_is_to_be_brought_back():
    model = three_hosts()
    model.nodes[2].up = model.nodes[2].in_sync = False
    venue = reports(model)
    for row in venue.services:
        if row.host == "c":
            row.state = "lost"

    (lost,) = health(venue)
    assert ("on host c are lost" in lost.problem, lost.serious) == (True, False)
    assert "exchange install" in lost.fix
    (fix,) = {finding.fix for finding in placement(venue)}
    assert fix.startswith("first bring back what is down on c,")
    assert ";" not in fix

    venue.services[0].state = "lost"
    assert [x.problem.endswith("runs of web") and x.serious for x in health(venue)] == [True, True]


def test_the_fix_of_a_start_hold_names_the_asset():
    venue = reports(three_hosts())
    row, text = venue.services[0], f"then run {start_release_command({'USDT'})}"
    row.alarms.append(text)
    row.raised_alarms.extend(raised_by_service("funding", {"start": text}))

    (finding,) = health(venue)

    assert finding.fix.endswith("run `exctl funding release USDT:start`.")
