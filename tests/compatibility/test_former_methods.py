"""Calls as programs of earlier releases make them, and the aliases that serve renamed members."""

from __future__ import annotations

import asyncio
import pkgutil
import runpy
import socket
import sys
from decimal import Decimal
from importlib import import_module
from unittest import mock

import pytest

from exchange.api.v1.common_pb2 import Instrument
from exchange.engine.reference.orders.idempotency import RememberedOrder
from exchange.engine.reference.retirement.retired_ids import RetiredIds
from exchange.engine.reference.risk.pre_trade import Ask
from exchange.engine.reference.risk.valuation import Change
from exchange.engine.reference.state import State
from exchange.engine.retirement_views import RetiredId
from exchange.feeds.readers.event_feed import EventFeed
from exchange.gateway.ouch.fanout import Fanout
from exchange.ledger.reported_trades import ToldTrades
from exchange.model.money.risk import AccountLimits
from exchange.model.orders.identity import former_id_key, id_key
from exchange.schedule.document import read_document
from exchange.services.fix import store as fix_store
from exchange.services.identity import schema as identity_schema
from exchange.services.identity.kyc.screening import Listed, Screening
from exchange.services.runtime.state.store import Store
from exchange.services.web.binance.selection import Symbols
from exchange.services.web.market.order_requests import Amendment
from exchange.services.web.market.units import Market
from exchange.venue.state import State as VenueState
from replication.links.channel import Channel
from storage.aliases import Aliases, MemberAlias
from storage.moved import MEMBERS
from tests.compatibility.signatures import breaks, describe

RELEASED_SOURCE = """
class Purse:
    def __init__(self): self.held = 1
    def put(self, amount): self.held += amount
    def double(self): self.held *= 2
    @classmethod
    def fresh(cls): return cls()
    @property
    def told(self): return str(self.held)
"""
RENAMED_SOURCE = """
class Wallet:
    def __init__(self): self.balance = 1
    def deposit(self, amount): self.balance += amount
    @classmethod
    def create(cls): return cls()
    @property
    def text(self): return str(self.balance)
def double(wallet): wallet.balance *= 2
"""


def test_a_class_that_moved_and_was_renamed_with_its_members_works_as_released(
    tmp_path, monkeypatch
):
    package = tmp_path / "renaming"
    package.mkdir()
    (package / "__init__.py").touch()
    (package / "wallet.py").write_text(RENAMED_SOURCE)
    (tmp_path / "released.py").write_text(RELEASED_SOURCE)
    moved = {"renaming.purse": "renaming.wallet", "renaming.purse:Purse": "renaming.wallet:Wallet"}
    members = {
        "renaming.purse:Purse.put": "add",
        "renaming.wallet:Wallet.add": "deposit",
        "renaming.wallet:Wallet.held": "balance",
        "renaming.wallet:Wallet.fresh": "create",
        "renaming.wallet:Wallet.told": "text",
        "renaming.wallet:Wallet.double": "renaming.wallet:double",
    }
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "meta_path", [Aliases(moved, members), *sys.meta_path])
    released = describe(runpy.run_path(tmp_path / "released.py", run_name="cli.purse")["Purse"])

    purse = import_module("renaming.purse").Purse.fresh()
    purse.held += 2
    purse.put(amount=4)
    purse.double()

    assert purse.told == "14"
    assert len(released["members"]) == 4
    assert not breaks("Purse", released, type(purse))


def test_every_member_row_is_installed():
    for old in MEMBERS:
        place, _, member = old.rpartition(".")
        assert isinstance(vars(pkgutil.resolve_name(place))[member], MemberAlias), old


@pytest.fixture
async def store(tmp_path):
    opened = Store("test", f"sqlite:///{tmp_path}/store.sqlite")
    yield opened
    await opened.close()


async def test_the_fix_store_keeps_checkpointing(store):
    sessions = fix_store.SessionStore(store.engine, fsync=False)

    assert sessions.keep_checkpointing == sessions.maintain
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(sessions.keep_checkpointing(), 0.01)


