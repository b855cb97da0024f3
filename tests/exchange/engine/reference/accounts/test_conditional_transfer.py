"""R12.2: a transfer that requires an unchanged instrument, on both engines."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from exchange.model.command import CloseSession, UpdateInstrument
from exchange.model.enums import InstrumentStatus
from exchange.model.market.corporate_action import SplitInstrument
from exchange.model.money.risk_command import BustTrade, CorrectTrade
from exchange.model.money.transfer import Transfer, TransferLeg
from exchange.model.reject import RejectReason as R
from exchange.model.store.histories import StartHistory
from exchange.model.store.shard_transfer import SetShardNumber
from exchange.model.versions.rules_version import RULES_11, RULES_12, ActivateRules
from tests.exchange.engine.reference.shards.shard_engines import Shard
from tests.exchange.engine.reference.shards.test_symbol_move import OTHER, move
from tests.recorder import ABC, buy, sell

LEGS = (TransferLeg(3, 0, 5, 0, "USD"), TransferLeg(0, 0, -5, 0, "USD"))
BY = ("change", "op")


def conditional(venue):
    return Transfer(
        1, LEGS, venue.request_id(), "op", "why", "", 1, venue.engine.next_event_seq - 1
    )


def refusal(venue, transfer):
    (rejected,) = venue.send(transfer)
    return rejected.reason


@pytest.fixture
def venue():
    shard = Shard()
    shard.open_market(ABC, OTHER)
    return shard


@pytest.mark.parametrize(
    "change",
    [
        SplitInstrument(1, 2, 1, *BY, "why"),
        UpdateInstrument(replace(ABC, instrument_id=1, status=InstrumentStatus.RETIRED), *BY),
        BustTrade(1, *BY, "why"),
        CorrectTrade(1, 0, 5, *BY, "why"),
        StartHistory(0, 0),
    ],
    ids=lambda change: type(change).__name__,
)
def test_a_change_refuses_only_transfers_computed_before_it(venue, change):
    venue.send(buy(1, "b", 10, 1_000), sell(2, "s", 10, 1_000), CloseSession(1, "close", "op"))
    outdated = conditional(venue)
    venue.send(change)
    venue.restart()
    assert refusal(venue, outdated) == R.INSTRUMENT_CHANGED
    venue.send(conditional(venue))
    assert venue.cash(3) == 5


def test_of_two_transfers_in_one_entry_only_the_first_applies(venue):
    venue.send(conditional(venue), conditional(venue))
    assert venue.cash(3) == 5


def test_trades_and_other_instruments_do_not_matter(venue):
    transfer = conditional(venue)
    venue.send(buy(1, "b", 10, 1_000), sell(2, "s", 10, 1_000))
    venue.send(CloseSession(2, "close", "op"), SplitInstrument(2, 2, 1, *BY, "why"), transfer)
    assert venue.cash(3) == 5


def test_a_symbol_that_has_left_or_come_back_is_refused(venue):
    other, outdated = Shard(), conditional(venue)
    other.send(SetShardNumber(1, "n", "op"))
    other.open_market(OTHER)
    move(venue, other)
    assert refusal(venue, conditional(venue)) == R.SYMBOL_MOVED
    move(other, venue, 2)
    assert refusal(venue, outdated) == R.INSTRUMENT_CHANGED


def test_nothing_is_known_of_the_time_before_rules_12():
    venue = Shard()
    venue.start_under(RULES_11)
    venue.open_market()
    outdated = conditional(venue)
    venue.send(ActivateRules(RULES_12, *BY))
    assert refusal(venue, outdated) == R.INSTRUMENT_CHANGED
