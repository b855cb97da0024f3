"""A path on a network file system is on its server's disk."""

from __future__ import annotations

from pathlib import Path

import pytest

from exchange.files.hosts import file_server

MOUNTS = """\
/dev/vda1 / ext4 rw 0 0
nas.example.com:/export /mnt/nas nfs4 rw 0 0
/dev/vdb1 /mnt/nas/cache xfs rw 0 0
//files/backups /mnt/old\\040backups cifs rw 0 0
[fd00::7]:/export /mnt/six nfs rw 0 0
"""


@pytest.mark.parametrize(
    ("path", "server"),
    [
        ("/var/lib/lockstep", ""),
        ("/mnt/nas/backups", "nas.example.com"),
        ("/mnt/nas/cache/x", ""),
        ("/mnt/nasty", ""),
        ("/mnt/old backups/x", "files"),
        ("/mnt/six", "fd00::7"),
    ],
)
def test_the_deepest_mount_decides(path, server):
    assert file_server(Path(path), MOUNTS) == server
