"""A service's objects on S3. They are named by their content, and never changed or deleted.

So shards, backups and restored venues can share one prefix. Calls block, on any thread.
"""

from __future__ import annotations

import hashlib
import threading
import time
import zlib
from collections import OrderedDict
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from exchange.config.cold_config import ColdConfig
from exchange.services.runtime.cold.catalog import ColdChunk
from exchange.services.runtime.history.files import S3Files
from exchange.services.runtime.state.store_errors import StoreUnavailable

READ_S, WRITE_S = 5.0, 60.0
SLOW_S = 2.0
"""After a read that took this long to fail, the next ones fail at once, to keep threads free."""

CACHE_BYTES = 32 << 20
PART_BYTES = 8 << 20
READERS = 8
SUSPECTS_MAX = 64
CHECK_BUCKET = "check the bucket, [cold_storage] and the service's AWS credentials"


class ColdUnavailable(StoreUnavailable):
    """Rows in cold storage cannot be read now. Clients do not retry it."""

    def __init__(self, message: str) -> None:
        super().__init__(message)
        self.reason = "COLD_STORAGE_UNAVAILABLE"


def digest_of(data: bytes) -> bytes:
    """The name of an object, or the checksum of a chunk."""
    return hashlib.sha256(data).digest()[:16]


class ColdObjects:
    """Reads and writes a service's content-addressed objects in cold storage on S3.

    Writes raise OSError, and reads ColdUnavailable. `absent` says why there is no URL.
    """

    def __init__(self, service: str, config: ColdConfig, absent: str) -> None:
        self._service, self._url, self._absent = service, config.url.rstrip("/"), absent
        self._clients = {
            timeout_s: S3Files(config.url, config.s3_endpoint, timeout_s)
            for timeout_s in ((READ_S, WRITE_S) if config.url else ())
        }
        self._readers = ThreadPoolExecutor(READERS, f"{service}-cold")
        self._cache: OrderedDict[bytes, bytes] = OrderedDict()
        self._cached_bytes = 0
        self._lock, self._closed = threading.Lock(), threading.Event()
        self._outage = ""
        self._suspects: dict[bytes, ColdChunk] = {}

    def write(self, data: bytes) -> bytes:
        """Store an object and read it back. Returns its name."""
        name = self._name(digest := digest_of(data))
        self._bucket(WRITE_S).write(name, data)
        self._compare(name, 0, data)
        return digest

    def probe(self) -> None:
        """Fail quickly unless the bucket can be written and read."""
        name, bucket = f"stores/{self._service}/probe", self._bucket(READ_S)
        bucket.write(name, b"Lockstep writes this object to test the bucket.\n")
        bucket.read_part(name, 0, 1)

    def write_file(self, folder: str, path: Path) -> None:
        """As `write`, for a file of any size, whose name gets a checksum."""
        with path.open("rb") as file:
            digest = hashlib.sha256()
            while part := file.read(PART_BYTES):
                self._require_open()
                digest.update(part)
            name = f"{folder}/{path.stem}-{digest.hexdigest()[:16]}{path.suffix}"
            self._bucket(WRITE_S).upload(name, path, self._require_open)
            start = file.seek(0)
            while part := file.read(PART_BYTES):
                self._require_open()
                self._compare(name, start, part)
                start += len(part)

    def read(self, chunk: ColdChunk) -> bytes:
        """A chunk's content."""
        with self._lock:
            if (content := self._cache.get(chunk.digest)) is not None:
                self._cache.move_to_end(chunk.digest)
                return content
        if self._outage:
            raise ColdUnavailable(self._outage)
        content = self.fetch(chunk)
        with self._lock:
            if chunk.digest not in self._cache:
                self._cache[chunk.digest] = content
                self._cached_bytes += len(content)
            while self._cached_bytes > CACHE_BYTES:
                self._cached_bytes -= len(self._cache.popitem(last=False)[1])
        return content

    def fetch(self, chunk: ColdChunk) -> bytes:
        """As `read`, but always from the bucket."""
        name, started = self._name(chunk.object), time.monotonic()
        try:
            data = self._bucket(READ_S).read_part(name, chunk.start, chunk.size)
        except OSError as error:
            problem = (
                f"cannot read {name}: {error}; {CHECK_BUCKET}" if self._clients else str(error)
            )
        else:
            if digest_of(data) == chunk.digest:
                return zlib.decompress(data)
            problem = f"{self._url}/{name} is damaged; restore that object"
        text = f"old {self._service} data is in cold storage: {problem}"
        self._outage = text if time.monotonic() - started > SLOW_S else ""
        self.suspect(chunk)
        raise ColdUnavailable(text)

    def read_all(self, chunks: Sequence[ColdChunk]) -> Iterator[bytes]:
        """As `read`, several at a time."""
        for at in range(0, len(chunks), 2 * READERS):
            yield from self._readers.map(self.read, chunks[at : at + 2 * READERS])

    def suspect(self, chunk: ColdChunk) -> None:
        """Have `check` read a chunk until that succeeds."""
        with self._lock:
            if len(self._suspects) < SUSPECTS_MAX:
                self._suspects[chunk.digest] = chunk

    def check(self) -> None:
        """Read the chunks that have failed, up to the first that still does. Ends an outage."""
        with self._lock:
            chunks = list(self._suspects.values())
        for chunk in chunks:
            self.fetch(chunk)
            with self._lock:
                del self._suspects[chunk.digest]
        self._outage = ""

    def close(self) -> None:
        """Abandon what is running."""
        self._closed.set()
        self._readers.shutdown(wait=False, cancel_futures=True)

    def _bucket(self, timeout_s: float) -> S3Files:
        if not self._clients:
            raise OSError(self._absent)
        return self._clients[timeout_s]

    def _name(self, digest: bytes) -> str:
        return f"stores/{self._service}/{digest.hex()}"

    def _require_open(self, *_: object) -> None:
        if self._closed.is_set():
            raise OSError("the service has stopped")

    def _compare(self, name: str, start: int, data: bytes) -> None:
        if self._bucket(WRITE_S).read_part(name, start, len(data)) != data:
            raise OSError(f"{self._url}/{name} differs from what was written")
