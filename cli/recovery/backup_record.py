"""Record a complete backup in the venue, for its metrics and `exctl doctor`."""

from __future__ import annotations

from pathlib import Path

from cli.framework.connection import ConnectionSettings
from cli.framework.output import warn
from cli.local.local_auth import local_token
from cli.local.local_exchange import running
from exchange.client import AsyncClient, ClientError
from exchange.model.store.namespaces import BACKUPS


async def record_backup(connection: ConnectionSettings, data: Path | None, began_s: int) -> None:
    """Record a backup, unless the local venue in `data` is stopped. A failure is a warning."""
    if data is None:
        client = connection.client()
    elif local := running(data):
        client = AsyncClient(local.endpoint, operator="local", token=local_token(data))
    else:
        return
    try:
        async with client:
            await client.put_record(BACKUPS, "complete", b"%d" % began_s)
    except ClientError as error:
        warn(f"the backup is complete, but monitoring will not know of it: {error.message}")
