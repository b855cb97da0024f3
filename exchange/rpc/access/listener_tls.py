"""The TLS contexts of a node's listeners other than gRPC."""

from __future__ import annotations

import ssl
from contextlib import suppress
from functools import cached_property

from exchange.config.node_config import TlsConfig
from exchange.config.watched_files import WatchedFiles
from exchange.errors import OperatorFault
from exchange.native.loop import Wires
from exchange.rpc.access.tls_context import renewing_context


class RenewingWires:
    """`Wires` that follow their files, so renewal needs no restart. Raises OperatorFault."""

    def __init__(self, *files: str) -> None:
        self._files, self._watched, self._is_stale = files, WatchedFiles(*files), False
        try:
            self._wires = Wires(*files)
        except OSError as error:
            names = ", ".join(filter(None, files))
            raise OperatorFault(f"[tls]: cannot use {names}: {error}") from error

    def current(self) -> Wires:
        """With the files as they are now, or else with the last usable ones."""
        self._is_stale |= self._watched.changed()
        if self._is_stale:
            with suppress(OSError):  # the API's listener raises the alarm for unusable files
                self._wires, self._is_stale = Wires(*self._files), False
        return self._wires


class ListenerTls:
    """Each context is made once, so a market can reopen while the files are being replaced."""

    def __init__(self, tls: TlsConfig) -> None:
        self._tls = tls

    @cached_property
    def context(self) -> ssl.SSLContext | None:
        """For metrics, and for OUCH without the native path."""
        return renewing_context(self._tls)

    @cached_property
    def ouch(self) -> RenewingWires:
        """For OUCH on the native path."""
        tls = self._tls
        return RenewingWires(tls.certificate_file, tls.key_file, tls.client_ca_file)

    @cached_property
    def link(self) -> RenewingWires:
        """For gateway links, where a ticket takes the place of a client certificate."""
        return RenewingWires(self._tls.certificate_file, self._tls.key_file)
