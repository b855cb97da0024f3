"""Where history files live: a directory, an S3 bucket, or behind the service. Calls block."""

from __future__ import annotations

import re
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Protocol

from exchange.api.v1 import history_service_pb2 as pb
from exchange.api.v1.history_service_pb2_grpc import HistoryServiceStub
from exchange.client.calls.service import Api, ServiceCalls
from exchange.errors import OperatorFault
from exchange.files.extras import install_hint
from exchange.model.units import NS_PER_S
from storage.durable import fsync_directory, new_file
from storage.presence import exists, glob

PUBLIC_TABLES = ("trades", "quotes", "candles", "adjustments", "funding")
TABLES = (*PUBLIC_TABLES, "orders", "events", "images")
NAME = re.compile(r"([a-z]+)/date=[0-9-]{10}/([0-9]{20})-([0-9]+)\.parquet")
SEGMENT_NS = 15 * 60 * NS_PER_S
"""The longest period that one file covers."""


def file_name(table: str, seq: int, ts_ns: int) -> str:
    """The name of a file that starts at this event. Names sort by sequence number."""
    day = datetime.fromtimestamp(ts_ns // NS_PER_S, UTC).date()
    return f"{table}/date={day}/{seq:020}-{ts_ns}.parquet"


def seq_of(name: str) -> int:
    """The sequence number in a file name."""
    return int(name.rpartition("/")[2].partition("-")[0])


def time_of(name: str) -> int:
    """The time in a file name."""
    return int(name.rpartition("-")[2].partition(".")[0])


def overlapping(names: list[str], start_ns: int, end_ns: int) -> list[str]:
    """The files of one table that may hold rows of a period."""
    first = max(bisect_left(names, start_ns, key=time_of) - 1, 0)
    return names[first : bisect_right(names, end_ns, key=time_of)]


class HistoryFiles(Protocol):
    """The interface for listing and reading the history service's files."""

    def names(self, table: str) -> list[str]:
        """The files of a table, oldest first."""

    def read(self, name: str) -> bytes:
        """The content of a file."""


class LocalFiles:
    """The history service's files in a local directory."""

    def __init__(self, root: Path) -> None:
        self.root = root.absolute()
        self._durable_folders: set[Path] = set()

    def names(self, table: str) -> list[str]:
        # Day by day, so that one which may not be read is an error.
        days = glob(self.root / table, "date=*")
        found = (f"{table}/{day.name}/{file.name}" for day in days for file in glob(day, "*"))
        return sorted(filter(NAME.fullmatch, found))

    def read(self, name: str) -> bytes:
        return (self.root / name).read_bytes()

    def write(self, name: str, data: bytes) -> None:
        """Create or replace a file, atomically and durably."""
        path = self.root / name
        if not exists(path.parent):
            self._durable_folders.discard(path.parent)
            path.parent.mkdir(parents=True, exist_ok=True)
        with new_file(path, partial=self.root / ".partial") as file:
            file.write(data)
        if path.parent not in self._durable_folders:
            for folder in path.parents[1:3]:
                fsync_directory(folder)
            self._durable_folders.add(path.parent)

    def move(self, name: str, new_name: str) -> None:
        """Rename a file, durably."""
        old, new = self.root / name, self.root / new_name
        new.parent.mkdir(parents=True, exist_ok=True)
        old.replace(new)
        for folder in (*new.parents[: new_name.count("/") + 1], old.parent):
            fsync_directory(folder)


class S3Files:
    """The history service's files under an S3 prefix, with the usual AWS credentials.

    Failures raise OSError.
    """

    def __init__(self, url: str, endpoint: str, timeout_s: float = 0) -> None:
        """With `timeout_s`, a call is tried twice and waits that long for each answer."""
        try:
            import boto3
            from botocore.config import Config
        except ImportError as error:
            raise OperatorFault(f"{url} needs: {install_hint('s3')}") from error
        self._url = url
        self._bucket, _, self._prefix = (url[len("s3://") :].rstrip("/") + "/").partition("/")
        if ":" in self._bucket and "@" in url:
            raise OperatorFault(
                "an s3:// URL takes no credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
            )
        patience = Config(
            connect_timeout=timeout_s, read_timeout=timeout_s, retries={"total_max_attempts": 2}
        )
        with self._errors():
            self._client = boto3.Session().client(
                "s3", endpoint_url=endpoint or None, config=patience if timeout_s else None
            )

    def names(self, table: str) -> list[str]:
        paginator = self._client.get_paginator("list_objects_v2")
        with self._errors():
            pages = paginator.paginate(Bucket=self._bucket, Prefix=f"{self._prefix}{table}/")
            keys = [one["Key"] for page in pages for one in page.get("Contents", ())]
        return sorted(filter(NAME.fullmatch, (key.removeprefix(self._prefix) for key in keys)))

    def read(self, name: str) -> bytes:
        with self._errors():
            found = self._client.get_object(Bucket=self._bucket, Key=self._prefix + name)
            return bytes(found["Body"].read())

    def read_part(self, name: str, start: int, size: int) -> bytes:
        """Some bytes of an object."""
        key, span = self._prefix + name, f"bytes={start}-{start + size - 1}"
        with self._errors():
            found = self._client.get_object(Bucket=self._bucket, Key=key, Range=span)
            return bytes(found["Body"].read())

    def upload(self, name: str, path: Path, on_progress: Callable[[int], None]) -> None:
        """As `write`, from a file of any size. An error of `on_progress` ends it."""
        from boto3.s3.transfer import TransferConfig

        key, alone = self._prefix + name, TransferConfig(use_threads=False)
        with self._errors(), path.open("rb") as file:
            self._client.upload_fileobj(file, self._bucket, key, Callback=on_progress, Config=alone)

    def write(self, name: str, data: bytes) -> None:
        """Create or replace an object."""
        with self._errors():
            self._client.put_object(Bucket=self._bucket, Key=self._prefix + name, Body=data)

    def move(self, name: str, new_name: str) -> None:
        """Copy an object, then delete it."""
        self.write(new_name, self.read(name))
        with self._errors():
            self._client.delete_object(Bucket=self._bucket, Key=self._prefix + name)

    @contextmanager
    def _errors(self) -> Iterator[None]:
        from botocore.exceptions import BotoCoreError, ClientError

        try:
            yield
        except (BotoCoreError, ClientError) as error:
            raise OSError(f"{self._url}: {error}") from error


Store = LocalFiles | S3Files


def open_store(place: str, endpoint: str = "", path: Callable[[str], Path] = Path) -> Store:
    """A store by directory or `s3://BUCKET/PREFIX`."""
    if place.lower().startswith("s3://"):
        return S3Files(place, endpoint)
    if "://" in place:
        raise OperatorFault(f"history store {place!r} must be a directory or s3://BUCKET/PREFIX")
    return LocalFiles(path(str(Path(place).expanduser())))


async def history_api(client: ServiceCalls) -> Api:
    """The RPCs of the running history service."""
    return await client.service("history", HistoryServiceStub)


class ServedFiles:
    """The files of a history service. `run` drives a coroutine on the client's event loop."""

    def __init__(self, api: Api, run: Callable[[Coroutine[Any, Any, Any]], Any]) -> None:
        self._api, self._run = api, run

    def names(self, table: str) -> list[str]:
        found: list[str] = []
        while True:
            request = pb.ListHistoryFilesRequest(table=table, after=found[-1] if found else "")
            page = self._run(self._api.ListHistoryFiles(request))
            found += page.names
            if not page.more:
                return found

    def read(self, name: str) -> bytes:
        async def parts() -> list[bytes]:
            stream = self._api.ReadHistoryFile(pb.ReadHistoryFileRequest(name=name))
            return [part.data async for part in stream]

        return b"".join(self._run(parts()))
