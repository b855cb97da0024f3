"""The native WebSocket protocol at /api/v1/stream, and how channels are declared."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Callable
from dataclasses import dataclass
from functools import partial
from typing import Any, get_type_hints

import msgspec
from aiohttp import web

from exchange.config.address import is_loopback
from exchange.errors import invalid
from exchange.services.runtime import Permission, Principal
from exchange.services.web.decoding import Params, convert, json_object
from exchange.services.web.gateway import GATEWAY, Call
from exchange.services.web.problems import Problem, problem_of
from exchange.services.web.streaming.peer import WebSocketPeer
from exchange.services.web.streaming.topic import Topic, TopicSource, TopicUpdate

Updates = AsyncGenerator[TopicUpdate]


@dataclass(frozen=True)
class Channel:
    """The declaration of a WebSocket channel: its producer, parameters and permission."""

    produce: Callable[[Call, Any, Topic], Updates]
    takes: type[Params]
    permission: Permission
    conflate: bool


CHANNELS: dict[str, Channel] = {}


def channel[Producer: Callable[[Call, Any, Topic], Updates]](
    name: str, permission: Permission, *, conflate: bool = True
) -> Callable[[Producer], Producer]:
    """Serve `async def produce(call, params, topic)`, a generator of Updates.

    Subscribers with equal parameters share one generator: all of them if the channel is public,
    otherwise those of one principal. A channel that must not `conflate` takes a `from_seq`
    parameter and starts at `topic.next_seq or params.from_seq`.
    """

    def register(produce: Producer) -> Producer:
        CHANNELS[name] = Channel(produce, get_type_hints(produce)["params"], permission, conflate)
        return produce

    return register


def meter(call: Call, peer: WebSocketPeer | None = None) -> None:
    """Count a handshake, or a request of `peer`, against the read rate.

    All clients behind a local proxy share one address, so loopback is metered by connection.
    """
    if not is_loopback(call.address):
        call.admit(Permission.PUBLIC)
    elif peer:
        call.gateway.reads.take(f"socket {id(peer)}")


class Auth(Params, frozen=True):
    """The WebSocket request that signs a connection in with a token."""

    token: str


class Unsubscribe(Params, frozen=True):
    """The WebSocket request that ends a subscription."""

    topic: str


class WebSocketSession:
    """Answers the requests of one connection to the native WebSocket API, in order."""

    def __init__(self, peer: WebSocketPeer, call: Call) -> None:
        self._peer = peer
        self._hub = call.gateway.hub
        self._sign_in(call)

    async def answer(self, data: str | bytes) -> None:
        """Reply to a request, echoing its `id`. An error leaves the connection open."""
        reply: dict[str, object] = {}
        try:
            fields = json_object(data)
            reply["id"] = fields.pop("id", None)
            await self._dispatch(fields, reply)
        except Exception as error:  # outermost: the client gets an error message
            self._peer.send({"type": "error", **reply, **problem_of(error).fields()})

    def _sign_in(self, call: Call) -> None:
        self._call = call
        if call.principal != Principal():
            self._hub.bind(self._peer, call.principal)

    async def _dispatch(self, fields: dict[str, Any], reply: dict[str, object]) -> None:
        call, peer = self._call, self._peer
        meter(call, peer)
        match fields.pop("op", None):
            case "subscribe":
                source = await _source(call, fields)
                ack = {"type": "subscribed", **reply, "topic": source.name}
                await self._hub.subscribe(peer, source, reply=ack)
            case "unsubscribe":
                topic = convert(fields, Unsubscribe).topic
                self._hub.unsubscribe(peer, topic)
                peer.send({"type": "unsubscribed", **reply, "topic": topic})
            case "auth":
                if call.principal != Principal():
                    raise Problem(
                        409, "ALREADY_AUTHENTICATED", "use a new connection for another key"
                    )
                call = await call.gateway.sign_in(convert(fields, Auth).token, call.address)
                call.admit(Permission.SIGNED_IN, is_read=False)
                self._sign_in(call)
                peer.send({"type": "authenticated", **reply})
            case "ping":
                peer.send({"type": "pong", **reply})
            case other:
                raise invalid(
                    "op", f"{other!r:.40} is not one of subscribe, unsubscribe, auth, ping"
                )


async def _source(call: Call, fields: dict[str, Any]) -> TopicSource:
    name = str(fields.pop("channel", ""))
    if name not in CHANNELS:
        raise invalid("channel", f"{name[:40]!r} is not one of {', '.join(sorted(CHANNELS))}")
    declared = CHANNELS[name]
    is_public = declared.permission is Permission.PUBLIC
    if not is_public:
        call.admit(declared.permission, is_read=False)
    if isinstance(fields.get("symbol"), str):
        fields["symbol"] = await call.markets.filter(fields["symbol"])
    params = convert(fields, declared.takes)
    values = msgspec.structs.asdict(params)
    is_replay = bool(values.pop("from_seq", None))
    if "follow_moves" in values:
        values["follow_moves"] = "followMoves" if values["follow_moves"] else ""
    topic = ":".join((name, *map(str, values.values()))).rstrip(":")
    scope = object() if is_replay else None if is_public else call.principal
    return TopicSource(
        topic,
        partial(declared.produce, call, params),
        partial(_render, topic),
        declared.conflate,
        scope=scope,
        owner="" if scope is None else call.identity,
        replay=is_replay,
    )


def _render(topic: str, update: TopicUpdate, before: TopicUpdate | None) -> list[object]:
    message: dict[str, object] = {"type": "update" if before else "snapshot", "topic": topic}
    if update.seq:
        message["seq"] = str(update.seq)
        if before:
            message["prevSeq"] = str(before.seq)
    message["data"] = update.data if before or update.snapshot is None else update.snapshot
    return [message]


async def _handle(request: web.Request) -> web.StreamResponse:
    gateway = request.app[GATEWAY]
    call = await gateway.caller(request)
    meter(call)
    async with gateway.hub.connection(request, is_native=True) as peer:
        session = WebSocketSession(peer, call)
        async for data in peer.requests():
            if gateway.hub.keeps_up(peer):
                await session.answer(data)
    return peer.socket


def install(app: web.Application) -> None:
    """Add the WebSocket route."""
    app.router.add_get("/api/v1/stream", _handle)
