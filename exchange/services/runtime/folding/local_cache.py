"""A feed's private SQLite file: rows that can be rebuilt, and the state they belong to."""

from __future__ import annotations

import sqlite3
import time
from collections.abc import Callable
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any, Protocol, cast

import msgspec

from exchange.client.feeds.events import Position
from exchange.feeds.market.public_market import MarketImage
from exchange.model.versions.stored_format import Unreadable, check_format, decode_stored
from exchange.services.runtime.context import Context
from exchange.services.runtime.folding import image_parts
from exchange.services.runtime.state.rebuilding import move_aside, set_aside
from exchange.services.runtime.state.rewinding import Rewind


class _WithImage(Protocol):
    """A feed's checkpoint state that includes an image of the market."""

    image: MarketImage


CHECKPOINT_S = 5.0
CHECKPOINT_SHARE = 0.01
"""Large markets are saved less often, so that saving takes this share of the time at most."""

WHOLE, IN_PARTS = 1, 2
"""The file's versions: the checkpoint has the whole image, or its books are in `image_parts`."""


class LocalCache:
    """A feed service's private SQLite cache of rebuildable rows, with its checkpoint.

    Rows written since the last checkpoint are rolled back by a crash, and written again.
    """

    def __init__(self, path: Path | str, schema: str) -> None:
        self.db, self.path = sqlite3.connect(path), path
        try:
            version = self.db.execute("PRAGMA user_version").fetchone()[0] or WHOLE
            check_format(str(path), version, newest=IN_PARTS)
            self.db.executescript(
                "PRAGMA page_size = 16384; PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;"
                "CREATE TABLE IF NOT EXISTS checkpoint (id INTEGER PRIMARY KEY, state BLOB);"
                f"PRAGMA user_version = {version}; {image_parts.SCHEMA}; {schema}"
            )
        except BaseException:
            self.db.close()
            raise
        self._due = 0.0
        self._saved_seq = -1

    def load[T](self, kind: type[T]) -> T | None:
        """The state of the last checkpoint. Raises Unreadable."""
        row = self.db.execute("SELECT CAST(state AS BLOB) FROM checkpoint").fetchone()
        what = f"the checkpoint in {self.path}"
        if not row:
            return None
        state: Any = decode_stored(what, row[0] or b"", kind, "it is discarded")
        if self.db.execute("PRAGMA user_version").fetchone()[0] == IN_PARTS:
            state.image = image_parts.assemble(what, state.image, self.db)
        return cast("T", state)

    def is_due(self, seq: int) -> bool:
        """Whether it is time for a checkpoint after an event."""
        return seq != self._saved_seq and time.monotonic() >= self._due

    def checkpoint(self, seq: int, state: Callable[[], object], *, at_once: bool = False) -> None:
        """Commit the rows together with the state after event `seq`, if that is due."""
        if not (self.is_due(seq) or (at_once and seq != self._saved_seq)):
            return
        begun = time.thread_time()
        self.db.execute("DELETE FROM image_parts")
        self.commit(state(), WHOLE)
        self.saved(seq, time.thread_time() - begun)

    def commit(self, state: object, version: int) -> None:
        """Commit the rows together with a state."""
        self.db.execute("REPLACE INTO checkpoint VALUES (1, ?)", (msgspec.json.encode(state),))
        self.db.execute(f"PRAGMA user_version = {version}")
        self.db.commit()

    def saved(self, seq: int, cpu_s: float) -> None:
        """Note a checkpoint after an event, and schedule the next by what it has cost."""
        self._due = time.monotonic() + max(CHECKPOINT_S, cpu_s / CHECKPOINT_SHARE)
        self._saved_seq = seq

    def clear(self) -> None:
        """Forget everything."""
        for (table,) in list(self.db.execute("SELECT name FROM sqlite_master WHERE type='table'")):
            self.db.execute(f"DELETE FROM {table}")  # noqa: S608 - our own tables
        self.db.execute(f"PRAGMA user_version = {WHOLE}")
        self.db.commit()

    def close(self) -> None:
        self.db.close()


def open_cache[T](
    ctx: Context[Any], name: str, schema: str, kind: type[T]
) -> tuple[LocalCache, T | None]:
    """A service's cache and its state. One that cannot be read is replaced by an empty one."""
    path = ctx.data_dir / name

    def discard_if_damage_ended_the_run() -> None:
        has_failed = ctx.failure.done() and not ctx.failure.cancelled()
        if has_failed and _is_damage(error := ctx.failure.result()):
            set_aside(ctx.alarm, path, f"{path} is damaged ({error})")

    ctx.cleanup.callback(discard_if_damage_ended_the_run)
    try:
        with ExitStack() as opened:
            cache = opened.enter_context(closing(LocalCache(path, schema)))
            state = cache.load(kind)
            ctx.cleanup.push(opened.pop_all())
            return cache, state
    except Unreadable as error:
        set_aside(ctx.alarm, path, error)
    except sqlite3.DatabaseError as error:
        if not _is_damage(error):
            raise
        set_aside(ctx.alarm, path, f"{path} is damaged ({error})")
    return ctx.cleanup.enter_context(closing(LocalCache(path, schema))), None


async def open_rewound_cache[S: _WithImage](
    ctx: Context[Any], name: str, schema: str, kind: type[S]
) -> tuple[LocalCache, S | None, Rewind | None]:
    """As `open_cache`, with an empty cache in place of one that must go back."""
    cache, state = open_cache(ctx, name, schema, kind)
    image = state.image if state else MarketImage()
    held = {0: Position(image.seq, image.ts_ns)}
    if rewind := await ctx.rewinds.due(held, without_fork=True):
        path, suffix = ctx.data_dir / name, f".before-{rewind.tag}"
        cache.close()
        move_aside(path, suffix)
        await ctx.rewinds.done(rewind, f"starting again; the former state is {path}{suffix}")
        cache = ctx.cleanup.enter_context(closing(LocalCache(path, schema)))
    return cache, state, rewind


def _is_damage(error: BaseException) -> bool:
    """Unlike a full disk or a locked file."""
    code = getattr(error, "sqlite_errorcode", 0) & 0xFF
    return code in {sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB}
