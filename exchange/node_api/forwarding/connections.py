"""The gRPC channels on which a node forwards calls."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

import grpc
from google.protobuf.descriptor import MethodDescriptor
from grpc import ChannelConnectivity, aio

from exchange.config.node_config import NodeConfig
from exchange.errors import OperatorFault
from exchange.node_api.forwarding.ports import Target, is_local
from exchange.rpc.access.tls.client_certificate import is_accepted_by
from exchange.rpc.access.tls.served_certificates import read_pem
from exchange.rpc.server_options import SEND_BYTES_MAX

CONNECT_S = 1.0
IDLE_S = 30.0
"""A channel without calls is closed after this long."""

AVOID_S = 10.0
AVOID_LAST_S = 0.25
"""How long a server is passed over after a failed connection: if another can answer, and if not."""

DEPOSED_S = 0.25
"""How long a former primary gets to answer its calls itself, as it does in a planned transfer."""

WINDOW_BYTES = 256 << 10
"""What a server may send on one stream ahead of its client. It bounds a slow reader's memory."""

OPTIONS = (
    ("grpc.max_receive_message_length", SEND_BYTES_MAX),
    ("grpc.http2.bdp_probe", 0),  # probing would widen the window without limit
    ("grpc.http2.lookahead_bytes", WINDOW_BYTES),
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 500),
    ("grpc.dns_min_time_between_resolutions_ms", 1000),
    ("grpc.keepalive_time_ms", 2000),
    ("grpc.keepalive_timeout_ms", 3000),
    ("grpc.http2.ping_timeout_ms", 3000),
    ("grpc.http2.max_pings_without_data", 0),
    ("grpc.use_local_subchannel_pool", 1),  # each channel is a connection of its own
    ("grpc.enable_retries", 0),
    ("grpc.enable_http_proxy", 0),
    ("grpc.enable_channelz", 0),
)


class Connection:
    """One channel to a server, and the forwarded calls on it.

    Attributes:
        users: the calls that run on it or wait for it.
        calls: gRPC's objects of those that run, each with whether it is a stream.
    """

    def __init__(self, target: Target, channel: aio.Channel) -> None:
        self.node = target.node
        self.channel = channel
        self.users = 0
        self.calls: dict[Any, bool] = {}
        self.used_at_s = time.monotonic()
        self.leads_at_s = self.used_at_s
        self._callables: dict[MethodDescriptor, Any] = {}

    def callable_of(self, method: MethodDescriptor) -> Any:
        """What starts a call of an RPC. It takes and gives bytes."""
        if method not in self._callables:
            channel: Any = self.channel
            kind = channel.unary_stream if method.server_streaming else channel.unary_unary
            if method.client_streaming:
                kind = channel.stream_stream
            path = f"/{method.containing_service.full_name}/{method.name}"
            self._callables[method] = kind(path, _registered_method=True)
        return self._callables[method]

    async def is_ready(self) -> bool:
        """Connect if necessary. False if that fails or takes longer than CONNECT_S."""
        state = self.channel.get_state(try_to_connect=True)
        if state is ChannelConnectivity.READY:
            return True
        with suppress(TimeoutError):
            async with asyncio.timeout(CONNECT_S):
                while state in {ChannelConnectivity.IDLE, ChannelConnectivity.CONNECTING}:
                    await self.channel.wait_for_state_change(state)
                    state = self.channel.get_state(try_to_connect=True)
        return state is ChannelConnectivity.READY

    def cancel_calls(self, *, only_streams: bool = False) -> None:
        for call, is_stream in list(self.calls.items()):
            if is_stream or not only_streams:
                call.cancel()


class Connections:
    """A node's channels to the servers that it forwards to. Event loop thread only."""

    def __init__(self, config: NodeConfig) -> None:
        self._config = config
        self._pools: dict[tuple[str, str, bytes], list[Connection]] = {}
        self._avoided_until_s: dict[tuple[str, str], float] = {}

    @property
    def is_busy(self) -> bool:
        """Whether a call is being forwarded."""
        return any(one.users for one in self._all())

    @contextmanager
    def to(self, target: Target) -> Iterator[Connection]:
        """A connection with room for one more call. Raises OperatorFault if TLS is unusable.

        gRPC would queue a call beyond the server's limit, and an order could then wait behind
        other clients' streams for ever.
        """
        key = target.node, target.endpoint, target.offer.certificate
        pool = self._pools.setdefault(key, [])
        found = next((one for one in pool if one.users < target.offer.connection_calls), None)
        if found is None:
            found = Connection(target, self._open(target))
            pool.append(found)
        found.users += 1
        found.leads_at_s = time.monotonic()
        try:
            yield found
        finally:
            found.users -= 1
            found.used_at_s = time.monotonic()

    def avoid(self, target: Target, *, has_alternative: bool) -> None:
        """Do not try a server again for a while, unless it restarts and so has a new token."""
        pause_s = AVOID_S if has_alternative else AVOID_LAST_S
        self._avoided_until_s[target.endpoint, target.offer.token] = time.monotonic() + pause_s

    def is_avoided(self, target: Target) -> bool:
        return (target.endpoint, target.offer.token) in self._avoided_until_s

    async def discard(self, connection: Connection) -> None:
        """Close a connection that is not in use. The next one reads this node's keys again."""
        for key, pool in self._pools.items():
            if connection in pool and not connection.users:
                pool.remove(connection)
                if not pool:
                    del self._pools[key]
                await connection.channel.close()
                return

    async def review(self, primary: str) -> None:
        """Cancel the calls to nodes other than `primary`, and close idle channels."""
        now_s = time.monotonic()
        avoided = self._avoided_until_s.items()
        self._avoided_until_s = {key: until_s for key, until_s in avoided if until_s > now_s}
        for one in self._all():
            if one.node in {"", primary}:
                one.leads_at_s = now_s
            elif now_s > one.leads_at_s + DEPOSED_S:
                one.cancel_calls()
            if now_s > one.used_at_s + IDLE_S:
                await self.discard(one)

    def end_streams(self) -> None:
        for one in self._all():
            one.cancel_calls(only_streams=True)

    async def close(self) -> None:
        await asyncio.gather(*(one.channel.close() for one in self._all()))

    def _all(self) -> list[Connection]:
        return [one for pool in self._pools.values() for one in pool]

    def _open(self, target: Target) -> aio.Channel:
        address = f"dns:///{target.endpoint}"
        if not target.offer.certificate:
            if not is_local(target.endpoint):
                raise OperatorFault("it is on another host and has no TLS")
            return aio.insecure_channel(address, OPTIONS)
        credentials = grpc.ssl_channel_credentials(target.offer.certificate, *self._own_identity())
        return aio.secure_channel(address, credentials, OPTIONS)

    def _own_identity(self) -> tuple[bytes | None, bytes | None]:
        """The key and certificate for a server that requires one, which is asked of any client.

        That server presumably trusts the same authorities as this node does.
        """
        tls = self._config.tls
        if not tls.client_ca_file:
            return None, None
        key_file = tls.key_file
        certificate_file = tls.certificate_file
        cluster = self._config.cluster
        if cluster and not is_accepted_by(tls.client_ca_file, certificate_file, key_file):
            key_file = cluster.tls.key
            certificate_file = cluster.tls.cert
        return read_pem("the key", key_file), read_pem("the certificate", certificate_file)
