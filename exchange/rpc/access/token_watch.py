"""Reload the token file. An unusable file changes nothing and raises an alarm."""

from __future__ import annotations

import logging
from collections.abc import Callable
from pathlib import Path

from exchange.config.watched_files import WatchedFiles
from exchange.errors import OperatorFault
from exchange.rpc.access.auth import TokenAuthenticator, read_token_file

log = logging.getLogger("lockstep.gateway")


class TokenWatch:
    """Reloads the file of bearer tokens into its authenticator. Event loop thread only.

    Args:
        path: the token file.
        authenticator: the authenticator that was built from it.
        on_change: is called after the tokens have been replaced.
    """

    def __init__(
        self, path: Path, authenticator: TokenAuthenticator, on_change: Callable[[], None]
    ) -> None:
        self._path = path
        self._authenticator = authenticator
        self._on_change = on_change
        self._file = WatchedFiles(path)
        self._problem = ""

    def alarm(self) -> str:
        """Reload the file if it has changed, and return the alarm about it; "" if there is none."""
        if self._file.changed():
            try:
                rows = read_token_file(self._path)
            except OperatorFault as error:
                self._problem = f"{error}; the tokens that were there before still count"
            else:
                self._authenticator.learn(rows)
                self._problem = ""
                log.info("%s has changed: %s tokens count now", self._path, len(rows))
                self._on_change()
        return self._problem
