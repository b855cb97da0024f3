"""Keep `pg_dump` away from a transaction pooler, whose sessions it would leave unusable."""

from __future__ import annotations

import importlib.util
from collections.abc import Iterator, Mapping
from typing import Any

from exchange.files import postgres
from exchange.files.live_copy import StoreError


def dump_directly(service: str, url: str, tables: Mapping[str, Any]) -> Iterator[bytes]:
    """As `postgres.dump`, from the `direct_url`."""
    yield from postgres.dump(service, direct_url(service, url, tables))


def direct_url(service: str, url: str, tables: Mapping[str, Any]) -> str:
    """Where to dump a database, by the tables of a services.toml. Raises StoreError."""
    address = postgres.address(url)
    direct_urls: Mapping[str, str] = tables.get("backup", {}).get("direct_urls", {})
    url = direct_urls.get(address, url)
    if importlib.util.find_spec("psycopg") and _shares_sessions(url):
        raise StoreError(
            f"cannot dump {service}.database through a transaction pooler; name the server in "
            f'services.toml: backup.direct_urls."{address}" = "postgresql://USER@HOST/NAME"'
        )
    return url


def _shares_sessions(url: str) -> bool:
    """Two connections of their own have two server processes, which never change."""
    import psycopg

    url = postgres.libpq_url(url)
    try:
        with (
            psycopg.connect(url, autocommit=True, connect_timeout=10) as first,
            psycopg.connect(url, autocommit=True, connect_timeout=10) as second,
        ):
            turns = (first, second, second, first)
            a, b, c, d = (one.execute("SELECT pg_backend_pid()").fetchone() for one in turns)
    except psycopg.Error:
        return False  # pg_dump meets the same error, and reports it
    return not a == d != b == c
