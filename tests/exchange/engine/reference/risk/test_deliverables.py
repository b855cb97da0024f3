"""R14.5 on both engines: ABC is at 750 and SUB at 250, and the call C delivers one of each."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from exchange.model.command import UpdateInstrument
from exchange.model.enums import AssetClass, ExerciseStyle, OptionType
from exchange.model.market.corporate_action import ApplyExDate
from exchange.model.market.instrument import OptionTerms, mask_of
from exchange.model.money.risk import AccountLimits, AccountType
from exchange.model.money.risk_command import SetAccountLimits
from exchange.model.money.transfer import Transfer, TransferLeg
from exchange.model.reject import RejectReason as R
from exchange.model.store.namespaces import DELIVERABLES, EX_DATES
from exchange.model.store.record_store import ANY_VERSION, PutRecord
from exchange.model.units import DAY_NS, NS_PER_S
from tests.exchange.engine.reference.shards.shard_engines import Shard
from tests.recorder import ABC, START_NS, buy, sell

SHARE, SUB, C, STANDARD, ON_SUB = 1, 2, 3, 4, 5


def put(venue, namespace, key, value):
    command = PutRecord(ANY_VERSION, namespace, str(key), value, venue.request_id(), "op")
    return getattr(venue.send(command)[0], "reason", 0)


def market(kind, held):
    def call(symbol, underlying):
        terms = OptionTerms(underlying, 900, OptionType.CALL, ExerciseStyle.AMERICAN)
        more = {"expiry_ts_ns": START_NS + DAY_NS, "reference_price": 10, "static_band_bp": 0}
        return replace(ABC, symbol=symbol, asset_class=AssetClass.OPTION, option=terms, **more)

    venue = Shard()
    shares = replace(ABC, reference_price=750), replace(ABC, symbol="SUB", reference_price=250)
    venue.open_market(*shares, call("C", SHARE), call("STANDARD", SHARE), call("ON_SUB", SUB))
    venue.send(SetAccountLimits(AccountLimits(1, kind), "limits", "op"))
    assert not put(venue, DELIVERABLES, C, b"2 1")
    for number, qty in held.items():
        legs = TransferLeg(1, number, qty, 0, ""), TransferLeg(0, number, -qty, 0, "")
        venue.send(Transfer(1, legs, venue.request_id(), "op", "why"))
    venue.restart()
    return venue


def figures(venue):
    """Equity and initial margin, in price units."""
    (row,) = venue.engine.portfolio(1).balances
    assert not venue.native or venue.native.portfolio(1) == venue.engine.portfolio(1)
    return row.equity // ABC.cash_scale, row.initial_margin // ABC.cash_scale


@pytest.mark.parametrize(
    ("held", "equity", "margin"),
    [
        ({C: -10}, -1_000, 2_000),  # its intrinsic value, and 20 % of both shares
        ({C: -10, SHARE: 10}, 6_500, 2_000 + 3_750),
        ({C: -10, SHARE: 10, SUB: 10}, 9_000, 4_500),  # half of the strike
        ({C: -10, STANDARD: 10}, -900, 2_000 + 100),  # no spread
        ({C: -10, SHARE: 10, SUB: 10, ON_SUB: -10}, 8_900, 2_000 + 5_000 - 100),
    ],
)
def test_margin_counts_every_share_once(held, equity, margin):
    assert figures(market(AccountType.MARGIN, held)) == (equity, margin)


def test_the_mark_follows_the_further_share():
    venue = market(AccountType.MARGIN, {C: 10})
    assert figures(venue)[0] == 1_000
    changed = replace(ABC, instrument_id=SUB, reference_price=350)
    venue.send(UpdateInstrument(changed, "reprice", "op", mask_of(["reference_price"])))
    assert figures(venue)[0] == 2_000


def test_a_cash_account_neither_sells_its_cover_nor_uses_it_twice():
    venue = market(AccountType.CASH, {C: -10, SHARE: 10, SUB: 20})
    refused = ["rejected x INSUFFICIENT_POSITION"]
    assert venue.told(sell(1, "x", 15, 250, instrument_id=SUB)) == refused
    assert venue.told(sell(1, "y", 10, 10, instrument_id=ON_SUB))[0].startswith("accepted")
    (rejected,) = venue.send(sell(1, "z", 10, 10, instrument_id=ON_SUB))
    assert rejected.detail == "covering calls needs 30 SUB, 20 available"


@pytest.mark.parametrize(
    ("further", "equity", "has_bids", "left"),
    [
        (100, 2_400, True, {C: -10, SHARE: 10, SUB: 10}),  # a quarter of the strike is 2,250
        (10, 1_800, True, {C: -5, SHARE: 5, SUB: 5}),
        (10, 1_800, False, {C: -5, SHARE: 5, SUB: 10}),
    ],
)
def test_a_liquidation_sells_further_shares_that_cover_only_with_their_call(
    further, equity, has_bids, left
):
    venue = market(AccountType.MARGIN, {C: -10, SHARE: 10, SUB: further})
    venue.send(buy(2, "a", 100, 750), sell(2, "c", 10, 100, instrument_id=C))
    if has_bids:
        venue.send(buy(2, "b", 100, 250, instrument_id=SUB))
    loan = (figures(venue)[0] - equity) * ABC.cash_scale
    legs = TransferLeg(1, 0, -loan, 0, "USD"), TransferLeg(0, 0, loan, 0, "USD")
    venue.send(Transfer(1, legs, venue.request_id(), "op", "why"))
    for seconds in (2, 3_600):
        venue.wait(seconds * NS_PER_S)
    assert {one.instrument_id: one.qty for one in venue.engine.positions(1) if one.qty} == left


@pytest.mark.parametrize("value", [b"", b"2", b"2 0", b"1 1", b"4 1", b"9 1", b"2 1 2 1"])
def test_a_record_must_name_other_shares(value):
    venue = market(AccountType.MARGIN, {C: 10})
    assert put(venue, DELIVERABLES, C, value) == R.INVALID_FIELD
    assert figures(venue)[0] == 1_000


def test_only_clearing_multiplies_an_option_and_only_in_a_hold():
    venue = market(AccountType.MARGIN, {STANDARD: 10})

    def split(prefix, den=1):
        command = ApplyExDate(STANDARD, 3, den, 0, prefix + venue.request_id(), "op", "why")
        return getattr(venue.send(command)[0], "reason", 0)

    assert split("clr-") == R.WRONG_PHASE
    put(venue, EX_DATES, SHARE, b"1")
    assert [split(""), split("clr-", 2), split("clr-")] == [*[R.SPLIT_NOT_ALLOWED] * 2, 0]
    assert [one.qty for one in venue.engine.positions(1)] == [30]
