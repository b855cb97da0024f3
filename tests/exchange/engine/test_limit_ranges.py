"""Both ends of each range of limits and fees are accepted, and the next number is refused."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from exchange.engine.build import BUILT_ENGINES, build_engine
from exchange.model.event import AdminRejected
from exchange.model.money import risk_command as c
from exchange.model.money.risk import (
    AccountFlag,
    AccountLimits,
    FeeSchedule,
    MemberLimits,
    RiskReference,
)
from exchange.model.reject import RejectReason
from tests.recorder import Recorder

MILLION, FIXED_FEE_MAX, WEEK_NS = 10**6, 10**18, 7 * 24 * 3600 * 10**9
ACCOUNT, MEMBER, FEES = AccountLimits(1), MemberLimits(1), FeeSchedule(1, 0, 0, 0, 0)
COMMANDS = {
    AccountLimits: c.SetAccountLimits,
    MemberLimits: c.SetMemberLimits,
    FeeSchedule: c.SetFeeSchedule,
    RiskReference: c.SetRiskReference,
}
# The other settings, the field, its lowest value if it has a sign, and its highest.
RANGES = [
    (ACCOUNT, "account_type", None, 2),
    (ACCOUNT, "credit_limit", None, 2**127 - 1),
    (ACCOUNT, "max_position", 0, 2**62),
    (ACCOUNT, "max_order_qty", 0, 2**40),
    (replace(ACCOUNT, flags=AccountFlag.DISPLAY_ORDER_QTY), "max_order_qty", 0, 2**62),
    (ACCOUNT, "max_order_notional", None, 2**127 - 1),
    (ACCOUNT, "collar_bp", None, 10_000),
    (ACCOUNT, "concentration_bp", None, MILLION),
    (ACCOUNT, "adv_bp", None, MILLION),
    (ACCOUNT, "initial_margin_bp", None, MILLION),
    (ACCOUNT, "maintenance_margin_bp", None, 5000),
    (replace(ACCOUNT, flags=AccountFlag.HOUSE_ADD_ON), "maintenance_margin_bp", None, 0),
    (ACCOUNT, "call_grace_ns", None, WEEK_NS),
    (MEMBER, "fee_tier", None, 255),
    (MEMBER, "order_rate", None, MILLION),
    (MEMBER, "order_burst", None, 0),
    (replace(MEMBER, order_rate=1), "order_burst", None, MILLION),
    (MEMBER, "session_rate", None, MILLION),
    (MEMBER, "session_burst", None, 0),
    (replace(MEMBER, session_rate=1), "session_burst", None, MILLION),
    (FEES, "tier", None, 255),
    (replace(FEES, taker_ppm=100_000), "maker_ppm", -100_000, 100_000),
    (replace(FEES, maker_ppm=100_000), "taker_ppm", -100_000, 100_000),
    (replace(FEES, maker_ppm=-7), "taker_ppm", 7, 100_000),
    (FEES, "auction_ppm", 0, 100_000),
    (replace(FEES, taker_per_unit=FIXED_FEE_MAX), "maker_per_unit", -FIXED_FEE_MAX, FIXED_FEE_MAX),
    (replace(FEES, maker_per_unit=-7), "taker_per_unit", 7, FIXED_FEE_MAX),
    (FEES, "auction_per_unit", 0, FIXED_FEE_MAX),
    (FEES, "per_order", 0, FIXED_FEE_MAX),
    (FEES, "rounds_to_minor_unit", None, 1),
    (FEES, "in_received_asset", None, 1),
    *(
        (replace(FEES, **{fixed_fee: 1}), "in_received_asset", None, 0)
        for fixed_fee in ("maker_per_unit", "taker_per_unit", "auction_per_unit", "per_order")
    ),
    (RiskReference(1, 0), "adv_qty", 0, 2**62),
]


def invalid_field(venue, settings):
    answers = venue.send(COMMANDS[type(settings)](settings, venue.request_id(), "op"))
    refusals = [answer for answer in answers if isinstance(answer, AdminRejected)]
    return [x.detail for x in refusals if x.reason != RejectReason.NO_CHANGE]


@pytest.fixture(params=BUILT_ENGINES)
def venue(request):
    venue = Recorder(build_engine(request.param))
    venue.open_market()
    return venue


@pytest.mark.parametrize(("settings", "field", "lowest", "highest"), RANGES)
def test_a_range_ends_where_it_should(venue, settings, field, lowest, highest):
    ends = [(highest, 1)] if lowest is None else [(lowest, -1), (highest, 1)]
    for end, outwards in ends:
        assert invalid_field(venue, replace(settings, **{field: end})) == []
        assert invalid_field(venue, replace(settings, **{field: end + outwards})) == [field]


def test_an_unknown_flag_is_refused(venue):
    assert invalid_field(venue, replace(ACCOUNT, flags=sum(AccountFlag))) == []
    assert invalid_field(venue, replace(ACCOUNT, flags=sum(AccountFlag) + 1)) == ["flags"]
