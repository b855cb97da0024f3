"""Turns the archived log back into events, in a low-priority process beside the node.

    python -m exchange.node.archive_replay DIRECTORY URL ENDPOINT REGION REQUEST [ENGINE]

The archive holds commands and no state, so a replay starts at the first entry. Segments are chosen
by following the digest chain back from the log, which leaves out those of a lost history.
"""

from __future__ import annotations

import asyncio
import subprocess
import sys
import tempfile
from collections.abc import AsyncGenerator, Callable, Iterable, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import IO, NamedTuple

from exchange.api.v1 import runtime_service_pb2 as pb
from exchange.config.node_config import RetentionConfig
from exchange.engine.build import AUTO, build_engine
from exchange.errors import ClientFault
from exchange.model.batches.batch import EventBatch
from exchange.model.wire.codec import BatchStatus
from storage.archive import archived, lower_priority
from storage.archive_gap import gaps
from storage.child import child_environment
from storage.data_directory import LOG_DATABASES, archive_path, environment_paths
from storage.encryption.cipher import Cipher
from storage.env import open_environment
from storage.errors import EncryptionError, StorageError
from storage.format import next_chain_digest
from storage.journal import LmdbJournal
from storage.marker import read_marker
from storage.remote_archive import RemoteArchive, RemoteSegment
from storage.segment import Segment, read_segment

REPLAYS_MAX = 2
"""Each holds an engine of its own. Further readers wait."""

PAGE_BYTES = 1 << 20
_LENGTH_BYTES = 4
_REFUSALS = {3: "HISTORY_DIVERGED", 4: "SEQ_NOT_AVAILABLE"}
"""By exit status. After any other failure, asking again may help."""


class ArchiveReplays:
    """Starts child processes that turn a node's archived log back into events.

    They run the node's own kind of engine: under old rules the two can differ.
    """

    def __init__(self, data_dir: Path, retention: RetentionConfig, engine: str = AUTO) -> None:
        self._engine = engine
        remote = retention.archive_url, retention.archive_endpoint, retention.archive_region
        self._command = [sys.executable, "-P", "-m", __name__, str(data_dir), *remote]
        self._turns = asyncio.Semaphore(REPLAYS_MAX)
        self._only_place = None if retention.archive_url else archive_path(data_dir)

    async def pages(
        self, request: pb.SubscribeEventsRequest
    ) -> AsyncGenerator[pb.SubscribeEventsResponse]:
        """The archived events after a position, at the reader's pace. Raises ClientFault."""
        if self._only_place and not await asyncio.to_thread(archived, self._only_place):
            # On a busy machine, a process takes seconds to start and find the same.
            raise _failure(_Missing.status, "it is empty; put its segments back")
        async with self._turns:
            with tempfile.TemporaryFile() as errors:
                child = await asyncio.to_thread(self._start, request, errors)
                try:
                    while data := await asyncio.to_thread(_read_frame, child.stdout):
                        yield pb.SubscribeEventsResponse.FromString(data)
                    if status := await asyncio.to_thread(child.wait):
                        errors.seek(0)
                        raise _failure(status, errors.read().decode(errors="replace"))
                finally:
                    child.kill()
                    await asyncio.to_thread(_reap, child)

    def _start(
        self, request: pb.SubscribeEventsRequest, errors: IO[bytes]
    ) -> subprocess.Popen[bytes]:
        return subprocess.Popen(  # noqa: S603 - our own interpreter and module
            [*self._command, request.SerializeToString().hex(), self._engine],
            env=child_environment(),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=errors,
        )


def _failure(status: int, output: str) -> ClientFault:
    why = (output.strip().splitlines() or [f"exit status {status}"])[-1]
    reason = _REFUSALS.get(status, "FAILED_PRECONDITION")
    return ClientFault(reason, f"cannot replay the archive: {why}")


def _reap(child: subprocess.Popen[bytes]) -> None:
    with child:
        child.wait()


def _read_frame(pipe: IO[bytes] | None) -> bytes:
    size = int.from_bytes(pipe.read(_LENGTH_BYTES)) if pipe else 0
    data = pipe.read(size) if pipe else b""
    return data if len(data) == size else b""


class _Diverged(Exception):
    """The replayed archive does not continue the events that the reader has seen."""

    status = 3


class _Missing(Exception):
    """The archive does not reach back to the first entry."""

    status = 4


class _SegmentSource(NamedTuple):
    """One segment of the archived log: its range of entries, and how to read it."""

    first: int
    last: int
    read: Callable[[], Segment]


def _local_sources(directory: Path, cipher: Cipher | None) -> Iterator[_SegmentSource]:
    for first, last, path in archived(directory):
        yield _SegmentSource(first, last, partial(read_segment, path, cipher))


def _remote_sources(location: Sequence[str], cipher: Cipher | None) -> Iterator[_SegmentSource]:
    remote = RemoteArchive(*location)

    def read(one: RemoteSegment) -> Segment:
        with tempfile.TemporaryDirectory() as folder:
            return read_segment(remote.fetch(one, Path(folder)), cipher)

    for one in remote.segments():
        yield _SegmentSource(one.first_index, one.last_index, partial(read, one))


def _digest_after(segment: Segment, index: int) -> bytes:
    digest = segment.previous_chain_digest
    for _, entry in segment.entries[: index - segment.first_index + 1]:
        digest = next_chain_digest(digest, entry)
    return digest


