"""Stores notice a database that went back in time, and work through a transaction pooler."""

from __future__ import annotations

import asyncio
import shutil
import socket
import sqlite3
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from dataclasses import replace
from functools import partial

import psycopg
import pytest
import sqlalchemy as sa

from cli.local.ports import free_port
from exchange.files import postgres as dumps
from exchange.files.live_copy import StoreError
from exchange.model.store.namespaces import COMMITS
from exchange.node.backup.create import create_backup
from exchange.node.backup.restore import restore_node
from exchange.services.backup.poolers import dump_directly
from exchange.services.runtime import Service
from exchange.services.runtime.hosting import runner
from exchange.services.runtime.ipc import directory_lock
from exchange.services.runtime.ipc.directory_lock import directory_id
from exchange.services.runtime.state import commit_reports, durability
from exchange.services.runtime.state.store_errors import StoreUnavailable, StoreWentBack
from tests.conformance.postgres import pgbouncer, postgres
from tests.exchange.services.fix.rig import Trader
from tests.exchange.services.runtime.test_runtime import cross, idle
from tests.service_rig import venue
from tests.waiting import TIMEOUT_S, eventually

ADD, ALL = sa.text("INSERT INTO s_notes VALUES (1)"), sa.text("SELECT * FROM s_notes")


def create_notes(op):
    op.create_table("s_notes", sa.Column("n", sa.Integer))


def keeper(url=""):
    async def run(ctx):
        await ctx.open_store([create_notes], url)
        ctx.ready()
        await ctx.forever()

    return Service(run)


def sql(url, text):
    with psycopg.connect(url, autocommit=True) as db:
        cursor = db.execute(text)
        return cursor.description and cursor.fetchall()


class Failover:
    """A URL of two servers. The second gets nothing after `lag`, and takes over at `promote`."""

    def __init__(self, stack):
        self._stack, self._first = stack, stack.enter_context(ExitStack())
        self.primary = self._first.enter_context(postgres())
        self._port = free_port()
        hosts = f"host=127.0.0.1:{sa.make_url(self.primary).port}&host=127.0.0.1:{self._port}"
        self.url = f"postgresql://lockstep@/postgres?{hosts}&target_session_attrs=read-write"

    def lag(self):
        self._standby = self._stack.enter_context(postgres(self._port, self.primary))

    def promote(self):
        self._first.close()
        sql(self._standby, "SELECT pg_promote()")


@pytest.fixture
def pair(monkeypatch):
    monkeypatch.setattr(runner, "STANDBY_S", 0.1)
    with ExitStack() as stack:
        yield Failover(stack)


async def has_noticed(service, words="went back in time"):
    await eventually(
        lambda: service.context.state == "running" and "went back" in service.context.alarms,
        service.status,
    )
    assert not service.status().healthy
    assert any(words in notice for notice in service.status().notices)
    service.error = None


@pytest.mark.parametrize("witness", ["file", "log"])
async def test_an_older_copy_of_a_store_is_noticed_once(tmp_path, monkeypatch, witness):
    if witness == "log":
        monkeypatch.setattr(commit_reports, "PERIOD_S", 0.01)
    async with venue(tmp_path, demo=False, s=keeper()) as v:
        await v.stop("s")
        shutil.copy(store := tmp_path / "services/s/store.sqlite", tmp_path / "old")
        await v.restart("s")
        await v.context("s").stores[0].execute(ADD)
        assert v.host.runners["s"].status().healthy
        if witness == "log":
            # An earlier report can have a count from before the write.
            written = v.context("s").stores[0].commits.original
            reports = partial(commit_reports.reported_counts, v.context("s").records, "s")
            await eventually(lambda: any(one.commits >= written for one in reports().values()))
            (tmp_path / "services/s.commits").unlink()
        await v.stop("s")
        shutil.copy(tmp_path / "old", store)
        for _ in range(2):
            await v.restart("s")
            await has_noticed(v.host.runners["s"])
        monkeypatch.setattr(commit_reports, "ALARM_S", 0)
        await v.restart("s")
        status = v.host.runners["s"].status()
        assert (status.healthy, len(status.notices)) == (True, 1)


