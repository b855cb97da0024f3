"""Try the databases that an edit of services.toml names, before any service is restarted.

A service on standby opens its database only when it takes over. So it starts well with a wrong URL,
and `exchange install` would go on to restart the active copy with that URL too.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

from exchange.errors import OperatorFault
from exchange.files import postgres
from exchange.files.documents import load

SHARED = "database"
WITHOUT_STANDBY = "fix"
"""Every copy of it opens its database at once, so the installer sees it fail on the first host."""
CONNECT_S = 10
_HAS_TABLES = (
    "SELECT EXISTS (SELECT FROM pg_tables "
    "WHERE schemaname NOT IN ('pg_catalog', 'information_schema'))"
)


def check_changed_databases(config: Path, previous: Path) -> list[str]:
    """Connect to each URL that differs from that of `previous`, and return their settings' names.

    An unchanged URL is not tried, because its password may be in the unit's environment only.
    Raises OperatorFault.
    """
    before = _urls(previous)
    changed = {key: url for key, url in _urls(config).items() if url != before.get(key)}
    for key, url in changed.items():
        # One service may get an empty database of its own, which it rebuilds from the log.
        if not _has_tables(key, url) and key == SHARED and key in before:
            raise OperatorFault(
                f"{key}: {postgres.address(url)} has no tables, so the services would start "
                "without their data. Correct the URL, or copy the database there first"
            )
    return list(changed)


def _urls(config: Path) -> dict[str, str]:
    """The PostgreSQL URLs, by the name of their setting."""
    settings = load(config, dict[str, Any])
    urls = {SHARED: settings.get(SHARED)}
    for name, table in settings.items():
        if isinstance(table, dict) and name != WITHOUT_STANDBY:
            urls[f"{name}.database"] = table.get("database")
    return {k: url for k, url in urls.items() if isinstance(url, str) and postgres.is_postgres(url)}


def _has_tables(key: str, url: str) -> bool:
    import psycopg

    try:
        with psycopg.connect(postgres.libpq_url(url), connect_timeout=CONNECT_S) as connection:
            return connection.execute(_HAS_TABLES).fetchone() == (True,)
    except psycopg.ProgrammingError, ValueError:  # their texts may quote the password
        raise OperatorFault(f"{key} must be a URL such as postgresql://USER@HOST/NAME") from None
    except psycopg.Error as error:
        reason = str(error).partition("\n")[0]
        raise OperatorFault(
            f"{key}: cannot connect to {postgres.address(url)}: {reason}. Correct the URL"
        ) from error
