"""A service process ends although a service does not stop."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

from exchange.services.runtime.hosting import process


async def test_a_stop_that_hangs_is_named_and_ends_the_process(monkeypatch, caplog):
    released, exits = asyncio.Event(), []

    async def stuck_service():
        await released.wait()

    monkeypatch.setattr(process, "STOP_S", 0.01)
    monkeypatch.setattr(process, "os", SimpleNamespace(_exit=exits.append))
    monkeypatch.setattr(process.log, "handlers", [caplog.handler])
    await process.stop_in_time(SimpleNamespace(stop=stuck_service))
    released.set()
    await asyncio.sleep(0)

    assert exits == [1]
    assert "stuck_service" in caplog.text
