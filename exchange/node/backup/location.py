"""Backups in a directory or under `s3://BUCKET/PREFIX`, which is staged in a temporary one."""

from __future__ import annotations

import logging
import re
import secrets
import shutil
import tempfile
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from datetime import datetime
from pathlib import Path
from typing import Any

from exchange.files.extras import install_hint
from exchange.node.backup.create import UNFINISHED, new_directory
from exchange.node.backup.layout import BackupError
from exchange.node.backup.venue_layout import MANIFEST, is_outside
from exchange.redaction import redact
from storage.presence import files_below, glob, is_dir

DATED = "%Y%m%dT%H%M%SZ"
"""The name of a scheduled backup, in UTC."""

log = logging.getLogger("lockstep.backup")


class PlaceTaken(BackupError):
    """Another backup, or something else, is where a new one was to go."""


@contextmanager
def writing(place: str, endpoint: str = "") -> Iterator[Path]:
    """Yield an empty directory to fill. Its manifest reaches a bucket last.

    After a failure, what was written is removed.
    """
    if "://" not in place:
        with new_directory(Path(place)):
            yield Path(place)
        return
    with (
        open_bucket(place, endpoint) as (client, bucket, prefix),
        tempfile.TemporaryDirectory() as tmp,
    ):
        # Each writer marks the prefix before it looks, so of two that start at once one sees both.
        mark = f"{prefix}{UNFINISHED}/{secrets.token_hex(8)}"
        written = [mark]
        try:
            client.put_object(Bucket=bucket, Key=mark, Body=b"")
            if client.list_objects_v2(Bucket=bucket, Prefix=prefix, MaxKeys=2)["KeyCount"] > 1:
                raise PlaceTaken(f"{place} is not empty; choose a new prefix. Nothing was changed.")
            yield Path(tmp)
            names = [str(path.relative_to(tmp)) for path in files_below(Path(tmp))]
            for name in sorted(names, key=MANIFEST.__eq__):
                written.append(prefix + name)
                client.upload_file(f"{tmp}/{name}", bucket, prefix + name)
            written = [mark]
        finally:
            _remove(client, bucket, written[::-1])


def _remove(client: Any, bucket: str, keys: Sequence[str]) -> None:
    """A bucket that refuses deletions, or has gone away, must not hide the backup's outcome."""
    from botocore import exceptions  # noqa: PLC0415 - optional

    try:
        for key in keys:
            client.delete_object(Bucket=bucket, Key=key)
    except (exceptions.BotoCoreError, exceptions.ClientError) as error:
        log.warning("s3://%s/%s could not be removed: %s", bucket, keys[-1], redact(str(error)))


@contextmanager
def reading(place: str, endpoint: str = "") -> Iterator[Path]:
    """Yield a directory with the backup."""
    if "://" not in place:
        if not is_dir(Path(place)):
            raise BackupError(f"{place} is not a directory")
        yield Path(place)
        return
    with tempfile.TemporaryDirectory() as tmp:
        with open_bucket(place, endpoint) as (client, bucket, prefix):
            keys = keys_under(client, bucket, prefix)
            # Without a manifest this may be the parent of many backups.
            for key in keys if prefix + MANIFEST in keys else ():
                if not key.endswith("/") and not is_outside(name := key.removeprefix(prefix)):
                    Path(tmp, name).parent.mkdir(parents=True, exist_ok=True)
                    client.download_file(bucket, key, f"{tmp}/{name}")
        yield Path(tmp)


def keys_under(client: Any, bucket: str, prefix: str) -> list[str]:
    """All keys that start with a prefix."""
    pages = client.get_paginator("list_objects_v2").paginate(Bucket=bucket, Prefix=prefix)
    return [entry["Key"] for page in pages for entry in page.get("Contents", ())]


def expire(parent: str, endpoint: str, before: datetime) -> list[str]:
    """Delete the dated backups under `parent` from before a UTC time; returns their names.

    Anything without a manifest is left alone.
    """
    backups = dated_entries(parent, endpoint).items()
    due = [name for name, entries in backups if MANIFEST in entries and name < f"{before:{DATED}}"]
    delete_dated(parent, endpoint, due)
    return due


def dated_entries(parent: str, endpoint: str) -> dict[str, set[str]]:
    """The names of the top-level entries of each dated folder or prefix, oldest first."""
    if "://" in parent:
        with open_bucket(parent, endpoint) as (client, bucket, prefix):
            paths = [key.removeprefix(prefix) for key in keys_under(client, bucket, prefix)]
    else:
        entries = (path for path in glob(Path(parent), "*/*") if not path.parent.is_symlink())
        paths = [f"{path.parent.name}/{path.name}" for path in entries]
    attempts = defaultdict[str, set[str]](set)
    for name, _, rest in (path.partition("/") for path in sorted(paths)):
        if re.fullmatch(r"\d{8}T\d{6}Z", name):
            attempts[name].add(rest.partition("/")[0])
    return attempts


def delete_dated(parent: str, endpoint: str, names: Sequence[str]) -> None:
    """Delete dated backups. Manifest and marks go last, so an interrupted run is finished later."""
    for name in names:
        if "://" in parent:
            with open_bucket(f"{parent.rstrip('/')}/{name}", endpoint) as (client, bucket, prefix):
                marks = prefix + MANIFEST, prefix + UNFINISHED
                keys = keys_under(client, bucket, prefix)
                for key in sorted(keys, key=lambda key: key.startswith(marks)):
                    client.delete_object(Bucket=bucket, Key=key)
            continue
        with suppress(FileNotFoundError):  # another host is deleting it too
            for part in Path(parent, name).iterdir():
                if is_dir(part) and part.name != UNFINISHED:
                    shutil.rmtree(part)
            shutil.rmtree(Path(parent, name))


@contextmanager
def open_bucket(url: str, endpoint: str) -> Iterator[tuple[Any, str, str]]:
    """Yield a client, the bucket and the prefix. Errors of S3 become BackupError."""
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
