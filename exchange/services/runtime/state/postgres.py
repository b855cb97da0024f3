"""Deadlines for PostgreSQL connections.

After a database failover or a dropped route, open connections stay silent. The server's
`statement_timeout` cannot help then, and TCP keepalives do not when a proxy answers them, so the
client counts the silence itself.
"""

from __future__ import annotations

import math
import time
from collections.abc import Generator
from typing import Any

import psycopg
import sqlalchemy as sa

PING_S = 3.0
"""For the check of a pooled connection, which is replaced if it fails."""


class DeadlineConnection(psycopg.Connection[Any]):
    """A PostgreSQL connection that fails once its server is silent for `patience_s`.

    It closes itself and raises OperationalError.
    """

    patience_s = PING_S

    def commit(self) -> None:
        """Raise OperationalError if the wait for the synchronous standby was cancelled.

        The server reports such a commit as a success with a warning, but a failover may lose it.
        """
        warnings: list[str] = []

        def on_notice(notice: psycopg.errors.Diagnostic) -> None:
            if notice.source_function == "SyncRepWaitForLSN":
                warnings.append(notice.message_primary or "")

        self.add_notice_handler(on_notice)
        try:
            super().commit()
        finally:
            self.remove_notice_handler(on_notice)
        if warnings:
            raise psycopg.OperationalError(f"no standby has confirmed the commit: {warnings[0]}")

    def wait[T](self, gen: Generator[Any, Any, T], *args: Any, **options: Any) -> T:
        """Every exchange with the server passes through here."""
        try:
            return super().wait(self._bounded(gen), *args, **options)
        except psycopg.errors.ReadOnlySqlTransaction as error:
            self.pgconn.finish()  # after a switchover, only a new connection finds the primary
            raise psycopg.OperationalError(str(error)) from error

    def _bounded[T](self, steps: Generator[Any, Any, T]) -> Generator[Any, Any, T]:
        heard_at = time.monotonic()
        try:
            wanted = next(steps)
            while True:
                if ready := (yield wanted):
                    heard_at = time.monotonic()
                elif time.monotonic() - heard_at > self.patience_s:
                    self.pgconn.finish()
                    message = f"the database did not answer within {self.patience_s:g} s"
                    raise psycopg.OperationalError(message)
                wanted = steps.send(ready)
        except StopIteration as end:
            result: T = end.value
            return result


def set_deadlines(engine: sa.Engine, timeout_s: float) -> None:
    """Bound the connecting and every statement of an engine that uses psycopg."""

    def connect(_dialect: Any, _record: Any, args: Any, options: dict[str, Any]) -> Any:
        defaults: dict[str, Any] = {"connect_timeout": math.ceil(timeout_s)}
        connection = DeadlineConnection.connect(*args, **defaults | options)
        connection.patience_s = timeout_s
        connection.prepare_threshold = None  # a pooler may give each transaction another session
        return connection

    def on_checkout(connection: DeadlineConnection, *_: object) -> None:
        connection.patience_s = timeout_s

    def on_checkin(connection: DeadlineConnection | None, *_: object) -> None:
        if connection is not None:
            connection.patience_s = min(PING_S, timeout_s)

    sa.event.listen(engine, "do_connect", connect)
    sa.event.listen(engine, "checkout", on_checkout)
    sa.event.listen(engine, "checkin", on_checkin)
