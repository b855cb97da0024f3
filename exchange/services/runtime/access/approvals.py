"""The second approver for a service's RPCs. The nodes list and decide what is held here."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from typing import Any

import msgspec
from google.protobuf.descriptor import MethodDescriptor

from exchange.client import ClientError
from exchange.errors import NotServing, OutcomeUnknown, Overloaded
from exchange.model.store.namespaces import APPROVALS
from exchange.rpc.call import Call, Handler
from exchange.rpc.catalogue import describe
from exchange.rpc.held_requests import (
    HeldRequest,
    carry_out,
    credential_waits,
    hold,
    is_repeated,
    is_staff_request,
    waits,
)
from exchange.services.runtime.cluster.connections import log
from exchange.services.runtime.shard import Shard

SCAN_S = 0.25


class ServiceApprovals:
    """Holds a service's requests that need a second approver, and runs the approved ones.

    Their request ids make that idempotent.

    A servicer with such RPCs has `async summarize(request)`. It refuses an invalid request, and
    returns a sentence for the approver, or "" if the request says it all. One that it calls
    `is_urgent(request)`, if it has that method, never waits. A request that declares a `credential`
    waits only if the servicer finds that it `concerns_customer(request)`. If it has
    `async conceal(request)`, the result of that is what is logged, summarized and carried out.
    """

    def __init__(self, home: Shard, is_open: Callable[[], bool] = bool) -> None:
        self._is_open = is_open
        self._home, self._records = home, home.directory.records
        self._actions: dict[str, Handler] = {}

    def policy(self, servicer: Any, method: MethodDescriptor, handler: Handler) -> Handler:
        """Wrap the handler of an RPC that can need approval."""
        if not (kind := describe(method).rules.approval):
            return handler
        if not is_repeated(method.name):
            self._actions[method.name] = handler
        held = partial(
            hold, self._records, method.name, summarize=servicer.summarize, write=self._write
        )
        if describe(method).rules.approval_case == "private":
            held = partial(held, fingerprint=servicer.fingerprint)
        is_urgent = getattr(servicer, "is_urgent", lambda _: False)
        conceal = getattr(servicer, "conceal", None)
        is_always = describe(method).rules.approval_case == "always"

        async def guarded(request: Any, call: Call) -> Any:
            if is_staff_request(request, call.principal):
                await self._home.sync()
                is_held = waits(self._records, kind, call.principal) and not is_urgent(request)
                if describe(method).rules.credential:
                    is_due = credential_waits(self._home.directory, kind, call.principal)
                    is_held = is_due and servicer.concerns_customer(request)
                if is_held or (is_always and not self._is_open()):
                    await held(await conceal(request) if conceal else request, call.principal)
            return await handler(request, call)

        return guarded

    async def keep_carrying_out(self, call: Call) -> None:
        """Watch the decisions until cancelled."""
        records, changes, seen = self._records, -1, 0
        while self._actions:
            await asyncio.sleep(SCAN_S)
            if changes == records.changes:
                continue
            changes = records.changes
            new = [
                (one.version, key) for key, one in records.items(APPROVALS) if one.version > seen
            ]
            try:
                for version, key in sorted(new):
                    await self._carry_out(key, call)
                    seen = version
            except (ClientError, NotServing, OutcomeUnknown, Overloaded) as error:
                log.warning("an approved request waits: %s", error)
                changes = -1

    async def _carry_out(self, key: str, call: Call) -> None:
        held = self._records.decoded_or(APPROVALS, key, HeldRequest, None)
        if held and held.state == "approved" and (handler := self._actions.get(held.action)):
            await self._write(key, await carry_out(self._records, held, handler, call))

    async def _write(self, key: str, held: HeldRequest) -> None:
        value, version = msgspec.json.encode(held), self._records.version(APPROVALS, key)
        await self._home.client.put_record(APPROVALS, key, value, expected_version=version)
        await self._home.sync()
