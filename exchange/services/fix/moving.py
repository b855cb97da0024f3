"""Put all that the FIX gateway keeps beside its SQLite store into it, before the store moves."""

from __future__ import annotations

from contextlib import closing, suppress

import msgspec

from exchange.model.versions.stored_format import Unreadable
from exchange.services.fix.buffered_store import BufferedStore
from exchange.services.fix.config import RESTORED_FILE
from exchange.services.fix.store import OUTDATED
from exchange.services.runtime.moving.source import MovingStore
from exchange.services.runtime.state.checkpoint import read_checkpoint
from exchange.services.runtime.state.commit_count import buffered_in
from exchange.services.runtime.state.store import Store, sqlite_url
from storage.presence import exists, glob


def settle_for_move(moving: MovingStore) -> None:
    """Apply the redo log, and carry the mark of a restore and the positions in the log."""
    engine = Store(moving.name, sqlite_url(moving.rows_path)).engine
    marker = moving.folder / RESTORED_FILE
    newest = buffered_in(moving.folder.with_suffix(".commits"))
    try:
        with closing(BufferedStore(engine, moving.folder, fsync=True)) as store:
            stored = max((row.revision for row in store.sessions()), default=0)
            if exists(marker) or stored < newest:
                store.mark_outdated()
            if store.read("SELECT 1 FROM fix_notes WHERE topic = ? AND comp_id != ''", OUTDATED):
                moving.notes.append("some FIX sessions must log on with ResetSeqNumFlag=Y")
    finally:
        engine.dispose()
    marker.unlink(missing_ok=True)
    for path in glob(moving.folder, "seen-*"):
        with suppress(Unreadable):  # as the gateway, which then starts from the present
            moving.files[path.name] = msgspec.json.encode(read_checkpoint(path)[0])