async def test_a_report_causes_no_further_report(tmp_path, monkeypatch):
    async def run(ctx):
        store = await ctx.open_store([create_notes])
        await store.execute(ADD)
        ctx.ready()
        async for page in ctx.events(store.position):
            await store.write(lambda _: None, position=page.position)
            await store.execute(ADD, is_routine=True)

    monkeypatch.setattr(commit_reports, "PERIOD_S", 0.01)
    monkeypatch.setattr(commit_reports, "REPORT_S", TIMEOUT_S)
    async with venue(tmp_path, demo=False, s=Service(run)) as v:
        ctx = v.context("s")
        count = ctx.stores[0].commits

        def reported():
            return [
                one.commits for one in commit_reports.reported_counts(ctx.records, "s").values()
            ]

        await eventually(lambda: reported() and count.original <= reported()[0] < count.commits)
        before = reported()
        await asyncio.sleep(0.2)
        assert reported() == before


async def test_a_change_before_a_crash_is_reported_after_it(tmp_path, monkeypatch):
    async with venue(tmp_path, demo=False, s=keeper()) as v:
        await (store := v.context("s").stores[0]).execute(ADD)
        monkeypatch.setattr(commit_reports, "PERIOD_S", 0.01)
        await v.crash("s")
        await eventually(lambda: v.context("s").records.count(COMMITS))
        (logged,) = commit_reports.reported_counts(v.context("s").records, "s").values()
        assert logged.commits >= store.commits.commits


@pytest.mark.conformance
async def test_doctor_hears_of_a_server_that_can_lose_commits(tmp_path, monkeypatch):
    async def finds(*words, serious=False):
        def matches():
            found = v.host.runners["s"].status().findings
            assert "secret" not in str(found)
            return len(found) == len(words) and all(
                word in one.problem and one.serious == serious
                for word, one in zip(words, found, strict=True)
            )

        await eventually(matches, v.host.runners["s"].status)

    def configure(setting):
        sql(url, f"ALTER SYSTEM SET {setting}")
        sql(url, "SELECT pg_reload_conf()")

    monkeypatch.setattr(durability, "PERIOD_S", 0.02)
    with postgres() as url:
        sql(url, "CREATE ROLE plain LOGIN; GRANT ALL ON SCHEMA public TO plain")
        plain = url.replace("lockstep@", "plain:secret@")
        async with venue(tmp_path, demo=False, s=keeper(plain)) as v:
            configure("synchronous_commit = off")
            await finds("synchronous_commit = off", serious=True)
            configure("synchronous_commit = on")
            await finds()
            with postgres(standby_of=url, streams=True):
                await finds("only asynchronous standbys")
                assert v.context("s").durability.servers == ("127.0.0.1", [], ["walreceiver"])
                configure("synchronous_standby_names = '*'")
                await finds()
                assert v.context("s").durability.servers == ("127.0.0.1", ["walreceiver"], [])
                sql(url, "GRANT pg_monitor TO plain")
                beside = ("127.0.0.1", ["127.0.0.1"], [])
                await eventually(lambda: v.context("s").durability.servers == beside)
                configure("synchronous_commit = local")
                await finds("synchronous_commit = local", serious=True)


@pytest.fixture
def eager(monkeypatch):
    monkeypatch.setattr(commit_reports, "PERIOD_S", 0.01)
    monkeypatch.setattr(commit_reports, "STEP_COMMITS", 1)


async def write_and_report(host, times=1):
    ctx = host.runners["s"].context
    for _ in range(times):
        await ctx.stores[0].execute(ADD)
    report = ctx.stores[0].commits.report
    await eventually(lambda: report in commit_reports.reported_counts(ctx.records, "s").values())


def clone(path):
    """Put a copy under the same name, as another host sees it. Open files stay the original's."""
    original = path.rename(path.with_name("original"))
    shutil.copytree(original, path)


def is_quiet(host):
    status = host.runners["s"].status()
    return status.healthy and not status.notices


@pytest.mark.parametrize("change", ["path", "host", "boot"])
async def test_a_moved_directory_is_no_loss_but_an_older_one_is(
    tmp_path, monkeypatch, eager, change
):
    async with venue(tmp_path, demo=False, s=keeper()) as v:
        await write_and_report(v.host)
        await v.host.stop()
        place = (tmp_path / "services").rename(
            tmp_path / ("moved" if change == "path" else "services")
        )
        if change == "host":
            monkeypatch.setattr(socket, "gethostname", lambda: "new-pod")
        for boot in range(3):
            if change == "boot":
                (tmp_path / "boot_id").write_text(str(boot))
                monkeypatch.setattr(directory_lock, "BOOT_ID", tmp_path / "boot_id")
            if boot == 1:
                shutil.copytree(place, tmp_path / "old")
            elif boot == 2:
                shutil.rmtree(place)
                (tmp_path / "old").rename(place)
            v.host = await v.start_services(config={"data_dir": place.name}, s=keeper())
            if boot < 2:
                assert is_quiet(v.host)
                await write_and_report(v.host)
                await v.host.stop()
        await has_noticed(v.host.runners["s"])


