"""Check that this build has read everything that a release moved to the bucket."""

from __future__ import annotations

import tarfile
from contextlib import closing, contextmanager

import sqlalchemy as sa

from exchange.config.cold_config import ColdConfig
from exchange.services.clearing.books.cold import ACCOUNT_TRADES, ALL_TRADES, INSTRUMENT_TRADES
from exchange.services.orders.trades import COLD_IDS
from exchange.services.runtime.cold.catalog import catalog_of
from exchange.services.runtime.cold.lists import Cold, Span
from exchange.services.runtime.cold.objects import Objects


@contextmanager
def _connect(bucket, service):
    """A connection to a service's store that can read its moved rows."""
    path = bucket.folder.parent / f"data/services/{service}/store.sqlite"
    engine = sa.create_engine(f"sqlite:///{path}", poolclass=sa.NullPool)
    config = ColdConfig("s3://lockstep/cold", bucket.endpoint)
    with closing(Objects(service, config, "")) as objects, engine.connect() as db:
        yield db.execution_options(cold=Cold(catalog_of(service), objects))


def check_trade_indexes(bucket):
    """The recorded questions do not reach all of these indexes. Each must list every trade."""
    every_id = [(number,) for number in range(1, 100)]
    with _connect(bucket, "clearing") as db:
        trade_ids = [row[0] for row in ALL_TRADES.scan(db, Span())]
        assert len(trade_ids) > 10
        for index in (ACCOUNT_TRADES, INSTRUMENT_TRADES):
            assert [row[0] for row in index.scan(db, every_id, Span())] == trade_ids
    with _connect(bucket, "orders") as db:
        assert [row[0] for row in COLD_IDS.scan(db, Span())] == trade_ids


def unread_parts(bucket, archive):
    """The key and offset of each recorded chunk, log segment and history file that was not read."""
    parts = set()
    for service in ("audit", "orders", "clearing"):
        with _connect(bucket, service) as db:
            chunks = db.execute(catalog_of(service).select()).all()
        assert chunks, service
        parts.update((f"cold/stores/{service}/{row.object.hex()}", row.start) for row in chunks)
    with tarfile.open(archive) as file:
        names = [member.name for member in file if member.isfile()]
    for prefix in ("bucket/archive/", "bucket/history/"):
        keys = [name.removeprefix("bucket/") for name in names if name.startswith(prefix)]
        assert keys, prefix
        parts.update((key, 0) for key in keys)
    return parts - bucket.reads
