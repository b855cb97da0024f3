"""A snapshot that a forked child writes to a memory file, never copied into Python."""

from __future__ import annotations

from exchange.engine.capture import CaptureLost, SnapshotBytes
from exchange.engine.native import _core


class ForkedCapture:
    """An engine snapshot that a forked child writes; the engine pauses for the fork alone.

    It implements `Capture`.
    """

    def __init__(self, capture: _core.Capture, log_index: int, next_event_seq: int) -> None:
        self._capture = capture
        self.log_index = log_index
        self.next_event_seq = next_event_seq

    @property
    def pid(self) -> int:
        """Process id of the child."""
        return self._capture.pid

    def wait(self) -> SnapshotBytes:
        """The bytes; their memory is given back when nobody refers to the view any more.

        Raises:
            CaptureLost: the child came to no end, or was ended.
        """
        try:
            return self._capture.wait()
        except _core.CaptureError as error:
            raise CaptureLost(str(error)) from error

    def abandon(self) -> None:
        """Kill the child, if it is still at work."""
        self._capture.abandon()