class _Archive:
    """Reads the archived log's segments from the first place that has them.

    The node may move and expire them meanwhile.
    """

    def __init__(
        self,
        places: Sequence[Callable[[], Iterable[_SegmentSource]]],
        set_aside: Sequence[tuple[int, int, Path]] = (),
    ) -> None:
        self._places, self._set_aside = places, set_aside
        self._listings: dict[int, list[_SegmentSource]] = {}

    def entries(self, first: int, last: int, digest: bytes) -> Iterator[tuple[int, bytes]]:
        """The entries from `first` to `last`, of the chain that ends in `digest`."""
        chain = []
        while last >= first:
            source, previous = self._find(last, digest)
            chain.append((source, max(first, source.first), last, digest))
            last, digest = source.first - 1, previous
        for source, low, high, ending in reversed(chain):
            try:
                yield from source.read().entries[low - source.first : high - source.first + 1]
            except FileNotFoundError:  # moved since; another node's copy may have other bounds
                yield from self.entries(low, high, ending)

    def _find(
        self, last: int, digest: bytes, *, may_relist: bool = True
    ) -> tuple[_SegmentSource, bytes]:
        """A segment that has this digest at `last`, and the digest before that segment."""
        problem: Exception = _Missing(f"entries up to {last} are missing; put their segments back")
        for low, high, path in self._set_aside:
            if low <= last <= high:
                problem = _Missing(
                    f"entry {low} was damaged and set aside in {path.name}; only a segment "
                    "from another node or a backup can fill that gap"
                )
        is_stale = False
        for source in self._holding(last):
            try:
                segment = source.read()
            except EncryptionError:  # another node's
                continue
            except (StorageError, OSError) as error:
                problem, is_stale = error, is_stale or isinstance(error, FileNotFoundError)
                continue
            if _digest_after(segment, last) == digest:
                return source, segment.previous_chain_digest
        if is_stale and may_relist:  # once is enough: a file is on S3 before it is deleted
            self._listings.clear()
            return self._find(last, digest, may_relist=False)
        raise problem

    def _holding(self, index: int) -> Iterator[_SegmentSource]:
        for number, place in enumerate(self._places):
            if number not in self._listings:
                self._listings[number] = list(place())
            yield from (one for one in self._listings[number] if one.first <= index <= one.last)


def _batches(
    data: Path, url: str, endpoint: str, region: str, engine_name: str = AUTO
) -> Iterator[EventBatch]:
    env = open_environment(environment_paths(data)[0], LOG_DATABASES, readonly=True)
    try:
        journal = LmdbJournal(env)
        last, cipher = journal.first_index - 1, journal.cipher
        digest = journal.chain_digest(last)
    finally:
        env.close()
    places = [partial(_local_sources, archive_path(data), cipher)]
    if url and (marker := read_marker(data)):
        location = f"{url.rstrip('/')}/{marker.cluster_id}", endpoint, region
        places.append(partial(_remote_sources, location, cipher))
        # Before a restore the cluster had other ids. The chain's digests pick its own segments.
        places.append(partial(_remote_sources, (url, endpoint, region), cipher))
    engine = build_engine(engine_name)
    for index, entry in _Archive(places, gaps(archive_path(data))).entries(1, last, digest):
        batch = EventBatch(engine.apply(entry))
        if batch.head.status != BatchStatus.APPLIED:
            raise _Missing(f"entry {index} is of rules that this program does not have")
        if batch.head.event_count:
            yield batch


def _pages(
    batches: Iterable[EventBatch], request: pb.SubscribeEventsRequest
) -> Iterator[pb.SubscribeEventsResponse]:
    mask, after = sum(1 << kind for kind in set(request.kinds)), request.after_seq
    page, size = pb.SubscribeEventsResponse(seq=after, ts_ns=request.after_ts_ns), 0
    for batch in batches:
        head, raw = batch.head, batch.raw
        if head.first_seq <= after <= head.last_seq and request.after_ts_ns not in {0, head.ts_ns}:
            raise _Diverged(f"event {after} in the archive is not the one that the reader saw")
        if head.last_seq <= after:
            continue
        size += len(raw)
        if not mask or batch.kinds & mask:
            while len(raw) > PAGE_BYTES:
                page.fragment, raw = raw[:PAGE_BYTES], raw[PAGE_BYTES:]
                yield page
                page = pb.SubscribeEventsResponse(seq=page.seq, ts_ns=page.ts_ns)
            page.batches.append(raw)
        page.seq, page.ts_ns = head.last_seq, head.ts_ns
        if size >= PAGE_BYTES:
            yield page
            page, size = pb.SubscribeEventsResponse(seq=page.seq, ts_ns=page.ts_ns), 0
    if size:
        yield page


def _main(arguments: Sequence[str]) -> int:
    data, url, endpoint, region, asked, *engine = arguments
    request = pb.SubscribeEventsRequest.FromString(bytes.fromhex(asked))
    lower_priority()
    try:
        for page in _pages(_batches(Path(data), url, endpoint, region, *engine), request):
            frame = page.SerializeToString()
            sys.stdout.buffer.write(len(frame).to_bytes(_LENGTH_BYTES) + frame)
            sys.stdout.buffer.flush()
    except (_Diverged, _Missing, StorageError, OSError) as error:
        sys.stderr.write(f"{' '.join(str(error).split())}\n")
        return error.status if isinstance(error, _Diverged | _Missing) else 1
    return 0


if __name__ == "__main__":
    sys.exit(_main(sys.argv[1:]))
