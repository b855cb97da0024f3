"""Services rebuild caches and checkpoints that they cannot read, and refuse other such data."""

from __future__ import annotations

import json
import sqlite3
from contextlib import closing

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from cli.local.shard_files import lay_out_shards, read_layout
from exchange.feeds.refdata.records import Record, UnreadableRecord
from exchange.model.versions.stored_format import Unreadable
from exchange.node.backup.service_files import read_tree
from exchange.services.audit.keyring import Keyring
from exchange.services.runtime import Position, Service
from exchange.services.runtime.folding.local_cache import open_cache
from exchange.services.runtime.history.tables import from_parquet, to_parquet
from exchange.services.surveillance.cases import Case
from tests.exchange.node_api.test_unreadable_records import alarms_of
from tests.service_rig import venue
from tests.waiting import eventually

NEWER = "has format version 7, but this release knows only version.* 1.*; run the release"


def sql(path, statement):
    with closing(sqlite3.connect(path)) as db, db:
        return db.execute(statement).fetchall()


async def idle(ctx):
    ctx.ready()
    await ctx.forever()


async def failure_at_restart(v, name):
    await v.restart(name)
    runner = v.host.runners[name]
    await runner.stop()
    error, runner.error = runner.error, None
    return str(error)


async def test_unreadable_caches_are_rebuilt_from_the_events(tmp_path):
    damages = {
        "format version 7": lambda path: sql(path, "PRAGMA user_version = 7"),
        "Expected `object`": lambda path: sql(path, """REPLACE INTO checkpoint VALUES (1, '[]')"""),
        "not a database": lambda path: path.write_bytes(b"junk" * 1000),
    }
    async with venue(tmp_path, "marketdata", "itch") as v:
        await v.client("alice").submit_order("ABC", "buy", 3, "100")
        await v.client("bob").submit_order("ABC", "sell", 3, "100")
        await v.caught_up()
        for problem, damage in damages.items():
            for name, file in (("marketdata", "tape.sqlite"), ("itch", "feed.sqlite")):
                await v.stop(name)
                damage(path := v.context(name).data_dir / file)
                await v.restart(name)
                assert problem in v.context(name).alarms["rebuilt"]
                assert v.context(name).state == "running"
                assert sql(path, "PRAGMA user_version") == [(1,)]
                assert path.with_name(f"{file}.unreadable").exists()
            assert [bar.volume for bar in await v.operator().candles("ABC")] == ["3"]
        backed_up = [name for name, _ in read_tree("", tmp_path / "services/marketdata")]
        assert sorted(backed_up) == ["ports.json", "tape.sqlite"]

        await v.operator().define_index("TOP", ["ABC"])
        await v.admin.put_record("marketdata.index", "TOP", b'{"format": 7}')
        await v.client("alice").submit_order("ABC", "buy", 1, "101")
        await v.client("bob").submit_order("ABC", "sell", 1, "101")
        assert "version 7" in await eventually(lambda: alarms_of(v, "marketdata").get("record TOP"))
        assert [one.name for one in await v.operator().indices()] == ["TOP"]


async def test_a_cache_that_turns_out_damaged_is_rebuilt_at_the_restart(tmp_path):
    async def run(ctx):
        cache, _ = open_cache(ctx, "cache.sqlite", "CREATE TABLE IF NOT EXISTS rows (a);", dict)
        counts.append(cache.db.execute("SELECT count(*) FROM rows").fetchone()[0])
        cache.db.execute("INSERT INTO rows VALUES (1)")
        cache.db.commit()
        await idle(ctx)

    counts = []
    async with venue(tmp_path, demo=False, s=Service(run)) as v:
        await v.stop("s")
        path = v.context("s").data_dir / "cache.sqlite"
        path.write_bytes(path.read_bytes()[:-16384] + b"\xff" * 16384)
        await v.restart("s")
        await eventually(lambda: counts == [0, 0])
        v.host.runners["s"].error = None


