"""What a power cut leaves of the files that Python code writes: their content at the last flush.

`lossy_disk.py` also tears writes, but knows only a log environment. This works on any folder.
"""

from __future__ import annotations

import os
import threading
import time
from contextlib import contextmanager
from pathlib import Path
from unittest import mock

BACKGROUND_FLUSH_S = 0.02
"""A flush on another thread takes this long, so that a caller who does not wait for it is ahead."""


class FlushedFiles:
    """The content of each file at its last flush. Names count as durable at once."""

    def __init__(self):
        self._by_inode = {}

    def flush(self, fd):
        path = Path(f"/proc/self/fd/{fd}")
        if path.is_dir():
            return
        content = path.read_bytes()
        if threading.current_thread() is not threading.main_thread():
            time.sleep(BACKGROUND_FLUSH_S)
        self._by_inode[os.fstat(fd).st_ino] = content

    def after_power_cut(self, path):
        """The content of a file if the power failed now. One that was never flushed is empty."""
        return self._by_inode.get(path.stat().st_ino, b"")


@contextmanager
def flushed_files():
    """Follow the flushes of this process's Python code."""
    files = FlushedFiles()
    with mock.patch.multiple(os, fsync=files.flush, fdatasync=files.flush):
        yield files