async def test_a_clone_with_its_own_store_is_not_compared_with_the_original(
    tmp_path, monkeypatch, eager
):
    async with venue(tmp_path, demo=False, s=keeper()) as v:
        await v.stop("s")
        shutil.copytree(tmp_path / "services", tmp_path / "copy")
        await v.restart("s")
        await write_and_report(v.host, 5)
        await v.stop("s")
        (tmp_path / "services").rename(tmp_path / "original")
        (tmp_path / "copy").rename(tmp_path / "services")
        monkeypatch.setattr(socket, "gethostname", lambda: "clone")
        other = await v.start_services(s=keeper())
        assert is_quiet(other)
        assert len({directory_id(one.shared.link.instance) for one in (v.host, other)}) == 2


@pytest.mark.parametrize("kind", ["files", "machine"])
async def test_a_clone_does_not_share_the_lease(tmp_path, monkeypatch, kind):
    async def actor(ctx):
        await ctx.lease()
        await idle(ctx)

    async with venue(tmp_path, demo=False, s=Service(actor)) as v:
        if kind == "files":
            clone(tmp_path / "services")
        else:  # same host name, device and inode, under another kernel's locks
            (tmp_path / "boot_id").write_text("other")
            monkeypatch.setattr(directory_lock, "BOOT_ID", tmp_path / "boot_id")
            monkeypatch.setattr(directory_lock.fcntl, "flock", lambda *_: None)
        other = await v.start_services(s=Service(actor))
        assert [one.runners["s"].context.state for one in (v.host, other)] == ["running", "standby"]


async def test_a_clones_commits_do_not_hide_the_originals_loss(tmp_path):
    url = f"sqlite:///{tmp_path}/shared.sqlite"
    async with venue(tmp_path, demo=False, s=keeper(url)) as v:
        clone(tmp_path / "services")
        other = await v.start_services(s=keeper(url))
        live = sqlite3.connect(tmp_path / "shared.sqlite")
        with closing(live), closing(sqlite3.connect(":memory:")) as old:
            live.backup(old)
            await (store := v.context("s").stores[0]).execute(ADD)
            old.backup(live)
        for _ in range(3):
            await other.runners["s"].context.stores[0].execute(ADD)
        with pytest.raises(StoreWentBack):
            await store.execute(ADD)
        await eventually(lambda: v.host.runners["s"].error)
        v.host.runners["s"].error = None


@pytest.mark.parametrize("lost", ["services/s", "services"])
@pytest.mark.parametrize("kind", ["original", "derived", "mixed"])
async def test_an_empty_store_is_a_loss_unless_it_is_derived(tmp_path, eager, lost, kind):
    service = keeper()
    if kind != "original":
        service = replace(service, rebuilds=True, keeps_originals=kind == "mixed")
    async with venue(tmp_path, demo=False, s=service) as v:
        await write_and_report(v.host)
        await v.host.stop()
        shutil.rmtree(tmp_path / lost)
        v.host = await v.start_services(s=service)
        await v.restart("s")
        status = v.host.runners["s"].status()
        (notice,) = status.notices
        assert status.healthy == (kind == "derived")
        assert ("rebuilt" if kind == "derived" else "s.database") in notice


@pytest.mark.parametrize("is_leased", [True, False])
async def test_a_second_copy_may_have_a_new_store_unless_it_takes_the_lease(
    tmp_path, eager, is_leased
):
    async def run(ctx):
        if is_leased:
            await ctx.lease()
        await keeper().run(ctx)

    async with venue(tmp_path, demo=False, s=Service(run)) as v:
        await write_and_report(v.host)
        await v.host.stop()
        v.host = await v.start_services(config={"data_dir": "other"}, s=Service(run))
        assert ("went back" in v.context("s").alarms) == is_leased


