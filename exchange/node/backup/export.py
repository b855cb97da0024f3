"""Back up a node and its credentials in a child process, for BackupService.

python -m exchange.node.backup.export DATA TARGET SECRETS_KEY TOKEN_FILE
"""

from __future__ import annotations

import shutil
import signal
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from exchange.node.backup.create import create_backup
from exchange.node.backup.layout import BackupError
from exchange.node.backup.service_files import read_credentials
from storage.archive import lower_priority
from storage.data_directory import archive_path, environment_paths
from storage.errors import StorageError
from storage.presence import exists, glob

SPARE_SHARE = 0.1
LOOK_S = 0.05


def _guard_disk(data: Path) -> None:
    """The backup is staged on the node's own disk, which it must not fill.

    It is compressed, so it may fit although the data would not. Then it runs under a watch.
    """

    def look(*_: object) -> None:
        total, _used, free = shutil.disk_usage(data)
        if free < SPARE_SHARE * total:
            signal.setitimer(signal.ITIMER_REAL, 0)
            raise BackupError(
                f"{data} has only {free} bytes free, and staging may need {size}; grow the "
                "volume, or lower retention.bytes"
            )

    places = (*environment_paths(data)[:2], archive_path(data))
    size = 0
    for file in (file for place in places for file in glob(place, "*")):
        with suppress(FileNotFoundError):  # renamed, moved to S3 or expired meanwhile
            size += file.stat().st_blocks * 512
    if shutil.disk_usage(data).free < size:
        look()
        signal.signal(signal.SIGALRM, look)
        signal.setitimer(signal.ITIMER_REAL, LOOK_S, LOOK_S)


def _main(arguments: Sequence[str]) -> int:
    data, target, secrets_key, token_file = arguments
    lower_priority()
    try:
        if exists(Path(target)):  # of a node that was killed while it sent one
            shutil.rmtree(target)
        _guard_disk(Path(data))
        create_backup(Path(data), Path(target), read_credentials(Path(secrets_key), token_file))
    except (StorageError, OSError) as error:
        sys.stderr.write(f"{error}\n")
        return 1
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
    return 0


if __name__ == "__main__":
    sys.exit(_main(sys.argv[1:]))
