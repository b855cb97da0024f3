"""Record that a process ended with access events that the audit service had not yet read."""

from __future__ import annotations

import logging
import re
import time
from pathlib import Path

from exchange.api.v1.runtime_service_pb2 import AccessEvent, SubscribeAccessEventsResponse
from exchange.errors import ClientFault, OperatorFault
from exchange.rpc.access.access_log import AccessLog
from exchange.rpc.access.sealed_secrets import SecretBox
from storage.durable import write_durably
from storage.presence import is_file

log = logging.getLogger("lockstep.gateway")

CARRIED_EVENTS_MAX = 10_000


def gap_event(detail: str) -> AccessEvent:
    """An access event that marks the place of lost ones."""
    return AccessEvent(ts_ns=time.time_ns(), kind="gap", detail=detail)


class CarriedEvents:
    """A file that carries a node's unread access events over a clean stop, to its next run.

    When a whole venue stops, the last logouts and commands come after the audit service has gone.
    They hold addresses, so the file is encrypted. After a failure, the `GapMarker` reports them.
    """

    def __init__(self, path: Path, access_log: AccessLog, box: SecretBox) -> None:
        self._path = path
        self._log = access_log
        self._box = box

    def save(self) -> None:
        """Write the unread events, if this run had a reader and all of them fit."""
        delivered, unread = self._log.delivered, self._log.count - self._log.delivered
        if not delivered or not 0 < unread <= CARRIED_EVENTS_MAX:
            return
        page = SubscribeAccessEventsResponse(events=self._log.read(delivered, unread))
        if len(page.events) < unread:
            return
        try:
            sealed = self._box.seal(page.SerializeToString().hex(), self._log.log_id)
            write_durably(self._path, sealed)
        except (OSError, OperatorFault) as error:
            log.warning("cannot keep %d unread access events: %s", unread, error)

    def discard(self) -> None:
        """Delete the file. If it stayed, it could hide a later kill of the same run."""
        self._path.unlink(missing_ok=True)

    def load(self, log_id: str) -> bool:
        """Add the events that a run has saved to the access log. Returns whether it had any."""
        if not is_file(self._path):
            return False
        try:
            content = self._box.open(self._path.read_bytes(), log_id)
            self.discard()
        except (OSError, ValueError, OperatorFault, ClientFault) as error:
            log.warning("%s does not have the events of run %s: %s", self._path, log_id, error)
            return False
        for event in SubscribeAccessEventsResponse.FromString(bytes.fromhex(content)).events:
            self._log.add(event)
        return True


class GapMarker:
    """A marker file that exists while a process's access log may have undelivered events.

    The next run turns it into a `gap` event. A failure to write it is only logged, because a full
    disk must not keep a process from starting.
    """

    def __init__(
        self, path: Path, access_log: AccessLog, owner: str, carried: CarriedEvents | None = None
    ) -> None:
        self._path = path
        self._log = access_log
        self._owner = owner
        self._carried = carried

    def open(self) -> None:
        """Report the last run's marker, and write one in case this run is killed."""
        if is_file(self._path):
            marker = self._path.read_text("utf-8", "replace")
            log_id, _, detail = marker.partition(" ")
            if log_id == self._log.log_id:  # the market reopens, and the log has the events
                if self._carried:
                    self._carried.discard()
            elif not (self._carried and self._carried.load(log_id)):
                self._log.add(gap_event(detail))
        started_at = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        self._write(f"started at {started_at} and was killed; its last access events may be lost")

    def close(self) -> None:
        """On a clean stop, remove the marker unless events are still unread."""
        unread = self._log.count - self._log.delivered
        self._write(f"stopped with {unread} unread access events" if unread > 0 else "")
        if self._carried:
            self._carried.save()

    def _write(self, fate: str) -> None:
        """Write the marker with a description of how this run ended; "" removes it."""
        run = self._log.log_id
        try:
            if fate:
                write_durably(self._path, f"{run} run {run} of {self._owner} {fate}".encode())
            else:
                self._path.unlink(missing_ok=True)
        except OSError as error:
            log.warning("a loss of access events would not be recorded: %s", error)


class LastRunFile:
    """A file that names a node's last run, and how many of its access events were delivered.

    The next run reports both. If it cannot, the audit service knows that the `GapMarker` was lost
    with the disk. So an unreadable or unwritable file causes a `gap` record, and is only logged.
    """

    def __init__(self, path: Path, access_log: AccessLog) -> None:
        self._path = path
        self._log = access_log

    def open(self) -> None:
        """Load the previous run into the access log, and name this one."""
        content = self._path.read_text("ascii", "replace") if is_file(self._path) else ""
        last_run = re.fullmatch(r"(\w+) (\d{1,19})", content)
        if last_run and last_run[1] != self._log.log_id:
            self._log.previous_log_id = last_run[1]
            self._log.previous_delivered = int(last_run[2])
        self._write(self._log.log_id, 0)

    def close(self) -> None:
        """Record a clean stop. A run without events, as after a failed start, does not count."""
        if self._log.count:
            self._write(self._log.log_id, self._log.delivered)
        else:
            self._write(self._log.previous_log_id, self._log.previous_delivered)

    def _write(self, log_id: str, delivered: int) -> None:
        try:
            write_durably(self._path, f"{log_id} {delivered}".encode())
        except OSError as error:
            log.warning("the audit trail may record a gap at the next start: %s", error)