async def test_a_screening_loads_the_stored_lists(store):
    await store.migrate(identity_schema.MIGRATIONS)
    await store.extend(identity_schema.ADDITIONS)
    first = Screening(store, 90)
    await first.load()
    assert first.is_empty
    await first.replace("eu", [Listed("Example Holdings", "EU-1", "entity", 0, 0)])

    second = Screening(store, 90)
    await second.load()
    assert not second.is_empty


def test_an_amendment_gives_all_its_term_units():
    market = Market(Instrument(symbol="ABC", price_decimals=2))
    amendment = Amendment(order_id=1, stop_price=Decimal("9.5"), display_quantity=Decimal(3))

    assert amendment.term_units(market) == {
        "stop_price": 950,
        "trail": 0,
        "peg_offset": None,
        "peg_limit": 0,
        "display_qty": 3,
    }


async def test_binance_symbols_give_their_markets():
    market = Market(Instrument(symbol="ABC"))
    call = mock.MagicMock()
    call.pairs.get = mock.AsyncMock(return_value=market)

    assert await Symbols(symbol="ABC").markets(call) == [market]


def test_the_engine_state_finds_an_order_id_until_the_next_trading_day():
    state = State()
    state.put_id((1, "a", 0), RememberedOrder(0, 0, 0, 7, "", 0))
    assert state.order_id_of(1, "a") == 7
    assert state.order_id_of(2, "a") == 0

    state.begin_trading_day(10**15)
    assert state.trading_day == 2
    assert state.order_id_of(1, "a") == 0


@pytest.mark.parametrize("key_of", [id_key, former_id_key])
def test_a_retired_id_is_found_by_its_text(key_of):
    retired = RetiredIds()
    record = RetiredId(key_of(1, "a-long-order-id-7"), 0, 0, 0, 7, 0)
    retired.add(1, 0, record)

    assert retired.find(1, "a-long-order-id-7") == record
    assert retired.find(1, "other") is None


@pytest.mark.parametrize(("qty", "value", "is_less"), [(-1, 0, True), (1, 0, False), (0, 1, False)])
def test_a_risk_request_says_whether_it_is_less(qty, value, is_less):
    assert Ask(1, 1, None, 5, Change(1, 1, qty, value), 100).is_less == is_less


@pytest.mark.parametrize(("limit", "is_too_large"), [(0, False), (9, True), (10, False)])
def test_account_limits_check_a_position(limit, is_too_large):
    assert AccountLimits(1, max_position=limit).is_position_too_large(10, 0) == is_too_large


def test_the_ledger_forgets_its_trades_at_the_end_of_a_day():
    trades = ToldTrades()
    trades.add(5, bytes(16))
    trades.end_day()

    assert not trades.knows(6)
    assert trades.next_id == 7


def test_a_venue_state_has_its_policies():
    state = VenueState(*[{}] * 9, 11, edition="0.4", overrides={"binance_strict": False})

    assert state.cash_accounts
    assert not state.binance_strict


def test_a_fanout_counts_its_connections():
    fanout = Fanout(mock.Mock(), native=False)
    fanout.add(mock.Mock(), mock.Mock())

    assert len(fanout) == 1


def test_a_channel_has_the_descriptor_of_its_socket():
    with socket.socket() as unconnected:
        channel = Channel(unconnected, None, server_side=False, queue_bytes_max=1)
        assert channel.fileno() == unconnected.fileno()


async def test_a_notification_without_batches_wakes_a_filtered_reader():
    feed = EventFeed()
    with feed.subscribe() as reader:
        asyncio.get_running_loop().call_soon(feed.notify)
        assert await reader.wait(60, mask=1)


def test_a_schedule_is_read_with_its_form():
    assert read_document(b'{"format": 1, "symbol": "ABC"}', "json").symbol == "ABC"
