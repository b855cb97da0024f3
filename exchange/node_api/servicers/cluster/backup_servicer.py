"""BackupService: a backup of this node, for a caller on another host."""

from __future__ import annotations

import asyncio
import shutil
import subprocess
import sys
from collections.abc import AsyncIterator, Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Final

from exchange.api.v1 import backup_service_pb2 as pb
from exchange.config.node_config import NodeConfig
from exchange.errors import ClientFault
from exchange.rpc.call import Call
from storage.presence import files_below

STAGING: Final = "backup.partial"
"""In the data directory, while a backup is sent."""

PART_BYTES: Final = 1 << 20


class BackupServicer:
    """The gRPC servicer that streams a backup of this node to another host.

    A child makes the backup: a process can open LMDB only once. `on_failed_child` gets its stderr
    and exit status, which may show a damaged page.
    """

    def __init__(
        self,
        config: NodeConfig,
        secrets_key: Path,
        on_failed_child: Callable[[str, int], None] = lambda *_: None,
    ) -> None:
        self._on_failed_child = on_failed_child
        self._staging = Path(config.data_dir) / STAGING
        self._command = [sys.executable, "-P", "-m", "exchange.node.backup.export"]
        self._command += [config.data_dir, str(self._staging), str(secrets_key)]
        self._command += [config.auth.token_file]
        self._busy = asyncio.Lock()

    async def ReadBackup(
        self, _request: pb.ReadBackupRequest, _call: Call
    ) -> AsyncIterator[pb.ReadBackupResponse]:
        """The files of a new backup."""
        if self._busy.locked():
            raise ClientFault("FAILED_PRECONDITION", "this node is sending another backup")
        async with self._busy:
            try:
                await self._create()
                messages = self._messages()
                while (message := await asyncio.to_thread(next, messages, None)) is not None:
                    yield message
            except OSError as error:
                raise ClientFault("FAILED_PRECONDITION", f"no backup was made: {error}") from error
            finally:
                await asyncio.to_thread(shutil.rmtree, self._staging, ignore_errors=True)

    async def _create(self) -> None:
        start = partial(subprocess.Popen, stderr=subprocess.PIPE, text=True)
        child = await asyncio.to_thread(start, self._command)
        try:
            _, errors = await asyncio.to_thread(child.communicate)
        finally:
            child.kill()
        if child.returncode:
            self._on_failed_child(errors, child.returncode)
            raise OSError(errors.strip()[-1000:] or f"exit status {child.returncode}")

    def _messages(self) -> Iterator[pb.ReadBackupResponse]:
        for path in files_below(self._staging):
            yield pb.ReadBackupResponse(name=str(path.relative_to(self._staging)))
            with path.open("rb") as file:
                while part := file.read(PART_BYTES):
                    yield pb.ReadBackupResponse(data=part)
