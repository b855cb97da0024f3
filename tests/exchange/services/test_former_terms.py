"""Two trades of 500, then four quantity decimals, a new ISIN and a new symbol."""

from __future__ import annotations

import csv
import json
from contextlib import aclosing
from decimal import Decimal

import pytest
from lxml import etree

from cli.local.ports import free_port
from exchange.client import ClientError, instrument
from exchange.client.messages import Instrument
from exchange.config.node_config import OuchConfig
from exchange.feeds.refdata.instrument_versions import InstrumentVersions
from exchange.services.kafka.records import TOPICS
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.fix.rig import Trader
from tests.exchange.services.reporting.test_reports import ALICE, BOB
from tests.exchange.services.test_sharded import both
from tests.ouch_rig import OuchClient, enter, ouch_endpoint
from tests.service_rig import venue
from tests.waiting import eventually

OLD_ISIN, NEW_ISIN = "US00180G2057", "US00180G3048"


async def trade(v, buyer, seller, symbol="OLD", qty="500"):
    await v.client(seller).submit_order(symbol, "sell", qty, "100")
    await v.client(buyer).submit_order(symbol, "buy", qty, "100")


async def listed(v):
    terms = {"currency": "USD", "mic": "XLOC", "tick_size": "0.01", "isin": OLD_ISIN}
    await v.admin.create_instrument(instrument("OLD", "equity", **terms))
    await v.admin.open_session("OLD")


async def change_terms(v):
    changed = Instrument(symbol="OLD", qty_decimals=4, isin=NEW_ISIN)
    await v.admin.update_instrument(changed, ["qty_decimals", "isin"])
    await v.admin.rename_instrument("OLD", "NEW")


async def before_and_after(v):
    await listed(v)
    await trade(v, "alice", "bob")
    await trade(v, "bob", "alice")
    await change_terms(v)
    await trade(v, "alice", "bob", "NEW", "2")


async def kafka_trades(ctx):
    found = []
    async with aclosing(ctx.events(0)) as pages:
        while len(found) < 3:
            found += TOPICS["trades"]((await anext(pages)).batches, ctx.directory)
    return [f"{one['symbol']} {one['qty']}" for one in found]


async def test_history_and_reports(tmp_path):
    """The basic profile needs no party data."""
    config = {
        "history": {"flush_s": 0.05},
        "reporting": {"default_capacity": "DEAL", "profile": "basic"},
    }
    async with venue(tmp_path, "history", "reporting", config=config) as v:
        for member, lei in (("alice", ALICE), ("bob", BOB)):
            await exctl(v, "member", "update", member, "--lei", lei)
        await before_and_after(v)

        async def report(kind):
            return await exctl(v, "report", kind, "--from", "-1h", "--member", "alice")

        document = etree.fromstring((await report("transactions")).encode())
        isins = [one[0].text for one in document.iter("{*}FinInstrm")]
        assert isins == [OLD_ISIN, OLD_ISIN, NEW_ISIN]
        assert [one.text for one in document.iter("{*}Unit")] == ["500", "500", "2"]
        assert (await report("orders")).count(OLD_ISIN) == 4
        events = map(json.loads, (await report("lifecycle")).splitlines())
        fills = [(one["symbol"], one["tradeQuantity"]) for one in events if "tradeID" in one]
        assert fills == [("OLD", "500"), ("OLD", "500"), ("NEW", "2")]
        assert (await report("order-to-trade")).splitlines()[1:] == [
            "alice,NEW,1,1,0.00,2,2,0.00",
            "alice,OLD,2,2,0.00,1000,1000,0.00",
        ]
        for query in (
            "SELECT symbol, sum(qty)::INT FROM trades GROUP BY 1 ORDER BY 1",
            "SELECT symbol, (sum(order_qty) / 2)::INT FROM orders WHERE kind = 'trade' GROUP BY 1",
        ):
            rows = (await exctl(v, "-o", "csv", "history", "query", query)).splitlines()[1:]
            assert sorted(rows) == ["NEW,2", "OLD,1000"]
        query = "SELECT sum(volume)::INT FROM candles"
        assert (await exctl(v, "-o", "csv", "history", "query", query)).splitlines()[1:] == ["1002"]


@pytest.mark.slow
async def test_readers_that_start_after_a_restart_and_a_fork(tmp_path):
    async with venue(tmp_path) as v:
        await before_and_after(v)
        with pytest.raises(ClientError, match=r"(?i)position"):
            await v.admin.update_instrument(Instrument(symbol="NEW"), ["qty_decimals"])
        point = v.fork_point()
        await v.admin.rename_instrument("NEW", "LOST")
        await v.fork(point)
        await v.restart_node()

        async def check_trades():
            rows = json.loads(await exctl(v, "-o", "json", "trades", "NEW"))["trades"]
            assert [row.get("former_terms", {}).get("symbol") for row in rows] == [
                None,
                "OLD",
                "OLD",
            ]
            rows = (await exctl(v, "-o", "csv", "trades", "NEW")).splitlines()[1:]
            assert [row.split(",")[3] for row in rows] == ["2", "500", "500"]

        await check_trades()
        entries = await exctl(v, "-o", "csv", "ledger", "show", "alice")
        assert (entries.count("alice +500 OLD"), entries.count("alice -50000 USD")) == (1, 1)
        async with v.admin.trades("NEW", 1) as trades:
            first = await anext(trades)
        assert (first.symbol, first.qty, first.former_terms.isin) == ("NEW", 500, OLD_ISIN)
        async with v.client("alice").executions(1) as reports:
            assert (await anext(reports)).former_terms.symbol == "OLD"
        host = await v.start_services("marketdata", config={"data_dir": "late"})
        ctx = host.runners["marketdata"].context
        assert await kafka_trades(ctx) == ["OLD 500", "OLD 500", "NEW 2"]
        await check_trades()
        assert sum(int(one.volume) for one in await v.admin.candles("NEW")) == 1002_0000


