"""What the processes of one service share: their port, and the counters of their limits."""

from __future__ import annotations

import socket
from collections.abc import Callable

from exchange.services.runtime.ipc.shared_memory import SharedBuckets, SharedCounts, SharedMemory


class SharedListener:
    """The listening port and limit counters that the forked processes of one service share.

    Created before the fork. `counts.column` is the number of the present process, from 0.
    """

    def __init__(self, count: int) -> None:
        self.counts, self.buckets = SharedCounts(count), SharedBuckets()
        self._listening = SharedMemory(4 * (count + 1))
        self._cells = memoryview(self._listening.data).cast("i")  # the port, then a flag for each

    def listen(
        self, alone: Callable[[], socket.socket], shared: Callable[[int], socket.socket]
    ) -> socket.socket:
        """A socket on the common port, over which the system spreads new connections.

        Whoever comes first binds `alone` for a moment. That picks the port, and fails if another
        program has it: with SO_REUSEPORT, a second exchange would silently get half of the clients.
        """
        cells = self._cells
        with self._listening.locked():
            if any(cells[1:]):
                listener = shared(cells[0])
            else:
                with alone() as probe:
                    cells[0] = probe.getsockname()[1]
                    # The probe holds the port until the listener has it.
                    probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
                    listener = shared(cells[0])
            cells[1 + self.counts.column] = 1
        return listener

    def stop_listening(self) -> None:
        """Call after closing the socket."""
        self._cells[1 + self.counts.column] = 0

    def forget(self, number: int) -> None:
        """Release what a dead process held."""
        self._cells[1 + number] = 0
        self.counts.clear(number)

    def close(self) -> None:
        """Release the locks' files."""
        for memory in (self.counts, self.buckets, self._listening):
            memory.close()
