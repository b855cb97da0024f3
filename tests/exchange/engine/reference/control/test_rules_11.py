"""What rules version 11 adds starts with its activation."""

from __future__ import annotations

import pytest

from exchange.engine.build import BUILT_ENGINES, build_engine
from exchange.model.enums import OrderFlag
from exchange.model.event import CommandIgnored
from exchange.model.orders.term_table import FLAGS, MORE_FLAGS
from exchange.model.reject import RejectReason as R
from exchange.model.versions.rules_version import RULES_10, RULES_11, ActivateRules
from exchange.model.wire.codec import encode_command, extended_kinds
from tests.exchange.engine.reference.control.test_rules_10 import DOLLAR, SHARE
from tests.recorder import buy, with_terms
from tests.risk_desk import RiskDesk

UNKNOWN_FLAG = 1 << 31
ORDER = buy(1, "a", 10, 100 * DOLLAR)


@pytest.mark.parametrize("engine", BUILT_ENGINES)
def test_more_flags_are_read_from_version_11_and_must_be_known(engine):
    desk = RiskDesk(build_engine(engine))
    desk.start_under(RULES_10)
    desk.open_market(SHARE)
    order = with_terms(ORDER, more_flags=UNKNOWN_FLAG)

    assert desk.send(order) == [CommandIgnored(5, "OrderTerms: an empty extension")]  # as in 0.3.0
    desk.send(ActivateRules(RULES_11, "upgrade", "op"))
    assert desk.send(order)[0].reason == R.INSTRUCTION_NOT_SUPPORTED


def test_the_flags_of_each_rules_version():
    """Those of a released version never change: its logs must replay the same."""
    assert MORE_FLAGS[8:] == [0, 0, 0, 65536, 196608, 196608]
    assert {flag.bit for flag in FLAGS} == set(OrderFlag) - {OrderFlag.PRICE_SCALED}


def test_each_extension_of_the_terms_follows_the_one_before():
    """The bytes of a released rules version never change."""
    plain = encode_command(with_terms(ORDER, min_qty=1))
    cash = encode_command(with_terms(ORDER, min_qty=1, cash_qty=2))
    flagged = encode_command(with_terms(ORDER, min_qty=1, more_flags=1 << 16))

    assert cash[len(plain) :] == b"\xff\x02" + bytes(16)
    assert flagged[len(plain) :] == b"\xff" + bytes(17) + b"\xff\x00\x00\x01\x00" + bytes(12)
    needs = [[*extended_kinds(one, 8).values()] for one in (plain, cash, flagged)]
    assert needs == [[], [9], [11]]
    assert (extended_kinds(cash, RULES_10), extended_kinds(flagged, RULES_11)) == ({}, {})
