"""Released migrations are frozen, and no stored format changes without its version."""

from __future__ import annotations

import gzip
import json
import os
import re
from functools import partial
from pathlib import Path

import pytest
import sqlalchemy as sa
from alembic.autogenerate import compare_metadata
from alembic.migration import MigrationContext

from exchange.config.cold_config import SERVICES as COLD_SERVICES
from exchange.services.runtime.cold.catalog import create_catalog
from exchange.services.runtime.state.store import Store
from tests.compatibility.interfaces import breaks
from tests.compatibility.stored_formats import STORES, document_shapes, module_of
from tests.compatibility.visitor import extract
from tests.tidy_source import ROOT

HERE = Path(__file__).parent
_UNCHANGED = dict.fromkeys(("algos", "audit", "fix", "webhooks"), (1, 0))
RELEASED_STORES = {
    "0.2.0": {**_UNCHANGED, "clearing": (2, 0), "identity": (1, 0), "surveillance": (2, 0)},
    "0.3.0": {
        **_UNCHANGED,
        "clearing": (3, 0),
        "consolidator": (1, 0),
        "funding": (2, 0),
        "identity": (1, 4),
        "orders": (1, 0),
        "surveillance": (2, 1),
    },
    "0.4.0": {
        **_UNCHANGED,
        "audit": (1, 1),
        "clearing": (4, 1),
        "consolidator": (1, 0),
        "funding": (3, 0),
        "identity": (1, 5),
        "orders": (2, 1),
        "surveillance": (2, 1),
    },
    "0.5.0": {
        **_UNCHANGED,
        "audit": (1, 1),
        "clearing": (5, 1),
        "consolidator": (1, 0),
        "funding": (3, 1),
        "identity": (1, 10),
        "orders": (2, 1),
        "surveillance": (2, 2),
    },
}
"""Each store's version and number of additions."""


def additions_of(store):
    catalog = [partial(create_catalog, store)] if store in COLD_SERVICES else []
    return [*catalog, *getattr(module_of(store), "ADDITIONS", ())]


def schema_of(engine):
    found = sa.inspect(engine)
    return {
        table: (
            [(one["name"], str(one["type"]), one["nullable"]) for one in found.get_columns(table)],
            found.get_pk_constraint(table),
            sorted((one["name"], one["column_names"]) for one in found.get_indexes(table)),
            found.get_unique_constraints(table),
        )
        for table in found.get_table_names()
        if table != "service_state"
    }


async def migrated(name, path, *versions, additions=0):
    """The schema of a database after migrating to each of the versions in turn."""
    store = Store(name, f"sqlite:///{path}")
    try:
        for version in versions:
            await store.migrate(module_of(name).MIGRATIONS[:version])
            steps = additions_of(name)
            await store.extend(steps if version is None else steps[:additions])
        return schema_of(store.engine)
    finally:
        await store.close()


async def check_migrations(name, path, version, additions, scratch):
    schema = await migrated(name, path)

    assert schema
    assert await migrated(name, scratch / "old", version, additions=additions) == schema
    assert await migrated(name, path, None) == await migrated(name, scratch / "new", None)


@pytest.fixture(scope="module")
def released(tmp_path_factory):
    folder = tmp_path_factory.mktemp("released")
    for release in RELEASED_STORES:
        extract(HERE / release / "killed.tar.xz", folder / release, ".sqlite")
    return folder


@pytest.mark.parametrize(
    ("release", "name"), [(one, name) for one, names in RELEASED_STORES.items() for name in names]
)
async def test_released_migrations_give_the_released_schema(release, name, released, tmp_path):
    file = "surveillance/webhooks.sqlite" if name == "webhooks" else f"{name}/store.sqlite"
    path = released / release / "data/services" / file
    await check_migrations(name, path, *RELEASED_STORES[release][name], tmp_path)


async def test_released_migrations_give_the_order_stores_of_a_sharded_venue(tmp_path):
    """Only a store that is split by shard has version 3."""
    extract(HERE / "0.5.0/sharded.tar.xz", tmp_path, "/orders/")
    for place in ("data", "data/shards/s2"):
        folder = tmp_path / place / "services/orders"
        await check_migrations("orders", folder / "store.sqlite", 3, 1, folder)


@pytest.mark.parametrize("name", STORES)
async def test_migrating_from_each_version_gives_the_live_schema(name, tmp_path):
    module = module_of(name)
    live = [one for one in vars(module).values() if isinstance(one, sa.TableClause)]
    for version in range(len(module.MIGRATIONS) + 1):
        schema = await migrated(name, tmp_path / str(version), version, None)
        assert schema == await migrated(name, tmp_path / "0")
        for table in live:
            assert {one[0] for one in schema[table.name][0]} == set(table.c.keys())
    engine = sa.create_engine(f"sqlite:///{tmp_path}/0", poolclass=sa.NullPool)
    for metadata in {one.metadata for one in live if isinstance(one, sa.Table)}:
        with engine.connect() as db:
            options = {
                "include_name": lambda table, *_: table not in {"service_state", f"{name}_cold"}
            }
            assert compare_metadata(MigrationContext.configure(db, opts=options), metadata) == []


@pytest.mark.parametrize("name", STORES)
def test_no_migration_uses_a_live_table(name):
    module = module_of(name)
    for migration in (*module.MIGRATIONS, *getattr(module, "ADDITIONS", ())):
        used = [getattr(module, word, None) for word in migration.__code__.co_names]
        assert not [one for one in used if isinstance(one, sa.TableClause | sa.MetaData)]


def test_the_manual_has_the_version_of_every_store():
    rows = re.findall(
        r"\| `(\w+)` store \| (\d+) \|", (ROOT / "docs/internals/formats.md").read_text()
    )
    sources = (ROOT / "exchange").rglob("*.py")

    assert dict(rows) == {name: str(len(module_of(name).MIGRATIONS)) for name in STORES}
    assert sum("\nMIGRATIONS = " in path.read_text() for path in sources) == len(STORES)


def test_stored_documents_change_only_with_their_version():
    """After a new version, LOCKSTEP_REWRITE_GOLDEN=1 adds its forms to the pinned ones."""
    path = HERE / "stored_documents.json.gz"
    now = document_shapes()
    pinned = json.loads(gzip.decompress(path.read_bytes()))
    if os.environ.get("LOCKSTEP_REWRITE_GOLDEN"):
        pinned = now | pinned
        path.write_bytes(gzip.compress(json.dumps(pinned, indent=1).encode(), mtime=0))

    assert list(breaks({key: pinned[key] for key in now}, now)) == []


@pytest.mark.parametrize(
    "path", sorted(HERE.glob("*/documents.json.gz")), ids=lambda path: path.parent.name
)
def test_released_documents_keep_every_field_until_their_version_changes(path):
    """The pinned forms lack the optional fields that were added within a version."""
    released = json.loads(gzip.decompress(path.read_bytes()))
    now = document_shapes()
    versions = {key.partition(":")[0] for key in now}
    current = {key: form for key, form in released.items() if key.partition(":")[0] in versions}

    assert current
    assert list(breaks(current, now)) == []
