"""The log archive on S3: upload finished segments, list them, fetch them back.

An object's name ends in a checksum of its bytes, so an upload never replaces other content, and a
download is checked without the encryption key. A local file goes only after its object was read
back.

    python -m storage.remote_archive DIRECTORY BEFORE URL ENDPOINT REGION     beside a node
"""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

import xxhash

from storage.archive import SEGMENT_NAME, ArchiveError, archived, lower_priority
from storage.durable import write_durably
from storage.errors import CorruptionError, StorageError


class RemoteSegment(NamedTuple):
    """An archived range of log entries as an object on S3; the indexes are inclusive."""

    first_index: int
    last_index: int
    key: str
    bytes: int


class RemoteArchive:
    """The archive of pruned log segments under `s3://BUCKET/PREFIX`.

    Credentials come from the usual AWS sources.
    """

    def __init__(self, url: str, endpoint: str = "", region: str = "") -> None:
        self._url = url
        self._bucket, _, prefix = url.removeprefix("s3://").partition("/")
        self._prefix = f"{prefix.strip('/')}/".lstrip("/")
        if re.match(r"\w+://[^/]*:.*@", url) or "@" in endpoint:
            raise ArchiveError(
                "an S3 URL takes no credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
            )
        if not url.startswith("s3://") or not self._bucket:
            raise ArchiveError(f"{url!r} is not an archive URL; write s3://BUCKET/PREFIX")
        try:
            import boto3  # noqa: PLC0415 - optional
            from botocore import config, exceptions  # noqa: PLC0415 - optional
        except ImportError as error:
            install = f"{sys.executable} -m pip install 'lockstep-exchange[s3]'"
            raise ArchiveError(f"S3 needs: {install}") from error
        self._errors = (exceptions.BotoCoreError, exceptions.ClientError, ValueError)
        patience = config.Config(connect_timeout=5, retries={"total_max_attempts": 2})
        with self._translated():
            self._client = boto3.Session(region_name=region or None).client(
                "s3", endpoint_url=endpoint or None, config=patience
            )

    def move(self, directory: Path, before: int) -> None:
        """Move the local segments that end below `before` to the bucket, oldest first."""
        for first, last, path in archived(directory):
            if last < before:
                content = path.read_bytes()
                key = self._prefix + _name(first, last, content)
                with self._translated():
                    self._client.put_object(Bucket=self._bucket, Key=key, Body=content)
                self._read(RemoteSegment(first, last, key, len(content)))
                path.unlink()

    def segments(self) -> list[RemoteSegment]:
        """Every segment under the prefix, in log order."""
        with self._translated():
            pages = self._client.get_paginator("list_objects_v2")
            return sorted(
                RemoteSegment(int(name[1]), int(name[2]), one["Key"], one["Size"])
                for page in pages.paginate(Bucket=self._bucket, Prefix=self._prefix)
                for one in page.get("Contents", ())
                if (name := SEGMENT_NAME.fullmatch(Path(one["Key"]).name))
            )

    def fetch(self, segment: RemoteSegment, directory: Path) -> Path:
        """Download and check a segment; return its local path."""
        content, path = self._read(segment), directory / Path(segment.key).name
        directory.mkdir(parents=True, exist_ok=True)
        write_durably(path, content)
        return path

    def _read(self, segment: RemoteSegment) -> bytes:
        with self._translated():
            answer = self._client.get_object(Bucket=self._bucket, Key=segment.key)
            content: bytes = answer["Body"].read()
        if Path(segment.key).name != _name(segment.first_index, segment.last_index, content):
            url, what = f"s3://{self._bucket}/{segment.key}", "it fails the checksum in its name"
            raise CorruptionError(url, "", "", what=what, action="Use another node's copy.")
        return content

    @contextmanager
    def _translated(self) -> Iterator[None]:
        try:
            yield
        except self._errors as error:
            raise ArchiveError(f"{self._url}: {error}") from error


def _name(first: int, last: int, content: bytes) -> str:
    return f"log-{first}-{last}-{xxhash.xxh3_64_intdigest(content)}.gz"


def _main(arguments: Sequence[str]) -> int:
    directory, before, *location = arguments
    lower_priority()
    try:
        RemoteArchive(*location).move(Path(directory), int(before))
    except (StorageError, OSError) as error:
        sys.stderr.write(f"{error}\n")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(_main(sys.argv[1:]))