async def test_the_days_orders_keep_their_decimals(tmp_path):
    async with venue(tmp_path) as v:
        await before_and_after(v)
        listed = await exctl(v, "order", "list", "--member", "alice", "-o", "csv")
        rows = csv.DictReader(listed.splitlines())
        assert [Decimal(row["qty"]) for row in rows] == [500, 500, 2]
        shown = await exctl(v, "order", "show", "--member", "alice", "--order-id", "2", "-o", "csv")
        assert Decimal(next(csv.DictReader(shown.splitlines()))["qty"]) == 500


async def test_the_terms_outlive_pruning(tmp_path):
    async with venue(tmp_path) as v:
        await listed(v)
        seq = (await v.admin.status()).last_seq
        await change_terms(v)
        await v.prune()
        directory = v.node.core.directory
        then = directory.named_at("NEW", seq)
        assert (then.symbol, then.qty_decimals, then.isin) == ("OLD", 0, OLD_ISIN)
        assert directory.named_at("OLD", v.node.core.last_seq).symbol == "NEW"


async def test_a_symbol_that_returns_to_a_shard_leaves_a_record_of_its_former_terms(tmp_path):
    async with both(tmp_path) as v:
        await v.admin.move_symbol("ABC", "s2")
        await v.admin.move_symbol("ABC", "s1")
        assert not await v.admin.list_records("instrument.former")

        before = v.node.core.last_seq
        await v.admin.move_symbol("ABC", "s2")
        await v.admin.update_instrument(Instrument(symbol="ABC", isin=NEW_ISIN), ["isin"])
        await v.client("alice").submit_order("ABC", "buy", 1, "100")
        await v.admin.move_symbol("ABC", "s1")

        # This is all that a reader has after a restart.
        directory, versions = v.node.core.directory, InstrumentVersions()
        versions.load(directory.records)
        number = directory.instrument_by_symbol("ABC").instrument_id
        assert versions.at(number, before).isin == ""
        assert versions.changed_seq < directory.versions.changed_seq  # before the order arrives


async def lose_terms(v):
    """Returns the records as a backup has them."""
    records = await v.admin.list_records("instrument.former")
    for record in records:
        await v.admin.put_record(record.namespace, record.key, b"?")
    await v.restart_node()
    return records


async def repair_terms(v, records):
    for record in records:
        value = json.loads(record.value) | {"until_seq": record.version}
        await v.admin.put_record(record.namespace, record.key, json.dumps(value).encode())


@pytest.mark.parametrize("is_damaged", [False, pytest.param(True, marks=pytest.mark.slow)])
async def test_fix_reports_that_are_sent_late(tmp_path, is_damaged):
    config = {"fix": {"listen": f"127.0.0.1:{free_port()}"}}
    async with venue(tmp_path, "fix", secure=True, config=config) as v:
        await listed(v)
        fix = await Trader(v.endpoints["fix"], await v.api_key("alice")).logon()
        await fix.ask("35=D|55=OLD|54=1|40=2|38=500|44=100|11=a", "150=0")
        await fix.logout()
        await v.client("bob").submit_order("OLD", "sell", 500, "100")
        await trade(v, "bob", "alice")
        await change_terms(v)
        records = await lose_terms(v) if is_damaged else []
        await v.restart("fix")
        await eventually(lambda: v.context("fix").directory.instrument_by_symbol("NEW"))
        if is_damaged:
            await fix.logon()
            assert "instrument.former" in await fix.ended()
            await repair_terms(v, records)
            await v.caught_up()
        await fix.logon()
        await fix.expect("150=F|11=a|55=OLD|32=500|38=500|14=500")
        await fix.ask("35=D|55=NEW|54=1|40=2|38=0.5|44=100|11=b", "150=0|55=NEW|38=0.5")


async def test_an_ouch_replay_repeats_the_former_symbol(tmp_path):
    node = {"ouch": OuchConfig("127.0.0.1:0", cancel_on_disconnect=False)}
    async with venue(tmp_path, node=node) as v:
        first = await OuchClient.connect(await ouch_endpoint(v.admin), "alice")
        v.cleanup.callback(first.close)
        start_of_day = await first.next()
        accepted = await first.ask(enter("a", "B", 100))
        await v.admin.rename_instrument("ABC", "NEW")
        records = await lose_terms(v)
        refused = await OuchClient.connect(
            await ouch_endpoint(v.admin), "alice", session=first.session, sequence=1
        )
        v.cleanup.callback(refused.close)
        with pytest.raises(ConnectionAbortedError, match=r"instrument\.former"):
            await refused.take(2)
        await repair_terms(v, records)
        await v.restart_node()
        again = await OuchClient.connect(
            await ouch_endpoint(v.admin), "alice", session=first.session, sequence=1
        )
        v.cleanup.callback(again.close)
        assert await again.take(2) == [start_of_day, accepted]
