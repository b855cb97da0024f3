"""The command lines: `exchange` runs nodes and `exctl` operates them.

`exctl` uses `exchange.client`, or reads a data directory offline. It contains no market rules. Its
JSON output and exit codes are stable.
"""

from __future__ import annotations

from storage.aliases import keep_released_paths

keep_released_paths(__name__)
