"""Lets the home copy of a service that `splits` find and call its copy on another shard."""

from __future__ import annotations

import time
from typing import Any

import msgspec

from exchange.api.v1.runtime_service_pb2 import ServiceStatus
from exchange.client import UnavailableError
from exchange.client.calls.service import SERVICE_NOT_RUNNING, Api
from exchange.client.errors import Fault
from exchange.config.address import is_loopback
from exchange.errors import ClientFault
from exchange.files.hosts import this_host
from exchange.services.runtime.shard import Shard

FRESH_S = 1.0


class CopyOutOfReach(UnavailableError):
    """A shard's copy of a service runs, but listens only on the loopback of another host."""


def decoded(data: bytes | bytearray, expected: Any, rpc: str) -> Any:
    """A MessagePack document of a type, from another copy of the service. Raises ClientFault."""
    try:
        return msgspec.msgpack.decode(data, type=expected)
    except msgspec.DecodeError as error:
        raise ClientFault("MALFORMED_MESSAGE", f"not a message of {rpc}: {error}") from error


class ShardCopy:
    """The copy of a service on one further shard, with its standbys. Methods raise ClientError.

    A node forgets a copy that has stopped, and knows none just after its own start. So a service
    that has handed work over must remember that in its store.
    """

    def __init__(self, service: str, shard: Shard) -> None:
        self._service, self._shard = service, shard
        self._listed: list[ServiceStatus] = []
        self._fresh_until = 0.0

    async def statuses(self) -> list[ServiceStatus]:
        """Its rows in the shard's list of services. While the shard is down, the last known."""
        if time.monotonic() >= self._fresh_until:
            listed = await self._shard.if_up(self._shard.reader.services())
            if listed is not None:
                self._listed = [one for one in listed if one.name == self._service]
            self._fresh_until = time.monotonic() + FRESH_S * bool(self._endpoints())
        return self._listed

    async def is_registered(self) -> bool:
        """Whether the shard lists a copy, in any state."""
        return bool(await self.statuses())

    async def endpoints(self) -> list[str]:
        """The gRPC endpoints of the running copies; none if no copy runs.

        Raises CopyOutOfReach if some run, but none has an address that works from this host.
        """
        listed = await self.statuses()
        endpoints = self._endpoints()
        if not endpoints and any(one.state == "running" for one in listed):
            state = f"out of reach; give it an address in grpc_listen.{self._service}"
            raise CopyOutOfReach(self._fault(state))
        return endpoints

    async def api(self, stub: type) -> Api:
        """The RPCs of a generated stub class, called with the service's own rights.

        Raises UnavailableError SERVICE_NOT_RUNNING unless a copy serves.
        """
        if not (endpoints := await self.endpoints()):
            state = self._listed[0].state if self._listed else "not running"
            raise UnavailableError(self._fault(state))
        client = self._shard.client.redirected(endpoints, self._service)
        client.probes_services = True
        return client.api(stub)

    def _fault(self, state: str) -> Fault:
        message = f"the {self._service} service of shard {self._shard.name} is {state}"
        return Fault("UNAVAILABLE", SERVICE_NOT_RUNNING, message)

    def _endpoints(self) -> list[str]:
        """A loopback address of another host would lead to some other process here."""
        return [
            endpoint
            for one in self._listed
            if one.state == "running" and (endpoint := one.endpoints.get("grpc"))
            if one.host == this_host() or not is_loopback(endpoint.rpartition(":")[0].strip("[]"))
        ]
