"""Batches of busts against a fake engine: their order, refusals and retries."""

from __future__ import annotations

import asyncio
from functools import partial
from types import SimpleNamespace
from unittest.mock import ANY, call

import pytest

from exchange.services.clearing import incident_executor
from exchange.services.clearing.accounts.forced_trades import FORCED_FLAGS_MIN
from exchange.services.clearing.amounts import ONE
from exchange.services.clearing.books.records import Incident, Leg, PendingBust
from tests.exchange.services.clearing.service_fakes import (
    ABC,
    ALICE,
    BOB,
    PX,
    TODAY,
    XYZ,
    FakeVenue,
    client_error,
    now,
    virtual_time,
)


class Rig(FakeVenue):
    """`reasons` has the engine's refusal of each bust, and `final` the books' of a late one."""

    def __init__(self, patch, shards):
        super().__init__(shards)
        self.reasons, self.final = {}, {}
        self.answers |= {"client.bust_trade": self._bust, "transfer": lambda *args: args[-1] + 5}
        finality = SimpleNamespace(refusal=lambda trade: self.final.get(trade.id, ""))
        patch.setattr(incident_executor, "FinalityCheck", lambda *_: finality)
        patch.setattr(incident_executor, "EngineCommandSender", self._sender)
        self.send_batch = incident_executor.IncidentExecutor(self.keeper).send_batch

    def _bust(self, trade_id, _reason):
        if reason := self.reasons.get(trade_id):
            raise client_error(reason, message=reason.lower())

    def _sender(self, _ctx, _market, _key, effect):
        send = partial(self.calls.make, "transfer", effect.reason, effect.legs)
        return SimpleNamespace(transfer_if_unchanged=send)

    def open(self, key, trade_ids, *, is_late=False):
        pending = dict.fromkeys(trade_ids, PendingBust(100 * PX, 1, (0, 0), is_late))
        number = len(self.books.incidents) + 1
        self.books.incidents[key] = Incident(key, number, TODAY, "a typo", "", "", pending)
        self.reasons |= dict.fromkeys(trade_ids, "UNKNOWN_TRADE") if is_late else {}

    async def busted(self):
        await self.send_batch()
        return [one.args[0] for one in self.calls.take("bust_trade")]

    def refusals(self):
        return [
            (one.args[0].incident_id, {row.trade_id: row.refusal for row in one.args[0].trades})
            for one in self.calls.of("submit")
        ]


@pytest.fixture
def build(monkeypatch):
    return lambda shards=1: Rig(monkeypatch, shards)


async def test_a_batch_has_the_oldest_incidents_first_trades_from_current_books(build, monkeypatch):
    monkeypatch.setattr(incident_executor, "BATCH", 2)
    rig = build()
    ids = [rig.add_trade() for _ in range(4)]
    await rig.send_batch()
    assert (rig.calls.take_names(), rig.keeper.changed.is_set()) == (["keeper.sync"], False)
    rig.keeper.unread += [partial(rig.open, "z", ids[:0:-1]), partial(rig.open, "a", ids[:1])]
    await rig.send_batch()
    assert rig.calls.take()[1:] == [call.client.bust_trade(key, "a typo") for key in (4, 3)]
    assert rig.keeper.changed.is_set()


async def test_a_batch_ends_with_a_liquidation_and_gives_way_to_a_default(build):
    rig = build()
    rig.open("a", [rig.add_trade(buy_flags=flags) for flags in (0, FORCED_FLAGS_MIN, 0)])
    async with rig.keeper.fencing:
        assert await rig.busted() == []
    assert await rig.busted() == [1, 2]


async def test_a_bust_needs_the_shards_of_its_trade_and_instrument_throughout_the_sync(build):
    rig = build(2)
    east, on_home = rig.shards[1], rig.add_trade()
    rig.open("a", [rig.add_trade(XYZ), rig.add_trade(ABC, shard=1)])
    rig.open("b", [on_home])
    for before, after in ((True, False), (False, True)):
        east.is_down = before
        rig.keeper.unread.append(partial(setattr, east, "is_down", after))
        assert await rig.busted() == [on_home]


async def test_refusals_are_logged_together_and_shortened(build):
    rig = build()
    ids = [rig.add_trade(), rig.add_trade(qty=2), rig.add_trade(), rig.add_trade(), rig.add_trade()]
    rig.open("a", ids[:4])
    rig.books.incidents["a"].pending[5] = PendingBust(100 * PX, 1, (0, 0), is_late=True)
    rig.reasons, rig.final = {3: "SYMBOL_MOVED"}, {4: "unused", 5: "a" + "é" * 200}
    await rig.send_batch()
    assert [one.args[0] for one in rig.calls.of("bust_trade")] == [1, 3, 4]
    expected = {2: "it was corrected after the preview", 3: "symbol_moved", 5: "a" + "é" * 139}
    assert rig.refusals() == [("a", expected)]


async def test_each_late_bust_is_conditional_on_the_one_before(build):
    rig = build(2)
    rig.open("a", [rig.add_trade(), rig.add_trade(XYZ), rig.add_trade()], is_late=True)
    await rig.send_batch()
    legs = [
        Leg(ALICE, "#1", -1, 100 * PX),
        Leg(BOB, "#1", 1, 100 * PX),
        Leg(ALICE, "USD", 100 * ONE),
        Leg(BOB, "USD", -100 * ONE),
    ]
    assert rig.calls.take("sync", "transfer", "submit") == [
        call.keeper.sync(),
        call.keeper.sync(),
        call.transfer("bust of trade 1: a typo", legs, ABC, 0, 50),
        call.transfer("bust of trade 2: a typo", ANY, XYZ, 1, 51),
        call.transfer("bust of trade 3: a typo", legs, ABC, 0, 55),
    ]


async def test_a_trade_is_reversed_by_a_transfer_only_while_its_engine_lacks_it(build):
    rig = build()
    rig.open("a", [rig.add_trade()])
    rig.open("b", [rig.add_trade()])
    counts = []
    for reason in ("UNKNOWN_TRADE", "UNKNOWN_TRADE", ""):  # the last: after a restore
        rig.reasons[1] = reason
        await rig.send_batch()
        counts.append(len(rig.calls.take("transfer")))
    assert counts == [0, 1, 0]


@pytest.mark.parametrize(("reason", "refused"), [("INSTRUMENT_CHANGED", 0), ("HALTED", 2)])
async def test_a_late_bust_that_was_overtaken_is_checked_again(build, reason, refused):
    rig = build()
    rig.open("a", [rig.add_trade(), rig.add_trade()], is_late=True)
    rig.answers["transfer"] = client_error(reason)
    await rig.send_batch()
    assert rig.refusals() == ([("a", {1: "no", 2: "no"})] if refused else [])


@virtual_time()
async def test_a_blocked_incident_lets_others_go_first_and_is_retried_after_a_second(build):
    rig = build()
    rig.open("a", [rig.add_trade(), rig.add_trade(), rig.add_trade(XYZ)])
    rig.open("b", [rig.add_trade()])
    rig.reasons = {1: "AWAITS_CLEARING", 4: "AWAITS_CLEARING"}
    await asyncio.sleep(0.25)
    assert await rig.busted() == [1, 3]
    await asyncio.sleep(0.5)
    assert await rig.busted() == [4]
    await rig.keeper.changed.wait()
    assert now() == 1.75
    del rig.reasons[1]
    assert await rig.busted() == [1, 2, 3]
    del rig.books.incidents["b"], rig.books.incidents["a"].pending[1]
    rig.open("c", [1])
    assert await rig.busted() == [2, 3]
