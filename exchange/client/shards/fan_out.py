"""Send a call, or a part of it, to several shards, and merge their answers."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Sequence
from dataclasses import replace
from typing import Any

from exchange.api.v1 import order_service_pb2 as orders
from exchange.api.v1.reference_data_service_pb2 import GetInstrumentRequest
from exchange.api.v1.shard_service_pb2 import SymbolPlacement
from exchange.cancellation import TaskGroup
from exchange.client.errors import (
    ClientError,
    Fault,
    InvalidRequestError,
    NotFoundError,
    RefusedError,
    UnavailableError,
)
from exchange.client.shards.calls import first_answer
from exchange.client.shards.delivery import Sent, ShardDelivery, UnroutedCall, all_of
from exchange.client.shards.moved_symbols import has_moved
from exchange.model.enums import KillScope
from exchange.model.reject import RejectReason
from exchange.model.store.shards import ALREADY_SO, STALE_DIRECTORY

PREVIEW_S = 1.0
NO_PREVIEW = Fault("UNAVAILABLE", "NOT_REACHED", "it did not answer")


class FanOut(ShardDelivery):
    """Sends lists, venue-wide commands and mass quotes to several shards, and merges answers.

    It also places new listings.
    """

    async def _decide(self, call: UnroutedCall) -> Sent:
        sent = await first_answer(self.on(name, call) for name in self.shard_directory.shards)
        await self._confirm()
        return sent

    async def _instruments(self, call: UnroutedCall) -> Sent:
        directory = self.shard_directory
        return await self._page(call, None if directory.missing is None else directory.unlisted)

    async def _page(self, call: UnroutedCall, missing: dict[str, str] | None = None) -> Sent:
        """Page through the shards in turn; the page token starts with the shard's position."""
        wanted = self.split(getattr(call.request, "symbols", ()))
        names = list(wanted or self.shard_directory.shards)
        position, _, token = (call.request.page_token or "0/").partition("/")
        if not position.isdecimal() or int(position[:3]) >= len(names):
            raise InvalidRequestError(
                Fault("INVALID_ARGUMENT", "INVALID_PAGE_TOKEN", "not a token of this list")
            )
        index = int(position[:3])
        if wanted:
            call = call.changed(symbols=wanted[names[index]])
        name, missing = names[index], self.shard_directory.missing if missing is None else missing
        page, count = call.rpc.response_class(), 1
        try:
            if wanted or name not in (missing or ()):
                page, count = await self.on(name, call.changed(page_token=token))
        except UnavailableError as error:
            if missing is None or wanted or len({*missing, name}) == len(names):
                raise
            missing[name] = error.message
        if page.next_page_token:
            page.next_page_token = f"{index}/{page.next_page_token}"
        elif index + 1 < len(names):
            page.next_page_token = f"{index + 1}/"
        return page, count

    def split(self, symbols: Sequence[str]) -> dict[str, list[str]]:
        """Group symbols by owning shard."""
        found: dict[str, list[str]] = {}
        for symbol in symbols:
            found.setdefault(self.shard_directory.owner(symbol), []).append(symbol)
        return found

    async def _risk_settings(self, call: UnroutedCall) -> Sent:
        """Home's settings, then what the other shards have for their own symbols."""
        page, count = await self._page(call)
        if not (call.request.page_token or "0/").startswith("0/"):
            del page.account_limits[:], page.member_limits[:]
            for rows in (page.fee_schedules, page.restrictions):
                for row in [row for row in rows if not row.symbol]:
                    rows.remove(row)
        return page, count

    async def _everywhere(self, call: UnroutedCall) -> Sent:
        if getattr(getattr(call.request, "target", None), "scope", 0) == KillScope.SESSION:
            return await self.on(
                self.shard_directory.of_session(call.request.target.session_id), call
            )
        done, errors = await self._fan_out(call)
        missing = {name: one for name, one in errors.items() if one.reason not in ALREADY_SO}
        if not done and (not missing or len(missing) == len(errors)):
            is_refused = all(isinstance(one, RefusedError) for one in errors.values())
            if is_refused or len({one.reason for one in errors.values()}) == 1:
                raise next(iter(errors.values()))
        answer = _merged([sent[0] for sent in done.values()])
        if getattr(call.request, "validate_only", False):  # a preview of those that answered
            return answer or call.rpc.response_class(), 1
        self._fail_for({name: one.message for name, one in missing.items()}, answer)
        return answer, max(count for _, count in done.values())

    async def _fan_out(self, call: UnroutedCall) -> tuple[dict[str, Sent], dict[str, ClientError]]:
        """The answers and errors of all shards, home first."""
        directory = self.shard_directory
        results: dict[str, Sent | ClientError] = {}

        async def send(name: str) -> None:
            try:
                results[name] = await self.on(name, call)
            except ClientError as error:
                results[name] = error

        while names := [name for name in directory.shards if name not in results]:
            count = len(directory.shards)
            async with TaskGroup() as group:
                tasks = [group.create_task(send(name)) for name in names]
                if getattr(call.request, "validate_only", False):  # a halt must not wait for this
                    await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
                    for late in (await asyncio.wait(tasks, timeout=PREVIEW_S))[1]:
                        late.cancel()
            for name in names:
                results.setdefault(name, UnavailableError(NO_PREVIEW))
            stale = [n for n in names if getattr(results[n], "reason", "") == STALE_DIRECTORY]
            if stale:
                await self.refresh_shards()
                for name in stale if len(directory.shards) > count else ():
                    del results[name]
        rows = [(name, results[name]) for name in directory.shards]
        return (
            {name: one for name, one in rows if not isinstance(one, ClientError)},
            {name: one for name, one in rows if isinstance(one, ClientError)},
        )

    async def _quote(self, call: UnroutedCall) -> Sent:
        """Send a mass quote. Quotes for moved symbols are not retried, but update the directory."""
        sent = await self._quote_parts(call)
        moved = {one.reports[0].symbol for one in sent[0].results if has_moved(one)}
        await asyncio.gather(*map(self.locate, moved))
        return sent

    async def _quote_parts(self, call: UnroutedCall) -> Sent:
        request, directory = call.request, self.shard_directory
        owners = [directory.owner(entry.symbol) for entry in request.entries]
        if len(set(owners)) <= 1:
            return await self.on(owners[0] if owners else directory.home, call)

        def part(name: str) -> Awaitable[Sent]:
            entries = [row for row, own in zip(request.entries, owners, strict=True) if own == name]
            key = f"{request.quote_id}-{directory.shards[name].number}"
            return self.on(name, replace(call.changed(quote_id=key, entries=entries), key=key))

        names = list(dict.fromkeys(owners))
        sent = dict(zip(names, await all_of(map(part, names)), strict=True))
        results = {name: iter(answer.results) for name, (answer, _) in sent.items()}
        merged = [next(results[name]) for name in owners for _ in ("bid", "offer")]
        first, count = sent[names[0]]
        return orders.MassQuoteResponse(header=first.header, results=merged), count

    async def _rows(self, call: UnroutedCall) -> Sent:
        """A table, split by symbol. Every shard checks its part before any of them applies it."""
        table, parts = call.rpc.rules.symbol.partition(".")[0], dict[str, list[Any]]()
        for row in getattr(call.request, table):
            parts.setdefault(self.shard_directory.owner(row.symbol), []).append(row)
        if len(parts) <= 1:
            return await self._by_symbol(call.rpc.symbol(call.request), call)
        calls = {name: call.changed(**{table: rows}) for name, rows in parts.items()}

        results = await self._send_parts(calls, validate_only=True)
        for error in _failures(results).values():
            raise error
        if not call.request.validate_only:
            results = await self._send_parts(calls, validate_only=False)
        answer = _merged([one[0] for one in results.values() if isinstance(one, tuple)])
        self._fail_for({name: one.message for name, one in _failures(results).items()}, answer)
        if answer is None:  # no shard had anything to change
            raise next(iter(results.values()))
        return answer, 1

    async def _send_parts(
        self, calls: dict[str, UnroutedCall], *, validate_only: bool
    ) -> dict[str, Any]:
        """Each shard's answer, or its exception."""
        sent = (
            self.on(name, one.changed(validate_only=validate_only)) for name, one in calls.items()
        )
        return dict(zip(calls, await asyncio.gather(*sent, return_exceptions=True), strict=True))

    async def place(self, instruments: Sequence[Any], shard: str = "") -> list[str]:
        """Assign shards to instruments that are about to be listed; `shard` "" = automatically."""
        rows = [
            SymbolPlacement(symbol=one.symbol or "?", shard=shard, near=one.option.underlying)
            for one in instruments
        ]
        names = await self.place_symbols(rows)
        for index, (row, name) in enumerate(zip(rows, names, strict=True)):
            if shard and name != shard:
                ask = UnroutedCall(GetInstrumentRequest(symbol=row.symbol))
                try:
                    await self.on(name, ask)
                except NotFoundError:  # left by a listing that failed, or by a rename
                    row.unused_on = name
                    names[index] = (await self.place_symbols([row]))[0]
        return names

    async def _create(self, call: UnroutedCall) -> Sent:
        (name,) = await self.place([call.request.instrument])
        return await self.on(name, call)

    async def _create_batch(self, call: UnroutedCall) -> Sent:
        requests = call.request.requests
        names = await self.place([one.instrument for one in requests])
        parts = {name: list[Any]() for name in names or [self.shard_directory.home]}
        for name, one in zip(names, requests, strict=True):
            parts[name].append(one)
        sent = await all_of(
            self.on(name, call.changed(requests=part)) for name, part in parts.items()
        )
        return _merged([answer for answer, _ in sent]), sent[0][1]

    async def _update(self, call: UnroutedCall) -> Sent:
        request = call.request
        if request.new_symbol:
            renamed = type(request.instrument)(symbol=request.new_symbol)
            name = await self.shard_of(request.instrument.symbol)
            if await self.place([renamed], name) != [name]:
                message = f"{request.new_symbol} is listed on another shard"
                raise RefusedError(Fault("ALREADY_EXISTS", "SYMBOL_EXISTS", message))
        return await self._by_symbol(request.instrument.symbol, call)


def _failures(results: dict[str, Any]) -> dict[str, ClientError]:
    """Return the errors by shard, ignoring NO_CHANGE."""
    for one in results.values():
        if not isinstance(one, tuple | ClientError):
            raise one
    errors = {name: one for name, one in results.items() if isinstance(one, ClientError)}
    return {name: one for name, one in errors.items() if one.reason != RejectReason.NO_CHANGE.name}


def _merged(answers: list[Any]) -> Any:
    """Merge responses into the first, joining lists and summing counts; None if there are none."""
    if not answers:
        return None
    first, *others = answers
    for other in others:
        for field, value in other.ListFields():
            if field.is_repeated:
                getattr(first, field.name).extend(value)
            elif field.name.endswith("_count"):
                setattr(first, field.name, getattr(first, field.name) + value)
        if hasattr(first, "report"):
            first.report.canceled_count += other.report.canceled_count
            if other.report.reject_reason:
                first.report.reject_reason = other.report.reject_reason
                first.report.text = other.report.text
        elif hasattr(first, "poss_dup"):
            first.poss_dup &= other.poss_dup
    return first
