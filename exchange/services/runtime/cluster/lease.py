"""The lease that keeps two copies of a service from both acting."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from contextlib import suppress

from exchange.api.v1 import runtime_service_pb2 as pb
from exchange.api.v1.runtime_service_pb2_grpc import RuntimeServiceStub
from exchange.client import ClientError
from exchange.errors import NotServing
from exchange.services.runtime.cluster.connections import RETRY_S, ClusterConnection
from exchange.services.runtime.ipc.directory_lock import lease_holder

RENEWALS = 8
"""Per lease period. The holder gives up one such interval before the period ends."""

RELEASE_S = 1.0
REFUSED_S = 2.0


class Lease:
    """The lease that lets only one copy of a service act. `version` is its fencing token."""

    def __init__(self, link: ClusterConnection, name: str) -> None:
        self.version = 0
        self._link, self._name = link, name
        self._interval_s = REFUSED_S
        self._valid_until = 0.0

    @property
    def is_valid(self) -> bool:
        """Whether no other copy can have taken over."""
        return time.monotonic() < self._valid_until

    async def acquire(
        self, alarm: Callable[[str], None], on_taken: Callable[[], None], taken: str = ""
    ) -> None:
        """Wait until this process holds the lease. `taken` is the alarm while another does."""
        # Services that start beside this one block the loop with their imports, which can outlast
        # the first call. A lasting failure recurs below and is reported there.
        with suppress(ClientError):
            if await self._hold():
                return
        while True:
            try:
                is_held = await self._hold()
                alarm("" if is_held else taken)
                if is_held:
                    return
            except ClientError as error:
                alarm(f"cannot take its lease: {error.message}")
            on_taken()
            await asyncio.sleep(self._interval_s)

    async def keep(self) -> None:
        """Renew until cancelled. Raises NotServing before another copy can take over."""
        version, pause_s, why = self.version, self._interval_s, "the primary does not answer"
        while True:
            try:
                async with asyncio.timeout(self._valid_until - time.monotonic()):
                    await asyncio.sleep(pause_s)
                    await self._renew(version)
                pause_s = self._interval_s
            except ClientError as error:
                pause_s, why = RETRY_S, error.message
            except TimeoutError:
                if not self.is_valid:  # the loop's timers run on another clock
                    raise NotServing("LEASE_LOST", f"the lease has run out: {why}") from None
                pause_s = 0

    async def keep_through_outages(self, alarm: Callable[[str], None]) -> None:
        """Renew until cancelled. Raises NotServing only on learning that the lease has changed.

        Meanwhile the holder may make fenced calls, and do other exclusive work while `is_valid`.
        """
        version = self.version
        while True:
            await asyncio.sleep(self._interval_s)
            try:
                await self._renew(version)
                alarm("")
            except ClientError as error:
                alarm("" if self.is_valid else f"cannot renew lease {self._name}: {error.message}")

    async def _renew(self, version: int) -> None:
        if not await self._hold() or self.version != version:
            self._valid_until = 0.0
            message = "another copy has taken over the lease, or the log has forked"
            raise NotServing("LEASE_LOST", message)

    async def release(self) -> None:
        """Let another copy take over at once. If this fails, the lease runs out instead."""
        with suppress(ClientError, TimeoutError):
            async with asyncio.timeout(RELEASE_S):
                await self._hold(release=True)

    async def _hold(self, *, release: bool = False) -> bool:
        link, sent_at = self._link, time.monotonic()
        holder = f"{lease_holder(link.instance)}.{link.lock_id}"
        request = pb.HoldLeaseRequest(name=self._name, instance=holder, release=release)
        client = link.client.view()
        client.timeout_s = REFUSED_S
        answer: pb.HoldLeaseResponse = await client.api(RuntimeServiceStub).HoldLease(request)
        self._interval_s = answer.duration_ms / 1000 / RENEWALS
        self._valid_until = sent_at + self._interval_s * (RENEWALS - 1)
        self.version = answer.version
        return answer.holder == holder
