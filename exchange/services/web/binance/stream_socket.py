"""The WebSocket of streams, at /ws and /stream, and for futures under three prefixes."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import AsyncExitStack
from typing import Annotated

import msgspec
from aiohttp import web

from exchange.errors import ClientFault, invalid
from exchange.services.runtime import Principal
from exchange.services.web.binance import user_data
from exchange.services.web.binance.endpoints import BinanceCall, Json
from exchange.services.web.binance.errors import binance_error
from exchange.services.web.binance.futures.market_streams import futures_source
from exchange.services.web.binance.listen_keys import is_for_futures
from exchange.services.web.binance.streams import market_source
from exchange.services.web.decoding import Name, Params, convert, json_object
from exchange.services.web.problems import Problem, problem_of
from exchange.services.web.streaming.peer import WebSocketPeer
from exchange.services.web.streaming.topic import BARE, TopicSource
from exchange.services.web.websocket import meter


class StreamRequest(Params, frozen=True):
    """A request, such as SUBSCRIBE, on a WebSocket of Binance's streams."""

    method: str
    params: Annotated[tuple[Name, ...], msgspec.Meta(max_length=1024)] = ()


class StreamSession:
    """The subscriptions of one WebSocket connection to Binance's streams.

    On a combined one, each event names its stream.
    """

    def __init__(self, call: BinanceCall, peer: WebSocketPeer, *, is_combined: bool) -> None:
        self._call = call
        self._peer = peer
        self._is_combined = is_combined
        self._streams: dict[str, str] = {}

    async def subscribe(self, sources: dict[str, TopicSource]) -> None:
        """Join the topics of streams."""
        hub = self._call.gateway.hub
        for stream, source in sources.items():
            if isinstance(source.scope, Principal):
                hub.bind(self._peer, source.scope)
            named = (b'{"stream":%s,"data":' % msgspec.json.encode(stream), b"}")
            await hub.subscribe(self._peer, source, named if self._is_combined else BARE)
            self._streams[source.name] = stream

    async def answer(self, fields: Json) -> Json:
        """Carry out a request."""
        meter(self._call, self._peer)
        request = convert(fields, StreamRequest)
        match request.method:
            case "SUBSCRIBE":
                await self.subscribe(await _sources(self._call, request.params))
            case "UNSUBSCRIBE":
                for source in (await _sources(self._call, request.params)).values():
                    self._call.gateway.hub.unsubscribe(self._peer, source.name)
                    self._streams.pop(source.name, None)
            case "LIST_SUBSCRIPTIONS":
                return {"result": list(self._streams.values())}
            case other:
                raise invalid(
                    "method", f"{other[:40]!r} is not SUBSCRIBE, UNSUBSCRIBE or LIST_SUBSCRIPTIONS"
                )
        return {"result": None}


async def _sources(call: BinanceCall, streams: Iterable[str]) -> dict[str, TopicSource]:
    sources = {}
    for stream in streams:
        if call.style.is_futures and (source := await futures_source(call, stream)):
            sources[stream] = source
        elif "@" in stream or stream.startswith("!"):
            sources[stream] = await market_source(call.pairs, stream)
        else:
            owner = await call.gateway.listen_keys.owner(stream, call.address)
            own = call.signed_in(owner).in_api(is_futures=is_for_futures(stream, owner))
            sources[stream] = user_data.user_source(own, stream)
    return sources


async def handle(request: web.Request) -> web.StreamResponse:
    """Serve the streams in the URL and those subscribed later. A number in the path is ignored."""
    call = BinanceCall.anonymous(request, request.query.get("timeUnit", ""))
    meter(call)
    names = (request.match_info.get("streams") or request.query.get("streams", "")).split("/")
    names += request.query.getall("listenKey", [])
    sources = await _sources(call, [name for name in names if name and not name.isdigit()])
    hub = call.gateway.hub
    async with AsyncExitStack() as stack:
        # A client takes its snapshot, or sends its order, as soon as the handshake is done.
        async with hub.running(sources.values()):
            peer = await stack.enter_async_context(hub.connection(request, is_native=False))
            session = StreamSession(call, peer, is_combined=request.path.endswith("/stream"))
            try:
                await session.subscribe(sources)
            except (Problem, ClientFault) as error:
                hub.disconnect(peer, problem_of(error))
        async for data in peer.requests():
            if not hub.keeps_up(peer):
                break
            request_id = None
            try:
                fields = json_object(data)
                request_id = fields.pop("id", None)
                reply = await session.answer(fields)
            except Exception as failure:  # outermost: the client gets an error message
                status, refusal = binance_error(problem_of(failure))
                reply = {"status": status, "error": refusal}
            peer.send({"id": request_id, **reply})
    return peer.socket
