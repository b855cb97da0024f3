"""Each profile of the router on ccxt's own class. The transport is replaced: nothing is sent."""

from __future__ import annotations

import time

import pytest
from msgspec.structs import replace

from exchange.errors import OperatorFault
from exchange.services.algos.config import VenueConfig
from exchange.services.algos.execution.parent import UNVERIFIED, ChildOrder, ChildOutcome
from exchange.services.algos.venues import ccxt_venue
from exchange.services.algos.venues.ccxt_profiles import PROFILES
from exchange.services.runtime.outbound.outside_venue import OutsideVenue
from exchange.sim import Market
from tests.conformance.ccxt_mocks import Mock
from tests.exchange.services.consolidator.rig import ccxt_access
from tests.service_rig import venue

pytestmark = pytest.mark.conformance

E9 = 10**9
PAIR = {"id": "ETHUSDT", "symbol": "ETH/USDT", "type": "spot", "spot": True, "stock": False}
PAIR |= {"base": "ETH", "quote": "USDT", "baseId": "ETH", "quoteId": "USDT", "altname": "ETHUSDT"}
PAIR |= {"precision": {"amount": 0.001, "price": 0.01}, "info": {"orderTypes": ["LIMIT"]}}
ACCOUNT = {"enableUnifiedAccount": True, "enableUnifiedMargin": False, "unifiedAccount": False}


@pytest.fixture
async def row(tmp_path, unused_tcp_port):
    (tmp_path / "key").write_text("k:c2Vj:p")
    named = {"name": "far", "token_file": "key", "symbols": {"ETH": "ETH/USDT"}}
    return named | await ccxt_access(f"http://127.0.0.1:{unused_tcp_port}")


async def mocked(folder, row, name):
    outside = await OutsideVenue.load(
        "venues", VenueConfig(**row | {"exchange": name}), folder.joinpath
    )
    client = outside.ccxt_client()
    mock = Mock(client, outside.ccxt.RequestTimeout)
    client.options |= ACCOUNT | {"uta": False}
    client.set_markets([client.safe_market_structure(PAIR)])

    async def markets(*_, **__):
        return client.markets

    client.enableRateLimit, client.load_markets, outside.ccxt_client = (
        False,
        markets,
        lambda: client,
    )
    return mock, ccxt_venue.CcxtVenue(outside, row["symbols"])


@pytest.mark.parametrize("loses", ["", "answer", "request"])
@pytest.mark.parametrize("name", PROFILES)
async def test_a_fill_is_found_and_a_lost_order_is_given_up(tmp_path, row, name, loses):
    mock, connector = await mocked(tmp_path, row, name)
    listed, child = (
        Market().add_instrument("ETH"),
        ChildOrder("p1.1", name, 1, 2, 3000 * E9, time.time_ns()),
    )
    mock.loses, filled = loses, ChildOutcome(1, 2999 * E9)
    async with mock.client:
        assert await connector.book(listed) == ([(2998 * E9, 3)], [(2999 * E9, 1)])
        if loses:
            with pytest.raises(ConnectionError, match="no answer"):
                await connector.send(listed, child)
        else:
            assert await connector.send(listed, child) in [filled, ChildOutcome(is_final=False)]

        if loses == "request":
            with pytest.raises(ConnectionError, match="OrderNotFound"):
                await connector.resolve(listed, child)
            old = replace(child, sent_ns=child.sent_ns - ccxt_venue.GIVEN_UP_NS)
            assert await connector.resolve(listed, old) == ChildOutcome(reject=UNVERIFIED)
        else:
            assert (await connector.resolve(listed, child), len(mock.orders)) == (filled, 1)


async def test_without_a_profile_an_impossible_query_is_not_retried(tmp_path, row, monkeypatch):
    monkeypatch.delitem(PROFILES, "bybit")
    mock, connector = await mocked(tmp_path, row, "bybit")
    child = ChildOrder("p1.1", "far", 1, 2, E9, time.time_ns())
    async with mock.client:
        assert (await connector.resolve(Market().add_instrument("ETH"), child)).reject == UNVERIFIED


async def test_another_exchange_gets_a_warning_and_then_a_refusal(tmp_path, row, caplog):
    config = {"algos": {"venues": [row | {"exchange": "mexc"}]}}
    async with venue(tmp_path, "algos", config=config, edition="0.3", demo=False):
        assert "routing to 'mexc' is not tested" in caplog.text

    with pytest.raises(OperatorFault, match=r"'mexc' is not tested.*binance"):
        async with venue(tmp_path, "algos", config=config, demo=False):
            pass


async def test_a_market_in_another_currency_or_size_is_refused(tmp_path, row):
    mock, connector = await mocked(tmp_path, row, "binance")
    async with mock.client:
        await connector.check_terms(Market().add_instrument("ETH", currency="USDT"))
        for terms, text in (
            ({"currency": "USD"}, "currency USDT there and USD here"),
            ({"currency": "USDT", "contract_multiplier": 10}, "multiplier 1 there and 10 here"),
        ):
            with pytest.raises(ConnectionError, match=text):
                await connector.check_terms(Market().add_instrument("ETH", **terms))
