"""A node that holds the lock of its data directory and does nothing until it is told to stop.

`python -m tests.cli.still_node CONFIG`; with an `exit` file beside CONFIG it ends with that status.
"""

from __future__ import annotations

import signal
import sys
import tomllib
from pathlib import Path

from cli.local.local_exchange import write_endpoint
from storage.lock import DirectoryLock


def main(path: Path) -> int:
    wish = path.with_name("exit")
    if wish.exists():
        sys.stderr.write("this node refuses to start\n")
        return int(wish.read_text())
    data = path.parent / tomllib.loads(path.read_text())["data_dir"]
    data.mkdir(exist_ok=True)
    lock = DirectoryLock.acquire(data)
    write_endpoint(data, "127.0.0.1:1")
    signal.sigwait({signal.SIGTERM})
    lock.release()
    return 0


if __name__ == "__main__":
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM})
    sys.exit(main(Path(sys.argv[1])))
