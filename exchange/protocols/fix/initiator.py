"""Connect to a FIX acceptor and log on."""

from __future__ import annotations

import asyncio
import ssl

from exchange.protocols.fix.connection import FixConnection
from exchange.protocols.fix.session import FixSession


async def connect(
    host: str, port: int, session: FixSession, *, tls: ssl.SSLContext | None = None
) -> FixConnection:
    """Run a session on which `logon` has been called; return once it is logged on.

    Raises:
        OSError: no connection, or the Logon was refused. The message gives the reason.
    """
    loop = asyncio.get_running_loop()
    _, connection = await loop.create_connection(FixConnection, host, port, ssl=tls)
    connection.attach(session)
    ends = [asyncio.create_task(end.wait()) for end in (connection.logged_on, connection.closed)]
    try:
        await asyncio.wait(ends, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for end in ends:
            end.cancel()
        if not connection.logged_on.is_set():
            connection.close()
    if not connection.logged_on.is_set():
        raise ConnectionRefusedError(f"FIX logon at {host}:{port} failed: {session.close_reason}")
    return connection