async def test_an_unreadable_checkpoint_starts_over(tmp_path):
    async with venue(tmp_path, demo=False, s=Service(idle)) as v:
        ctx = v.context("s")
        path = ctx.data_dir / "checkpoint"
        assert not ctx.has_checkpoint
        for start, problem in ((b"x", "is damaged"), (b"lockstep checkpoint 7\n", "version 7")):
            await ctx.save_checkpoint(Position(1, 2), b"state")
            assert ctx.load_checkpoint() == (Position(1, 2), b"state")
            path.write_bytes(start + path.read_bytes())
            assert ctx.load_checkpoint() == (Position(), b"")
            assert problem in ctx.alarms["rebuilt"]
            assert ctx.has_checkpoint


async def test_surveillance_rebuilds_its_checkpoint_and_reports_unreadable_rows(tmp_path):
    async with venue(tmp_path, "surveillance") as v:
        await v.admin.emergency_close("makes the service save a checkpoint")
        await eventually(lambda: v.context("surveillance").stores[0].position.seq)
        await v.stop("surveillance")
        path = v.context("surveillance").data_dir / "store.sqlite"
        sql(path, "UPDATE surveillance_checkpoint SET state = x'5b5d'")
        await v.admin.put_record("surveillance.owners", "1", b'{"format": 7}')
        await v.restart("surveillance")
        await v.caught_up()

        ctx = v.context("surveillance")
        assert "checkpoint is damaged" in ctx.alarms["rebuilt"]
        assert await eventually(lambda: ctx.stores[0].position.seq)
        assert (
            len(json.loads(sql(path, "SELECT * FROM surveillance_checkpoint")[0][0])["markets"])
            == 3
        )
        assert "surveillance.owners '1'" in await eventually(
            lambda: alarms_of(v, "surveillance").get("lists")
        )
        ctx.records.put("surveillance.cases", "a/0000", Record(b'{"format": 7}', 1))
        with pytest.raises(UnreadableRecord, match="a/0000"):
            Case(ctx.directory, "a")


async def test_stores_rows_and_records_are_refused_by_name(tmp_path):
    async with venue(tmp_path, "clearing", "algos") as v:
        await v.caught_up()
        await v.stop("clearing")
        path = v.context("clearing").data_dir / "store.sqlite"
        sql(path, "REPLACE INTO clearing_state VALUES ('obligation', '1', '7')")
        assert "'obligation' row of clearing_state" in await failure_at_restart(v, "clearing")
        sql(path, "UPDATE service_state SET schema_version = 70")
        refusal = await failure_at_restart(v, "clearing")
        assert f"clearing store sqlite:///{path} has format version 70" in refusal
        assert "knows only versions 1 to" in refusal

        await v.admin.put_record("algos.parents", "p", b'{"format": 7}')
        assert "algos.parents 'p' has format version 7" in await failure_at_restart(v, "algos")


def test_key_and_layout_files_state_their_version(tmp_path):
    keys, layout = tmp_path / "keys.json", tmp_path / "data/shards.json"
    Keyring(keys).rotate(0)
    lay_out_shards(layout.parent, 2, 7001, single=True)
    for path, read in ((keys, Keyring), (layout, lambda path: read_layout(path.parent))):
        document = json.loads(path.read_text())
        assert document["format"] == 1
        path.write_text(json.dumps(document | {"format": 7}))
        with pytest.raises(Unreadable, match=f"{path} {NEWER}"):
            read(path)


def test_history_files_state_their_version():
    table, newer = pa.table({"seq": [1]}), pa.BufferOutputStream()
    pq.write_table(table.replace_schema_metadata({"lockstep.format": "7"}), newer)

    assert pq.read_metadata(pa.BufferReader(to_parquet(table))).metadata[b"lockstep.format"] == b"1"
    assert from_parquet(to_parquet(table)) == table
    with pytest.raises(Unreadable, match=NEWER):
        from_parquet(bytes(newer.getvalue()))
