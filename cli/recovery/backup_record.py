"""Record a complete backup in the venue, for its metrics and `exctl doctor`."""

from __future__ import annotations

from pathlib import Path

from cli.framework.connection import ConnectionSettings
from cli.framework.output import warn
from cli.local.local_auth import local_token
from cli.local.local_exchange import running
from exchange.client import AsyncClient, ClientError
from exchange.files.hosts import disk_host
from exchange.model.store.namespaces import BACKUPS
from exchange.node.backup.places import PLACE_PREFIX


async def record_backup(
    connection: ConnectionSettings, data: Path | None, began_s: int, place: str = ""
) -> None:
    """Record a backup and its place, unless the local venue in `data` is stopped.

    A failure is a warning.
    """
    if data is None:
        client = connection.client()
    elif local := running(data):
        client = AsyncClient(local.endpoint, operator="local", token=local_token(data))
    else:
        return
    try:
        async with client:
            await client.put_record(BACKUPS, "complete", b"%d" % began_s)
            if place:
                await client.put_record(BACKUPS, PLACE_PREFIX + _holder(place), b"%d" % began_s)
    except ClientError as error:
        warn(f"the backup is complete, but monitoring will not know of it: {error.message}")


def _holder(place: str) -> str:
    """The bucket, or the host whose disk has a folder."""
    _, is_url, rest = place.partition("://")
    return f"s3://{rest.partition('/')[0]}" if is_url else disk_host(Path(place))
