"""Primary election through a consensus register, and log replication to the other nodes.

Entries are opaque bytes here. Rule numbers refer to docs/internals/replication.md.
"""

from __future__ import annotations

from storage.aliases import keep_released_paths

keep_released_paths(__name__)
