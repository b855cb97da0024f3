"""`units="display"`, and the warning of a client that names no units. BTC-USD has 8 decimals."""

from __future__ import annotations

import asyncio
import importlib
import warnings
from decimal import Decimal as D  # noqa: N817
from unittest import mock

import pytest

from exchange.api.v1.market_data_service_pb2 import GetOrderBookRequest
from exchange.client import (
    AsyncClient,
    Client,
    Fault,
    Quote,
    Terms,
    UnavailableError,
    UnitsWarning,
    as_dict,
    cancel_order,
    instrument,
    new_order,
)
from exchange.client.displayed import unit_of
from exchange.client.rejections import explain_rejection
from exchange.client.units_warning import UnitsCheck
from tests import service_rig, shard_rig
from tests.tidy_source import ROOT

BTC = "BTC-USD"
DOWN = UnavailableError(Fault("UNAVAILABLE", "NOT_REACHED", "down"))


@pytest.fixture
async def shown(venue):
    async with AsyncClient(venue.endpoint, member="alice", units="display") as client:
        yield client


async def test_calls_streams_and_sessions_are_in_displayed_units(shown, alice, bob):
    async with shown.executions() as reports, shown.trades(BTC) as trades:
        await bob.submit_order(BTC, "sell", "0.25", "59000")
        outcome = await shown.submit_order(BTC, "buy", 2, 59000, terms=Terms(display=1))
        assert (await anext(reports)).leaves_qty == 2
        assert (await anext(trades)).qty == outcome.cum_qty == D("0.25")
    raw = await alice.get_order(outcome.cl_ord_id)
    assert (raw.order_qty, raw.terms.display_qty, raw.price) == (2 * 10**8, 10**8, 59 * 10**12)
    (order,) = await shown.view().list_orders()
    assert (order.raw, order.cum_notional, order.terms.stop_price) == (raw, 14750, None)
    assert as_dict(order)["leaves_qty"] == "1.75"
    assert (await shown.portfolios())[0].holdings[0].qty == D("0.25")
    assert {one.amount for one in (await shown.ledger_balances()).balances} == {D("0.25"), -14750}
    assert (await shown.call(GetOrderBookRequest(symbol=BTC))).book.bids[0].qty == 1
    async with shown.watch_book(BTC) as books:
        book = await anext(books)
        assert (book.bids(), book.best_ask) == ([(59000, 1, 1)], None)
    replaced = await shown.replace_order(outcome.cl_ord_id, qty=3, price=0)
    assert (replaced.reports[0].raw.order_qty, replaced.reports[0].price) == (3 * 10**8, 59000)
    quoted = await shown.mass_quote(iter([Quote(BTC, (4, 58000))]))
    assert quoted.results[0].reports[0].raw.order_qty == 4 * 10**8
    async with shown.order_session() as session:
        new = await shown.prepare_order(BTC, "buy", 5, 57000, cl_ord_id="a")
        change = await shown.prepare_replace(BTC, "a", qty="0.00000001", cl_ord_id="b")
        results = await session.send([new, change])
        results += await (await session.post([cancel_order("b")]))[0]
    assert [one.reports[0].order_qty for one in results] == [5, D("1e-8"), D("1e-8")]
    rejected = await shown.submit_order(BTC, "buy", 1, "59000.001")
    assert "0.01" in await explain_rejection(shown, rejected.reports[0])


async def test_bad_values_are_refused_before_anything_is_sent(shown):
    for qty, kind, text in (
        (0.5, TypeError, "0.5 is a float"),
        (True, TypeError, "not bool"),
        ("0.000000001", ValueError, "0.000000001"),
        ("two", ValueError, "two"),
        (D("NaN"), ValueError, "NaN"),
        (10**12, ValueError, "out of range"),
    ):
        with pytest.raises(kind, match=text):
            await shown.submit_order(BTC, "buy", qty, 59000)
    async with shown.order_session() as session:
        with pytest.raises(TypeError, match="prepare_order"):
            await session.send([await shown.prepare_order(BTC, "buy", 2), new_order(BTC, "buy", 2)])
    with pytest.raises(ValueError, match="units_of=SYMBOL"):
        await shown.set_quote_protection(window_ns=1, max_qty=2)
    with pytest.raises(TypeError, match="order_session"):
        await shown.shared_session(on_end=print)
    with pytest.raises(ValueError, match="units 'coins' must be"):
        Client(shown.endpoints, units="coins")
    assert await shown.list_orders() == []


