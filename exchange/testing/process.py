"""The process of a test venue. It prints one line of JSON when it is ready."""

from __future__ import annotations

import asyncio
import gc
import json
import os
import signal
import sys
import threading
from importlib.util import find_spec
from typing import Any

import uvloop

from exchange.files.extras import install_hint


def run(setup: dict[str, Any], *, until_input_ends: bool) -> None:
    """Serve until SIGINT or SIGTERM. Raises ValueError for a bad setup."""
    if not all(map(find_spec, ("aiohttp", "sqlalchemy", "alembic"))):
        raise ValueError(f"a test venue needs: {install_hint('web')}")
    # This process makes no TLS connection, and importing aiohttp parses the CA bundle twice.
    os.environ["SSL_CERT_FILE"] = os.devnull
    gc.disable()  # the imports make no garbage
    uvloop.run(_serve(setup, until_input_ends=until_input_ends))


async def _serve(setup: dict[str, Any], *, until_input_ends: bool) -> None:
    from exchange.node.composition import COLLECT_AFTER  # noqa: PLC0415 - with the collector off
    from exchange.testing.control_api import serving  # noqa: PLC0415 - needs the extra

    stop = asyncio.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        asyncio.get_running_loop().add_signal_handler(number, stop.set)
    if until_input_ends:
        threading.Thread(target=_stop_after_input, daemon=True).start()
    async with serving(setup) as description:
        gc.freeze()
        gc.set_threshold(*COLLECT_AFTER)
        gc.enable()
        _print(description)
        await stop.wait()


def _stop_after_input() -> None:
    while os.read(0, 4096):
        pass
    os.kill(os.getpid(), signal.SIGTERM)


def _print(document: dict[str, Any]) -> None:
    sys.stdout.write(json.dumps(document) + "\n")
    sys.stdout.flush()


if __name__ == "__main__":
    try:
        run(json.loads(sys.argv[1]), until_input_ends=True)
    except ValueError as error:
        _print({"error": str(error)})
        sys.exit(2)
