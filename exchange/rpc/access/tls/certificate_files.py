"""Reload TLS certificates and keys when their files change, for every listener, link and client.

Open connections stay. Files that are unusable or expired change nothing, and raise an alarm.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Sequence

from exchange.config.start_faults import PassingFault
from exchange.config.watched_files import WatchedFiles
from exchange.errors import OperatorFault
from exchange.rpc.access.tls.certificate_expiry import CertificateExpiry

log = logging.getLogger("lockstep.gateway")


class CertificateFiles[T]:
    """A TLS context or other value that is rebuilt whenever its certificate files change.

    Args:
        setting: the configuration key of the certificate, for messages.
        paths: the files to watch, the certificate first.
        load: builds the value from the files. It raises OperatorFault, as the constructor does.

    Attributes:
        value, ends: the value in use and its expiry times. The files may no longer match them.
        on_renewal: is called with each new value.
    """

    def __init__(
        self, setting: str, paths: Sequence[str], load: Callable[[], tuple[T, CertificateExpiry]]
    ) -> None:
        self.on_renewal: Callable[[T], object] = lambda _: None
        self._setting = setting
        self._path = paths[0]
        self._load = load
        self._files = WatchedFiles(*paths)
        self._problem = ""
        self.value, self.ends = load()

    def current(self) -> T:
        """The value for a new connection."""
        if self._files.changed() or self._problem:
            self._reload(time.time())
        return self.value

    def problem(self, now_s: float) -> str:
        """Reload files that have stopped changing. Returns why they are not in use, or ""."""
        if self._files.to_be_read(now_s):
            self._reload(now_s)
        return self._problem

    def alarm(self, now_s: float) -> str:
        """The alarm about unusable files, or else about a coming expiry; "" if there is none."""
        problem = self.problem(now_s)
        if problem:
            return (
                f"{problem}. What was there before is still in use: put a certificate, its key "
                "and an authority there that fit each other"
            )
        return self.ends.alarm(now_s, self._setting)

    def _load_valid(self) -> tuple[T, CertificateExpiry]:
        value, ends = self._load()
        if not ends.served_s:
            raise PassingFault(  # the clock may not be set yet
                f"{self._setting} = {self._path!r} is not valid today, or of no authority in use"
            )
        return value, ends

    def _reload(self, now_s: float) -> None:
        try:
            value, ends = self._load_valid()
        except OperatorFault as error:
            self._problem = str(error)
            self._files.could_not_be_used(now_s)
            return
        self.value = value
        self.ends = ends
        self._problem = ""
        self.on_renewal(value)
        log.info("%s has changed: new connections use it", self._path or self._setting)