async def test_operators_services_and_negative_prices(tmp_path):
    async with service_rig.venue(tmp_path, "marketdata", "orders") as v:
        ops, alice, bob = (
            v.operator(units="display"),
            v.client("alice", units="display"),
            v.client("bob"),
        )
        terms = {"currency": "USD", "mic": "XLOC", "tick_size": "0.01", "qty_decimals": 3}
        await ops.create_instrument(instrument("OIL", "future", min_price="-100", **terms))
        oil = await ops.get_instrument("OIL")
        assert (oil.tick_size, oil.lot_size) == (D("0.01"), D("0.001"))
        oil.max_order_qty = 40
        await ops.update_instrument(oil, ["max_order_qty"])
        assert (await bob.get_instrument("OIL")).max_order_qty == 40_000
        await ops.open_session("OIL")
        await alice.set_quote_protection(window_ns=10**11, max_qty=4, units_of="OIL")
        await alice.mass_quote([Quote("OIL", (5, -37))])
        await bob.submit_order("OIL", "sell", "3", "-37")
        assert (await alice.order_book("OIL")).bids[0].qty == 2  # below the protection's limit
        await ops.correct_trade(1, "error", qty=2)
        await v.caught_up()
        (candle,) = await alice.candles("OIL")
        assert (candle.close, candle.volume, candle.notional) == (-37, 2, -74)
        assert sum(await alice.volume_curve("OIL")) == 2
        assert {one.report.last_qty for one in await alice.fills()} == {3, 2}
        async with alice.watch_statistics("OIL") as stream:
            assert (await anext(stream)).day.volume == 2
        await ops.adjust_position("bob", "bob", BTC, 7, price=100, reason="delivery")
        assert 7 * 10**8 in [one.qty for one in await bob.positions()]


async def test_shards_and_their_views(tmp_path):
    async with shard_rig.sharded(tmp_path) as v:

        def trade():
            with Client(v.admin.endpoints, member="alice", units="display") as client:
                with client.order_session() as session:
                    session.send([client.prepare_order(BTC, "buy", 2, 59000)])
                client.submit_order("XYZ", "buy", 3, 24)
                assert {(x.order_qty, x.price) for x in client.list_orders()} == {
                    (2, 59000),
                    (3, 24),
                }
                assert client.shard("s2").submit_order("XYZ", "buy", 1, 23).reports[0].price == 23
                assert client.shard("s2").order_book("XYZ").bids[0].price == 24

        await asyncio.to_thread(trade)


async def test_an_old_report_keeps_the_decimals_of_its_time(venue, ops, shown):
    await shown.submit_order(BTC, "buy", 2, 100, tif="ioc")
    await ops.close_session(BTC)
    changed = await ops.get_instrument(BTC)
    changed.qty_decimals = 3
    await ops.update_instrument(changed, ["qty_decimals"])
    async with (
        AsyncClient(venue.endpoint, member="alice", units="display") as later,
        later.executions(1) as reports,
    ):
        assert (await anext(reports)).order_qty == 2


async def test_the_blocking_client(venue):
    def trade():
        with Client(venue.endpoint, member="alice", units="display") as client:
            with client.executions() as reports, client.order_session() as session:
                assert client.submit_order(BTC, "buy", 2, 59000).reports[0].order_qty == 2
                assert next(reports).raw.order_qty == 2 * 10**8
                session.send([client.prepare_order(BTC, "buy", "0.5", 59000)])
            assert client.order_book(BTC).bids[0].qty == D("2.5")
        with Client(venue.endpoint, member="alice") as client, pytest.warns(UnitsWarning) as seen:
            client.submit_order(BTC, "buy", 2, "59000")
        assert seen.pop(UnitsWarning).filename == __file__

    await asyncio.to_thread(trade)


async def test_unnamed_units_warn_once_and_keep_their_meaning(venue, alice, recwarn):
    async with AsyncClient(venue.endpoint, member="bob", units="raw") as raw:
        await raw.submit_order(BTC, "buy", 9, "100")
    with mock.patch.object(alice, "_call", wraps=alice._call) as lookups:  # noqa: SLF001
        for symbol in ("ABC", "ABC", "NONE", BTC, BTC):
            outcome = await alice.submit_order(symbol, "buy", 2, "100")

    (text,) = [str(one.message) for one in recwarn if one.category is UnitsWarning]
    assert "quantity 2 counts smallest units, so it means 0.00000002 BTC-USD" in text
    assert (outcome.reports[0].order_qty, lookups.call_count) == (2, 3)


def test_only_the_first_symbols_are_looked_up():
    check = UnitsCheck(is_on=True)

    assert sum(check.claim(f"S{number}") for number in range(1000)) == 10


async def test_no_lookup_or_warning_hides_an_outcome(shown, alice, bob, caplog):
    with warnings.catch_warnings(action="error", category=UnitsWarning):
        assert not (await bob.submit_order(BTC, "buy", 2, "100")).is_rejected
    assert "smallest units" in caplog.text
    with mock.patch.object(AsyncClient, "_call", side_effect=DOWN):
        placed = await alice.submit_order(BTC, "buy", 2, "100")
        canceled = await shown.cancel_order(placed.cl_ord_id)
    assert canceled.ord_status.name == "CANCELED"
    assert "order_qty: 2" in repr(canceled)
    with pytest.raises(LookupError, match="the call succeeded"):
        _ = canceled.reports[0].order_qty


def test_every_signed_integer_of_the_api_has_a_known_unit():
    paths = (ROOT / "exchange/api/v1").glob("*_pb2.py")
    files = [importlib.import_module(f"exchange.api.v1.{path.stem}").DESCRIPTOR for path in paths]
    unconverted = {
        field.name
        for file in files
        for name, message in file.message_types_by_name.items()
        for field in message.fields
        if field.cpp_type == field.CPPTYPE_INT64 and name != "AccountLimits"
        if not (unit_of(field) or field.name.endswith(("_ns", "_ppm")))
    }
    assert unconverted == {
        "contract_multiplier",
        "expected_total",
        "expected_version",
        "face_value",
        "price_offset",
    }