@pytest.mark.parametrize(
    "kind", ["sqlite", pytest.param("postgresql", marks=pytest.mark.conformance)]
)
async def test_a_lost_sites_store_is_refused_once_a_copy_has_taken_over(tmp_path, kind):
    urls = {}

    async def run(ctx):
        await ctx.lease()
        await keeper(urls.get(ctx.data_dir.parent.name, "")).run(ctx)

    async def move_to(place):
        await v.host.stop()
        v.host = await v.start_services(config={"data_dir": place}, s=Service(run))
        return v.host.runners["s"].status()

    with ExitStack() as stack:
        if kind == "postgresql":
            url = stack.enter_context(postgres())
            urls |= {name: f"{url.rpartition('/')[0]}/{name}" for name in ("services", "dr")}
            sql(url, "CREATE DATABASE services")
        async with venue(tmp_path, demo=False, s=Service(run)) as v:
            await v.stop("s")
            shutil.copytree(tmp_path / "services/s", tmp_path / "dr/s")
            if urls:
                sql(url, "CREATE DATABASE dr TEMPLATE services")
            await v.restart("s")
            count = v.context("s").stores[0].commits
            await eventually(lambda: commit_reports.report(v.admin, count))
            for _ in range(2):
                assert (await move_to("dr")).state == "running"
                assert "is stale" in str((await move_to("services")).alarms)
            (tmp_path / "services/s.commits").unlink()
            status = await move_to("services")
            assert (status.state, len(status.notices)) == ("running", 1)


@pytest.mark.parametrize("has_store", [True, False])
async def test_a_restored_venue_raises_no_alarm(tmp_path, eager, has_store):
    async with venue(tmp_path, demo=False, s=keeper()) as v:
        await v.stop("s")
        shutil.copytree(tmp_path / "services/s", tmp_path / "old")
        await v.restart("s")
        await write_and_report(v.host)
    backup = create_backup(tmp_path / "node", tmp_path / "backup")
    for folder in ("node", "services/s"):
        shutil.rmtree(tmp_path / folder)
    restore_node(backup, tmp_path / "node", backup.manifest.last_index, cluster_id="new", key="")
    if has_store:
        (tmp_path / "old").rename(tmp_path / "services/s")
    async with venue(tmp_path, demo=False, s=keeper()) as v:
        status = v.host.runners["s"].status()
        assert status.healthy
        assert ["restored" in one for one in status.notices] == [True] * (not has_store)


@pytest.mark.conformance
@pytest.mark.parametrize("is_running", [True, False])
async def test_an_emptied_database_is_noticed(tmp_path, monkeypatch, is_running):
    monkeypatch.setattr(runner, "STANDBY_S", 0.1)
    with postgres() as url:
        async with venue(tmp_path, "fix", config={"fix": {"database": url}}, s=keeper(url)) as v:
            trader = await Trader(v.endpoints["fix"], await v.api_key("alice")).logon()
            await trader.logout()
            store = v.context("s").stores[0]
            if not is_running:
                await v.host.stop()
            sql(url, "DROP SCHEMA public CASCADE; CREATE SCHEMA public")
            if is_running:
                with pytest.raises(StoreWentBack):
                    await store.rows(ALL)
                with pytest.raises(OSError):  # noqa: PT011
                    await trader.logon()
            else:  # another host, which knows only the log
                config = {"data_dir": "other", "fix": {"database": url}}
                v.host = await v.start_services("fix", config=config, s=keeper(url))
            for one in v.host.runners.values():
                await has_noticed(one, "is empty")
            trader.address = v.endpoints["fix"]
            with pytest.raises(OSError, match="ResetSeqNumFlag"):
                await trader.logon()


@pytest.mark.conformance
async def test_a_read_notices_a_failover_although_another_copy_wrote_more(tmp_path, pair):
    async with venue(tmp_path, demo=False, s=keeper(pair.url)) as v:
        other = await v.start_services(config={"data_dir": "other"}, s=keeper(pair.url))
        pair.lag()
        await (store := v.context("s").stores[0]).execute(ADD)
        pair.promote()
        for _ in range(3):
            await other.runners["s"].context.stores[0].execute(ADD)
        with pytest.raises(StoreWentBack):
            await store.rows(ALL)
        await has_noticed(v.host.runners["s"])
        assert b"".join(dump_directly("s", pair.url, {})).startswith(b"PGDMP")


@pytest.mark.conformance
@pytest.mark.parametrize("is_lossy", [True, False])
async def test_a_successor_notices_what_its_predecessor_lost(tmp_path, pair, is_lossy):
    async with venue(tmp_path, demo=False, s=keeper(pair.url)) as v:
        pair.lag()
        if is_lossy:
            await v.context("s").stores[0].execute(ADD)
        await v.stop("s")
        pair.promote()
        other = await v.start_services(config={"data_dir": "other"}, s=keeper(pair.url))
        assert ("went back" in other.runners["s"].context.alarms) == is_lossy


