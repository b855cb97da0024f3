"""Durable storage for a node's journal, snapshots, event batches and metadata.

    commands ─▶ journal (log environment, flushed before anything is acknowledged)
                   │ replay                         ┌─ snapshots (index environment, paced)
                   ▼                                │
    state ◀── newest verified snapshot + the log ───┴─ events and their index (derived, rebuildable)

This package stores opaque bytes and imports no other Lockstep package. Acknowledged writes are on
disk, and corrupt data is detected, reported and rejected. See `docs/internals/storage.md` for
layouts, durability and the recovery sequence.
"""

from __future__ import annotations

from storage.aliases import keep_released_paths

keep_released_paths(__name__)
