"""Notice a service that runs but gets nothing done."""

from __future__ import annotations


class ProgressWatch:
    """Detects a stalled service: one whose position stands still while later events wait."""

    def __init__(self, *, after_store_failure: bool = False) -> None:
        self._is_in_doubt = after_store_failure
        self._stored: int | None = None
        self._seq: int | None = None
        self._since: float | None = None

    def stalled_s(self, seq: int | None, newest_seq: int, now: float) -> float:
        """Take a reading. `seq` is None while the service follows no stream."""
        if seq is None or seq >= newest_seq:
            self._since = None
        elif seq != self._seq or self._since is None:
            self._since = now
        self._seq = seq
        return 0.0 if self._since is None else now - self._since

    def is_in_doubt(self, seq: int | None, newest_seq: int, stored: int) -> bool:
        """Whether a run that follows a database failure is behind and has stored nothing yet.

        Args:
            seq, newest_seq: as above; `newest_seq` is 0 while the service is not running.
            stored: changes with the positions in its stores.
        """
        if not self._is_in_doubt or seq is None or not newest_seq:
            return False
        if self._stored is None:
            self._stored = stored
        self._is_in_doubt = seq < newest_seq and stored == self._stored
        return self._is_in_doubt
