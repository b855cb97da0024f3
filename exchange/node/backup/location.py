"""Backups in a directory or under `s3://BUCKET/PREFIX`, which is staged in a temporary one."""

from __future__ import annotations

import re
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime
from pathlib import Path
from typing import Any

from exchange.files.extras import install_hint
from exchange.node.backup.create import new_directory
from exchange.node.backup.layout import BackupError
from exchange.node.backup.venue_layout import MANIFEST, is_outside
from exchange.redaction import redact

DATED = "%Y%m%dT%H%M%SZ"
"""The name of a scheduled backup, in UTC."""


@contextmanager
def writing(place: str, endpoint: str = "") -> Iterator[Path]:
    """Yield an empty directory to fill. Its manifest reaches a bucket last."""
    if "://" not in place:
        with new_directory(Path(place)):
            yield Path(place)
        return
    with _bucket(place, endpoint) as (client, bucket, prefix), tempfile.TemporaryDirectory() as tmp:
        if client.list_objects_v2(Bucket=bucket, Prefix=prefix, MaxKeys=1)["KeyCount"]:
            raise BackupError(f"{place} is not empty; choose a new prefix. Nothing was changed.")
        yield Path(tmp)
        names = [str(path.relative_to(tmp)) for path in Path(tmp).rglob("*") if path.is_file()]
        for name in sorted(names, key=MANIFEST.__eq__):
            client.upload_file(f"{tmp}/{name}", bucket, prefix + name)


@contextmanager
def reading(place: str, endpoint: str = "") -> Iterator[Path]:
    """Yield a directory with the backup."""
    if "://" not in place:
        if not Path(place).is_dir():
            raise BackupError(f"{place} is not a directory")
        yield Path(place)
        return
    with tempfile.TemporaryDirectory() as tmp:
        with _bucket(place, endpoint) as (client, bucket, prefix):
            pages = client.get_paginator("list_objects_v2").paginate(Bucket=bucket, Prefix=prefix)
            keys = [one["Key"] for page in pages for one in page.get("Contents", ())]
            # Without a manifest this may be the parent of many backups.
            for key in keys if prefix + MANIFEST in keys else ():
                if not key.endswith("/") and not is_outside(name := key.removeprefix(prefix)):
                    Path(tmp, name).parent.mkdir(parents=True, exist_ok=True)
                    client.download_file(bucket, key, f"{tmp}/{name}")
        yield Path(tmp)


def expire(parent: str, endpoint: str, before: datetime) -> list[str]:
    """Delete the dated backups under `parent` from before a UTC time; returns their names.

    Anything without a manifest is left alone. That goes last, so an interrupted run is finished.
    """

    def is_due(name: str) -> bool:
        return bool(re.fullmatch(r"\d{8}T\d{6}Z", name)) and name < before.strftime(DATED)

    if "://" not in parent:
        folders = (one.parent for one in Path(parent).glob(f"*/{MANIFEST}"))
        due = sorted(one for one in folders if is_due(one.name) and not one.is_symlink())
        for folder in due:
            for part in (one for one in folder.iterdir() if one.is_dir()):
                shutil.rmtree(part)
            shutil.rmtree(folder)
        return [one.name for one in due]
    with _bucket(parent, endpoint) as (client, bucket, prefix):
        pages = client.get_paginator("list_objects_v2").paginate(Bucket=bucket, Prefix=prefix)
        keys = (one["Key"] for page in pages for one in page.get("Contents", ()))
        paths = [key.removeprefix(prefix).partition("/") for key in keys]
        names = {name for name, _, rest in paths if rest == MANIFEST and is_due(name)}
        for path in sorted(paths, key=lambda path: path[2] == MANIFEST):
            if path[0] in names:
                client.delete_object(Bucket=bucket, Key=prefix + "".join(path))
        return sorted(names)


@contextmanager
def _bucket(url: str, endpoint: str) -> Iterator[tuple[Any, str, str]]:
    scheme, _, rest = url.partition("://")
    bucket, _, prefix = f"{rest.rstrip('/')}/".partition("/")
    if ":" in bucket and "@" in rest:
        raise BackupError(
            "an s3:// URL takes no credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
        )
    if scheme.lower() != "s3" or not bucket:
        raise BackupError(f"{url!r} must be a directory or s3://BUCKET/PREFIX")
    try:
        import boto3  # noqa: PLC0415 - optional
        from botocore import exceptions  # noqa: PLC0415 - optional
    except ImportError as error:
        raise BackupError(f"S3 needs: {install_hint('s3')}") from error
    try:
        yield boto3.Session().client("s3", endpoint_url=endpoint or None), bucket, prefix
    except (exceptions.BotoCoreError, exceptions.ClientError, boto3.exceptions.Boto3Error) as error:
        raise BackupError(redact(f"{url}: {error}")) from error
