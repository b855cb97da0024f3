"""What rules version 10 adds starts with its activation, and its rejections give figures."""

from __future__ import annotations

import pytest
from msgspec.structs import replace as changed

from exchange.engine.build import BUILT_ENGINES, build_engine
from exchange.model.enums import OrdType
from exchange.model.event import CancelRejected, CommandIgnored, Rejected, Replaced
from exchange.model.money.margin import MarginTerms, SetMarginTerms
from exchange.model.money.risk import AccountType
from exchange.model.reject import RejectReason as R
from exchange.model.versions.rules_version import RULES_9, RULES_10, ActivateRules
from tests.recorder import ABC, buy, replace, sell, with_terms
from tests.risk_desk import RiskDesk

DOLLAR = 10**9
SHARE = changed(
    ABC,
    tick_size=DOLLAR // 100,
    lot_size=1,
    min_order_qty=1,
    reference_price=100 * DOLLAR,
    static_band_bp=0,
    max_order_notional=0,
    currency="USD",
)


@pytest.fixture(params=BUILT_ENGINES)
def desk(request):
    return RiskDesk(build_engine(request.param))


def test_the_new_rules_wait_for_their_activation(desk):
    desk.start_under(RULES_9)
    desk.open_market(SHARE)
    desk.send(buy(1, "entry", 10, 100 * DOLLAR))
    desk.send(with_terms(sell(1, "exit", 10, 105 * DOLLAR), parent_cl_ord_id="entry"))
    terms = SetMarginTerms((MarginTerms(1, 5_000, 2_500),), "t", "op")
    touched = sell(1, "t", 10, 0, ord_type=OrdType.MARKET_IF_TOUCHED)

    assert desk.send(replace(1, "exit", "a", price=106 * DOLLAR))[0].reason == R.ORDER_SUSPENDED
    assert desk.send(with_terms(touched, stop_price=DOLLAR))[0].reason == R.ORD_TYPE_NOT_SUPPORTED
    assert isinstance(desk.send(terms)[0], CommandIgnored)

    desk.send(ActivateRules(RULES_10, "upgrade", "op"))
    assert isinstance(desk.send(replace(1, "exit", "b", price=106 * DOLLAR))[0], Replaced)
    desk.send(terms)
    assert desk.engine.instrument_risk(1).margin == terms.terms[0]


def test_a_rejection_gives_what_is_needed_what_there_is_and_what_uses_it(desk):
    desk.open_market(SHARE, changed(SHARE, symbol="XYZ"))
    desk.limit(1, account_type=AccountType.MARGIN)
    desk.limit(2, account_type=AccountType.CASH)
    for account_id in (1, 2):
        desk.pay(account_id, 1_000 * DOLLAR)
        desk.send(buy(account_id, "a", 8, 100 * DOLLAR, instrument_id=2))
    commands = (
        buy(1, "b", 13, 100 * DOLLAR),
        buy(2, "b", 3, 100 * DOLLAR),
        sell(2, "c", 3, 100 * DOLLAR),
        replace(2, "a", "d", qty=11),
    )

    events = [desk.send(command)[0] for command in commands]

    assert [type(event) for event in events] == [Rejected] * 3 + [CancelRejected]
    assert [event.detail for event in events] == [
        "initial margin with this order needs 1050.00 USD, 1000.00 available; used by XYZ",
        "the order needs 300.00 USD, 200.00 available; used by XYZ",
        "the order needs 3 ABC, 0 available",
        "the order needs 300.00 USD, 200.00 available; used by XYZ",
    ]
