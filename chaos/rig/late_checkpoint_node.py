"""Run a node whose checkpoints are late: `python -m chaos.rig.late_checkpoint_node CONFIG`.

Its write-ahead log grows under any load, and its laps go on beyond their first stripe, as those of
an overloaded node do.
"""

from __future__ import annotations

import sys
import threading
from typing import Final

from cli.exchange import main
from storage.journal import LAP_ENTRIES, LmdbJournal
from storage.log_table import RecordRun

LATE_CHECKPOINT_NODE = (sys.executable, "-m", "chaos.rig.late_checkpoint_node")
STRIPES: Final = 8
LOOK_S: Final = 0.05

_is_awaited = threading.Event()
_checkpoint = LmdbJournal._checkpoint  # noqa: SLF001
_join = LmdbJournal._join  # noqa: SLF001


def _late_checkpoint(self: LmdbJournal, run: RecordRun, committed: int, stripes: int) -> None:
    """Wait until the next lap is in its third stripe or nearly full, or the writer must go on."""
    while self.wal_stripes >= STRIPES and not _is_awaited.wait(LOOK_S):
        is_nearly_full = self.last_index - run.last > (STRIPES - 1) * LAP_ENTRIES
        if is_nearly_full or self._log.stripes_needed(0) > 2:  # noqa: PLR2004
            break
    _checkpoint(self, run, committed, max(stripes, STRIPES))


def _join_at_once(self: LmdbJournal) -> None:
    _is_awaited.set()
    _join(self)
    _is_awaited.clear()


if __name__ == "__main__":
    LmdbJournal._checkpoint = _late_checkpoint  # type: ignore[method-assign]  # noqa: SLF001
    LmdbJournal._join = _join_at_once  # type: ignore[method-assign]  # noqa: SLF001
    main(["serve", "--config", sys.argv[1]])
