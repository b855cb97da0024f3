"""The comparison of a source with the log finds each kind of difference."""

from __future__ import annotations

from decimal import Decimal

import pytest

from chaos.__main__ import main
from chaos.day.comparison import BUST, CORRECTION, TRADE, TradeSide, TradeSource, differences
from chaos.day.faults import SERVICE_FAULTS, draw


def sides(kind, trade_id, qty, price):
    terms = kind, "A1", trade_id, Decimal(qty), Decimal(price)
    return [TradeSide(*terms, "buy", "alice"), TradeSide(*terms, "sell", "bob")]


LOG = [
    *sides(TRADE, 1, 10, "100.01"),
    *sides(TRADE, 2, 5, "100.02"),
    *sides(TRADE, 3, 7, "100.03"),
    *sides(BUST, 2, 5, "100.02"),
    *sides(CORRECTION, 3, 1, "102"),
]
ALICE = LOG[::2]


def found(rows, members=("alice",)):
    return differences(LOG, TradeSource("fills", rows, members))


def test_a_source_may_report_amendments_or_only_what_stands():
    public = [
        TradeSide(TRADE, "A1", 1, Decimal(10), Decimal("100.0100")),
        TradeSide(TRADE, "A1", 3, 1, 102),
    ]

    assert found(LOG, ("alice", "bob")) == found(ALICE) == found(public, ()) == []


@pytest.mark.parametrize("at", range(len(ALICE)))
def test_any_lost_or_repeated_report_is_found(at):
    assert len(found(ALICE[:at] + ALICE[at + 1 :])) == 1
    assert len(found(ALICE[: at + 1] + ALICE[at:])) == 1


def test_a_difference_names_the_trade_and_both_versions():
    (line,) = found([ALICE[0]._replace(qty=Decimal(9)), *ALICE[1:]])

    assert line == (
        "fills: A1 trade 1 is altered: it has alice buy 9 at 100.01, "
        "the log has alice buy 10 at 100.01"
    )


def test_another_members_fill_is_found():
    assert len(found([*ALICE, LOG[1]])) == 1


def test_many_differences_are_counted():
    log = [row for number in range(1, 9) for row in sides(TRADE, number, 1, 1)]

    assert differences(log, TradeSource("ITCH", []))[5:] == ["ITCH: 3 more trades differ"]


@pytest.mark.parametrize("seed", range(5))
def test_the_shortest_day_has_every_kind_of_fault_and_reaches_every_shard(seed):
    rounds = draw(seed, 3, 2)

    assert {one.node_fault.name for one in rounds} >= {"kill_primary", "isolate_primary"}
    assert {one.service_fault for one in rounds} == SERVICE_FAULTS.keys() - {"kill_clearing"}
    assert {one.shard for one in rounds} == {0, 1}


@pytest.mark.parametrize("option", ["--shards=0", "--shards=9", "--rounds=2"])
def test_an_impossible_day_is_refused(option, capsys):
    with pytest.raises(SystemExit):
        main(["day", option])

    assert f"{option[-1]} must be at" in capsys.readouterr().err
