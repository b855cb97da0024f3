"""Questions about one account or instrument do not read the others."""

from __future__ import annotations

from unittest import mock

from exchange.model.command import CreateAccount, CreateInstrument, CreateMember, OpenSession
from exchange.model.money.risk_command import AdjustPosition
from exchange.model.versions.rules_version import NEWEST_RULES
from exchange.services.clearing.books.stored import TrackedTable
from tests.properties.cleared_venue import cleared_venue
from tests.recorder import ABC, START_NS, buy, sell


def test_balances_are_found_without_a_scan_also_if_they_are_new():
    with cleared_venue("reference", NEWEST_RULES, START_NS, lambda _: None) as venue:
        books, by = venue.books, venue.by
        venue.must(CreateMember("m1", *by()), CreateMember("m2", *by()))
        venue.must(CreateInstrument(ABC, *by()), OpenSession(0, *by()))
        venue.must(*(CreateAccount(1, f"c{n}", *by()) for n in range(3, 9)))
        venue.must(AdjustPosition(1, 1, 1, 10, 1000, *by(), "test"))
        share = books.market.instruments[1]
        assert books.holders(share) == {1: 10}
        venue.must(AdjustPosition(8, 1, 1, 5, 1000, *by(), "test"))
        venue.send(sell(1, "s", 10, 1000), buy(2, "b", 10, 1000))
        whole, scan = books.totals(), mock.Mock(side_effect=AssertionError("a scan"))

        with mock.patch.multiple(TrackedTable, __iter__=scan, __getitem__=scan):
            assert books.holders(share) == {2: 10, 8: 5}
            assert books.totals([2, 8]) == {key: x for key, x in whole.items() if key[0] != 1}
            assert [books.market.account("m1", name) for name in ("c8", "")] == [8, 1]
