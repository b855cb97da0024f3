"""`exchange service move-stores`: its refusals, crashes at each step, and released venues."""

from __future__ import annotations

import shutil
import sqlite3
import tomllib
from contextlib import closing

import psycopg
import pytest
from click.testing import CliRunner

from cli.exchange import main
from cli.recovery import move_stores
from exchange.services.runtime.ipc import directory_lock
from exchange.services.runtime.moving import store_move
from exchange.services.runtime.state import moved_files
from exchange.services.runtime.state.store import Store
from exchange.services.runtime.state.store_errors import CannotOpenStore
from tests.cli.conftest import own_settings  # noqa: F401
from tests.compatibility import test_venues, visitor
from tests.conformance.postgres import postgres

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(600)]

CONFIG = """# Ours.
data_dir = "data/services"

[fix]  # the gateway
database = ""
"""


class Crash(BaseException):
    pass


def move(url, config, *more, code=0):
    words = ["service", "move-stores", url, "--config", str(config), *map(str, more)]
    result = CliRunner().invoke(main, words, catch_exceptions=False)
    assert bool(result.exit_code) == bool(code), result.output
    return result.output


def query(url, sql):
    with psycopg.connect(url, autocommit=True) as db:
        cursor = db.execute(sql)
        return cursor.fetchall() if cursor.description else []


def change(config, service, sql):
    with closing(sqlite3.connect(config.parent / f"data/services/{service}/store.sqlite")) as db:
        db.executescript(sql)


@pytest.fixture
def config(tmp_path):
    """Of the services that release 0.4.0 left behind at kill -9."""
    visitor.extract(test_venues.RELEASE.with_name("0.4.0") / "killed.tar.xz", tmp_path, "services/")
    (tmp_path / "services.toml").write_text(CONFIG)
    return tmp_path / "services.toml"


@pytest.fixture
def url():
    with postgres() as url:
        yield url


def test_a_refusal_changes_nothing(config, url, monkeypatch):
    monkeypatch.setattr(directory_lock, "LOCK_S", 0.1)
    with closing(directory_lock.DirectoryLock(config.parent / "data/services")):
        assert "stop them first" in move(url, config, code=1)
        assert "identity" in move(url, config, "--dry-run")
        assert "still in use" in move(url + "typo", config, "--dry-run", code=1)
    assert "postgresql://" in move("sqlite:///all.sqlite", config, code=1)
    assert "does not exist" in move(url, config, "--data", config.parent / "typo", code=1)
    assert "still in use" in move(url + "typo", config, code=1)
    query(url, "CREATE TABLE shop (n int)")
    assert "table shop" in move(url, config, code=1)
    assert "table shop" in move(url, config, "--dry-run", code=1)
    query(url, "DROP TABLE shop")
    change(config, "orders", "CREATE TABLE mine (n)")
    assert "mine.n" in move(url, config, code=1)
    change(config, "orders", "DROP TABLE mine; INSERT INTO orders_horizons VALUES (9, 'x', 'soon')")
    assert "soon" in move(url, config, code=1)
    assert not query(url, "SELECT 1 FROM pg_tables WHERE schemaname = 'public'")
    assert not list(config.parent.rglob("*.moved"))
    assert config.read_text() == CONFIG


def test_the_stores_of_a_second_directory_join_only_on_request(config, url):
    other = config.with_name("other.toml")
    other.write_text('data_dir = "other"')
    for name in ("other", "copy"):
        shutil.copytree(config.parent / "data/services/orders", config.parent / name / "orders")
    shutil.rmtree(config.parent / "data/services/orders")
    move(url, config)
    assert "--join" in move(url, other, code=1)
    assert "orders: " in move(url, other, "--join")
    copy = "--data", config.parent / "copy"
    assert "already has a store of orders" in move(url, other, "--join", *copy, code=1)


@pytest.mark.parametrize(
    ("module", "step", "count"),
    [
        (store_move, "copy_table", 30),
        (moved_files, "write_durably", 0),
        (moved_files, "write_durably", 5),
        (store_move, "set_queue_aside", 0),
        (move_stores, "edited", 0),
    ],
)
async def test_a_repeat_finishes_an_interrupted_move(
    config, url, monkeypatch, *, module, step, count
):
    change(config, "orders", "CREATE TABLE orders_pages_before_7 AS SELECT * FROM orders_pages")
    with closing(sqlite3.connect(config.parent / "data/services/fix/store.sqlite")) as db:
        ((unapplied,),) = db.execute("SELECT next_out FROM fix_sessions")
    original, calls = getattr(module, step), iter(range(count))

    def crash(*args, **options):
        if next(calls, None) is None:
            raise Crash
        return original(*args, **options)

    with monkeypatch.context() as patch, pytest.raises(Crash):  # noqa: PT012
        patch.setattr(module, step, crash)
        move_stores.move_stores(url, config, None, print, joins=False)
    move(url, config)
    assert "already" in move(url, config)

    assert tomllib.loads(config.read_text()) == {
        "data_dir": "data/services",
        "database": url,
        "fix": {},
    }
    assert all(comment in config.read_text() for comment in ("# Ours.", "# the gateway"))
    assert query(url, "SELECT next_out FROM fix_sessions")[0][0] > unapplied
    assert query(url, "SELECT count(*) FROM webhooks_surveillance") == [(1,)]
    assert query(url, "TABLE orders_pages_before_7") == query(url, "TABLE orders_pages") != []
    (last,) = query(url, "SELECT max(number) + 1 FROM funding_payments")
    assert query(url, "INSERT INTO funding_payments (id) VALUES ('x') RETURNING number") == [last]
    former = Store("identity", f"sqlite:///{config.parent}/data/services/identity/store.sqlite")
    with pytest.raises(CannotOpenStore, match="has moved to PostgreSQL"):
        await former.migrate([])
    await former.close()


@pytest.mark.parametrize(
    ("release", "shape"),
    [
        ("0.2.0", "killed"),
        ("0.3.0", "encrypted"),
        ("0.4.0", "encrypted"),
        ("0.4.0", "cold"),
        ("0.5.0", "encrypted"),
    ],
)
def test_a_released_venue_gives_its_answers_after_a_move(
    release, shape, url, tmp_path, monkeypatch
):
    visit = visitor.visit

    def move_and_visit(folder, *args):
        move(url, folder / "data/services.toml", "--data", folder / "data/services")
        return visit(folder, *args)

    for reads_sqlite in ("check_trade_indexes", "unread_parts"):
        monkeypatch.setattr(test_venues, reads_sqlite, lambda *_: None)
    monkeypatch.setattr(visitor, "visit", move_and_visit)
    test_venues.test_a_released_venue_has_its_content_and_gives_the_released_answers(
        release, shape, tmp_path
    )
    assert query(url, "SELECT 1 FROM audit_blocks")
    assert shape != "cold" or query(url, "SELECT 1 FROM clearing_cold")
