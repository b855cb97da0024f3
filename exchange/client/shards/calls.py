"""ShardService: the directory, and a client for each shard."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Iterable, Sequence
from contextlib import suppress
from typing import Any, Self, cast

from exchange.api.v1 import shard_service_pb2 as pb
from exchange.api.v1.record_service_pb2 import GetRecordRequest
from exchange.client.errors import ClientError, Fault, NotFoundError, RefusedError
from exchange.client.transport.caller import Caller
from exchange.client.transport.endpoints import parse_endpoints
from exchange.model.store.namespaces import SELF
from exchange.model.store.shards import HOME_KEY, PINNED, ROWS_MAX
from exchange.model.versions.stored_format import decode_stored

CONFIRM_S = 5.0
"""Longest wait for the mirror to bring a change to every shard."""

POLL_S_FIRST, POLL_S_MAX = 0.003, 0.1
REFRESH_S = 1.0
NO_MIRROR = "the mirror has not copied the change; is the `mirror` service running?"


class ShardCalls(Caller):
    """The client's methods for the shard directory and for each shard's own client.

    See docs/reference/shards.md.
    """

    async def shards(self) -> list[pb.Shard]:
        """The shards by number, with their symbols, as last loaded; [] if the venue has none."""
        if not self.shard_directory.shards:
            await self.refresh_shards()
        return list(self.shard_directory.shards.values())

    async def refresh_shards(self) -> None:
        """Load the directory again: from the home shard, or from any other if that is down."""
        directory = self.shard_directory
        if not directory.shards:
            directory.load(
                (await self.with_routing(routed=False).shard_status(with_symbols=True)).shards
            )
            return
        views = [self.pinned(name) for name in directory.shards]
        with suppress(TimeoutError, ClientError):
            async with asyncio.timeout(REFRESH_S):
                directory.load((await views[0].shard_status(with_symbols=True)).shards)
                return
        views.append(self.with_routing(routed=False))  # a restore may have changed every address
        answer = await first_answer(view.shard_status(with_symbols=True) for view in views)
        directory.load(answer.shards)

    async def shard_status(self, *, with_symbols: bool = False) -> pb.GetShardsResponse:
        """Return the shard directory held by the cluster at `endpoints`; empty on 0.1.0 nodes."""
        request = pb.GetShardsRequest(with_symbols=with_symbols)
        try:
            return cast("pb.GetShardsResponse", await self._shard_call("GetShards", request))
        except ClientError as error:
            if error.fault.code != "UNIMPLEMENTED":
                raise
            return pb.GetShardsResponse()

    async def shard(self, name: str) -> Self:
        """A client that talks to one shard only. It closes with this one."""
        if name not in self.shard_directory.shards:
            await self.refresh_shards()
        if name not in self.shard_directory.shards:
            names = ", ".join(self.shard_directory.shards)
            known = f"there are {names}" if names else "this venue has no shards"
            raise NotFoundError(Fault("NOT_FOUND", "UNKNOWN_SHARD", f"no shard {name!r}; {known}"))
        return self.pinned(name)

    async def shard_clients(self) -> dict[str, Self]:
        """A client for each shard, home first; without shards one, under the name ""."""
        views = {row.name: self.pinned(row.name) for row in await self.shards()}
        return views or {"": self.with_routing(routed=False)}

    async def shard_of(self, symbol: str) -> str:
        """The shard of a symbol, as last known; "" if the venue has no shards."""
        if symbol not in self.shard_directory.owners:
            await self.refresh_shards()
        return self.shard_directory.owner(symbol)

    def pinned(self, name: str, routing: str = PINNED) -> Self:
        """Return a client bound to a shard in the loaded directory, without refreshing it."""
        return self.on_cluster(self.shard_directory.shards[name].endpoints, routing)

    async def add_shard(
        self,
        name: str,
        endpoints: str | Sequence[str],
        *,
        home_name: str = "s1",
        home_endpoints: str | Sequence[str] = (),
    ) -> pb.Shard:
        """Make an empty cluster a shard of this venue, or change the endpoints of a shard.

        The first time, this venue becomes the home shard, under `home_name` and `home_endpoints`
        (by default the client's). After an interruption, call it again.
        """
        await self.refresh_shards()
        directory = self.shard_directory
        home = self.pinned(directory.home) if directory.shards else self.with_routing(routed=False)
        status = await home.shard_status()
        own = pb.Shard(name=home_name, endpoints=parse_endpoints(home_endpoints or self.endpoints))
        rows = {row.name: row for row in status.shards or [own]}
        if not status.own and name == home_name:
            raise ValueError(f"{name} is the name of the home shard; choose another")
        number = rows[name].number if name in rows else len(rows)
        new = rows[name] = pb.Shard(name=name, number=number, endpoints=parse_endpoints(endpoints))

        # The venue keeps the id that its home shard had at first, also after a restore.
        request = GetRecordRequest(namespace=SELF, key=HOME_KEY)
        stored = (await home._call(home._route.stub("RecordService").GetRecord, request)).record
        venue_id = status.header.cluster_id
        if stored.value:
            venue_id = decode_stored(f"record {SELF} {HOME_KEY!r}", stored.value, str, "replace it")

        async def join(client: ShardCalls, row: pb.Shard, known: Iterable[pb.Shard]) -> None:
            request = pb.JoinShardRequest(
                name=row.name,
                number=row.number,
                home_cluster_id=venue_id,
                shards=known,
            )
            await client._shard_call("JoinShard", request)

        # The new shard first: it may refuse, and nobody is sent to it before it is ready.
        joining = self.on_cluster(new.endpoints, PINNED)
        await join(joining, new, rows.values())
        if not status.own:
            await join(home, own, [own])
        await home._shard_call("SetShard", pb.SetShardRequest(shard=new))
        directory.load((await home.shard_status(with_symbols=True)).shards)
        return new

    async def place_symbols(self, placements: Sequence[pb.SymbolPlacement]) -> list[str]:
        """Assign shards to symbols that are about to be listed; returns the shard of each.

        Raises RefusedError SYMBOL_EXISTS if one is listed on another shard than the one named.
        """
        if not await self.shards():
            raise RefusedError(
                Fault("FAILED_PRECONDITION", "NO_SHARDS", "this venue has no shards")
            )
        home, names = self.pinned(self.shard_directory.home), list[str]()
        for start in range(0, len(placements), ROWS_MAX):
            request = pb.PlaceSymbolsRequest(placements=placements[start : start + ROWS_MAX])
            names += (await home._shard_call("PlaceSymbols", request)).shards
        for row, name in zip(placements, names, strict=True):
            self.shard_directory.owners[row.symbol] = name
        await self.await_copies(names)
        return names

    async def await_copies(self, names: Iterable[str] | None = None) -> dict[str, str]:
        """Wait until shards have the home shard's changes; returns those that do not, and why."""
        directory, loop = self.shard_directory, asyncio.get_running_loop()
        home = self.on_cluster(directory.shards[directory.home].endpoints, PINNED, primary=True)
        wanted = None if names is None else set(names)
        deadline, pause_s, seq = loop.time() + min(CONFIRM_S, self.timeout_s), POLL_S_FIRST, 0
        while True:
            status = await home.shard_status()
            seq = seq or status.shared_seq
            rows = [row for row in status.shards if wanted is None or row.name in wanted]
            behind = {row.name: row.problem for row in rows if row.copied_seq < seq}
            # Waiting once per shard is enough to learn that no mirror runs.
            given_up = all(why or name in directory.unconfirmed for name, why in behind.items())
            if given_up or loop.time() >= deadline:
                return {name: why or NO_MIRROR for name, why in behind.items()}
            await asyncio.sleep(pause_s)
            pause_s = min(1.5 * pause_s, POLL_S_MAX)

    async def _shard_call(self, rpc: str, request: Any) -> Any:
        method = getattr(self._route.stub("ShardService"), rpc)
        return (await Caller._command(self, method, request, ""))[0]


async def first_answer[T](calls: Iterable[Awaitable[T]]) -> T:
    """Return the first successful result. If all fail, prefer an error other than NotFoundError."""
    tasks = [asyncio.ensure_future(call) for call in calls]
    errors: list[ClientError] = []
    try:
        for next_done in asyncio.as_completed(tasks):
            try:
                return await next_done
            except ClientError as error:
                errors.append(error)
        raise min(errors, key=lambda error: isinstance(error, NotFoundError))
    finally:
        for task in tasks:
            task.cancel()  # cancellation: a single call, which has a deadline
        await asyncio.gather(*tasks, return_exceptions=True)
