"""Record that a process ended with access events that it had not handed on."""

from __future__ import annotations

import logging
import time
from pathlib import Path

from exchange.api.v1.runtime_service_pb2 import AccessEvent
from exchange.rpc.access.access_log import AccessLog
from storage.durable import write_durably

log = logging.getLogger("lockstep.gateway")


def gap_event(detail: str) -> AccessEvent:
    """An event that stands for lost ones."""
    return AccessEvent(ts_ns=time.time_ns(), kind="gap", detail=detail)


class GapMarker:
    """A file that exists while an access log may have undelivered events.

    The next run turns it into a `gap` event. A full disk must not keep a process from starting.
    """

    def __init__(self, path: Path, access_log: AccessLog, owner: str) -> None:
        self._path, self._log, self._owner = path, access_log, owner

    def open(self) -> None:
        """Report what the last run left, and assume that this one will be killed."""
        if self._path.is_file():
            log_id, _, detail = self._path.read_text("utf-8", "replace").partition(" ")
            if log_id != self._log.log_id:
                self._log.add(gap_event(detail))
        began = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        self._write(f"started at {began} and was killed; its last access events may be lost")

    def close(self) -> None:
        """The process stops in good order."""
        unread = self._log.count - self._log.delivered
        self._write(f"stopped with {unread} unread access events" if unread > 0 else "")

    def _write(self, fate: str) -> None:
        run = self._log.log_id
        try:
            if fate:
                write_durably(self._path, f"{run} run {run} of {self._owner} {fate}".encode())
            else:
                self._path.unlink(missing_ok=True)
        except OSError as error:
            log.warning("a loss of access events would not be recorded: %s", error)