@pytest.mark.conformance
async def test_consumers_catch_up_and_fix_reuses_no_sequence_number(tmp_path, pair):
    names = "fix", "orders", "audit", "clearing"
    config = {name: {"database": pair.url} for name in names}
    async with venue(tmp_path, *names, config=config) as v:
        trader = await Trader(v.endpoints["fix"], await v.api_key("alice")).logon()
        pair.lag()
        await trader.ask("35=D|11=a|55=@|54=1|38=1|40=2|44=1", "150=0")
        await cross(v)
        seq = v.node.core.last_seq
        await eventually(lambda: all(v.context(x).stores[0].position.seq >= seq for x in names[1:]))
        pair.promote()
        await cross(v)
        trader.send("35=D|11=b|55=@|54=1|38=1|40=2|44=1")
        await trader.ended()

        async def is_refused():
            with pytest.raises(OSError) as refusal:  # noqa: PT011
                await trader.logon()
            return "ResetSeqNumFlag" in str(refusal.value)

        await eventually(is_refused)
        for name in names:
            await has_noticed(v.host.runners[name])
        await v.caught_up()
        await trader.logon(reset=True)
        await trader.logout()


@pytest.mark.conformance
async def test_a_connection_that_cannot_write_is_replaced(tmp_path, pair):
    async with venue(tmp_path, demo=False, s=keeper(pair.primary)) as v:
        store = v.context("s").stores[0]
        store.engine.dispose()  # so that both statements get the pool's only connection
        await store.execute(sa.text("SET default_transaction_read_only = on"))
        with pytest.raises(StoreUnavailable, match="read-only"):
            await store.execute(ADD)
        await eventually(lambda: v.context("s").stores not in ([], [store]))
        assert await v.context("s").stores[0].execute(ADD) == 1
        v.host.runners["s"].error = None


@pytest.mark.conformance
async def test_services_and_backups_work_with_a_transaction_pooler(tmp_path):
    names = "fix", "orders", "audit", "clearing", "identity", "funding", "surveillance"
    with postgres() as direct, pgbouncer(direct) as url:
        async with venue(tmp_path, *names, config={x: {"database": url} for x in names}) as v:
            trader = await Trader(v.endpoints["fix"], await v.api_key("alice")).logon()
            for number in range(12):  # psycopg would prepare a statement at its sixth use
                await trader.ask(f"35=D|11=o{number}|55=@|54=1|38=1|40=2|44=1", "150=0")
                await cross(v)
                await v.caught_up()
            await trader.logout()
        assert sql(url, "SHOW idle_in_transaction_session_timeout") == [("0",)]
        with pytest.raises(StoreError, match="direct_urls"):
            next(dump_directly("fix", url, {}))
        tables = {"backup": {"direct_urls": {dumps.address(url): direct}}}
        assert b"fix_log" in b"".join(dump_directly("fix", url, tables))


@pytest.mark.conformance
def test_one_of_several_loads_wins_and_a_failed_one_leaves_nothing():
    with postgres() as url:
        sql(url, "CREATE TABLE t AS SELECT generate_series(1, 100000) AS n")
        dump = b"".join(dumps.dump("s", url))
        sql(url, "DROP TABLE t")
        with pytest.raises(StoreError, match="end of file"):
            dumps.load(url, [dump[: len(dump) // 2]])
        sql(url, "CREATE VIEW t AS SELECT 1")
        with pytest.raises(StoreError, match="already exists"):
            dumps.load(url, [dump])
        sql(url, "DROP VIEW t")
        assert dumps.is_empty(url)
        with ThreadPoolExecutor() as pool:
            won = pool.map(lambda _: dumps.load(url, [dump], "INSERT INTO t VALUES (0)"), range(3))
        assert sorted(won) == [False, False, True]
        assert sql(url, "SELECT count(*) FROM t") == [(100_001,)]


@pytest.mark.conformance
def test_a_load_that_fails_after_large_objects_leaves_nothing():
    with postgres() as url:
        sql(url, "CREATE TABLE t AS SELECT 'COMMIT;' AS word, lo_from_bytea(0, 'x') AS object")
        dump = b"".join(dumps.dump("s", url))
        sql(url, "SELECT lo_unlink(object) FROM t; DROP TABLE t")
        with pytest.raises(StoreError, match="division by zero"):
            dumps.load(url, [dump], "SELECT 1 / 0")
        assert dumps.is_empty(url)
        assert dumps.load(url, [dump])
        assert sql(url, "SELECT word, lo_get(object) FROM t") == [("COMMIT;", b"x")]
