"""Routing of the perpetual calls that involve more than the symbol's shard."""

from __future__ import annotations

import asyncio
import re
from dataclasses import replace
from decimal import Context, Decimal
from hashlib import sha256
from heapq import merge
from itertools import islice
from typing import Any

from exchange.client.errors import Fault, InvalidRequestError, RefusedError, UnavailableError

PAGE_SIZE_DEFAULT = 100
_EXACT = Context(prec=100)
_TOKEN = re.compile(r"([0-9]{1,19}\.)*")


async def move_margin(client: Any, call: Any) -> Any:
    """Move margin, first covering any shortfall from the other shards, home shard first."""
    request = call.request
    shard = client.shard_directory.owner(request.symbol)
    if not (request.isolated or request.validate_only or request.amount.startswith("-")):
        try:
            await client._by_symbol(request.symbol, call.changed(validate_only=True))
        except RefusedError as refusal:
            if "missing" not in refusal.fault.metadata:
                raise
            await _fetch(client, request, shard, refusal.fault)
    return await client._by_symbol(request.symbol, call)


async def _fetch(client: Any, request: Any, shard: str, shortfall: Fault) -> None:
    told = shortfall.metadata
    key = f"margin {request.member}/{request.account} {request.request_id}"
    key = sha256(key.encode()).hexdigest()[:32]
    for source, amount in (await _sources(client, shard, shortfall, key)).items():
        has_arrived = await client.transfer_to_shard(
            told["asset"],
            amount,
            from_shard=source,
            to_shard=shard,
            member=told.get("member", ""),
            account=request.account,
            reason=f"margin for {request.symbol}",
            request_id=key,
        )
        if not has_arrived:
            text = f"{amount} {told['asset']} are on their way to shard {shard}"
            text += "; repeat with the same request id"
            raise UnavailableError(Fault("UNAVAILABLE", "NOT_REACHED", text))


async def _sources(client: Any, shard: str, shortfall: Fault, key: str) -> dict[str, str]:
    """Return the amount to draw from each other shard, reusing in-flight transfers of `key`."""
    told, directory, parts = shortfall.metadata, client.shard_directory, {}
    whose, asset = (told.get("member", ""), told["account"]), told["asset"]
    lacking = missing = Decimal(told["missing"])
    others = [name for name in directory.shards if name != shard]
    for name in sorted(others, key=lambda name: name != directory.home):
        source = await client.shard(name)
        sent = [row.amount for row in await source.outbox(*whose) if row.request_id == key]
        (held,) = await source.portfolios(*whose)
        free = next((row.withdrawable for row in held.balances if row.currency == asset), "")
        if (part := Decimal(sent[0]) if sent else min(lacking, Decimal(free or 0))) > 0:
            parts[name] = f"{part:f}"
            if (lacking := _EXACT.subtract(lacking, part)) <= 0:
                return parts
    text = f"{shortfall.message} on shard {shard}, and {missing - lacking:f} on the others"
    raise RefusedError(replace(shortfall, message=text))


async def set_position_mode(client: Any, call: Any) -> Any:
    """Ask every shard first, so that one with a position does not leave the others switched."""
    for name in list(client.shard_directory.shards):
        try:
            await client.on(name, call.changed(validate_only=True))
        except RefusedError as refusal:
            if refusal.reason != "NO_CHANGE":
                raise
    return await client._everywhere(call)


async def listed(client: Any, call: Any) -> Any:
    """Fill a page from as many shards as it takes, since most of them may have no perpetual."""
    page, count = await client._page(call)
    size = call.request.page_size or PAGE_SIZE_DEFAULT
    while page.next_page_token and (room := size - len(page.perpetuals)):
        more, _ = await client._page(call.changed(page_token=page.next_page_token, page_size=room))
        page.perpetuals.extend(more.perpetuals)
        page.next_page_token = more.next_page_token
    return page, count


async def income(client: Any, call: Any) -> Any:
    """Merge all shards' income by time. The page token holds each shard's last seq."""
    request, names = call.request, list(client.shard_directory.shards)
    if request.symbol:
        return await client._by_symbol(request.symbol, call)
    if request.after_seq:
        text = "after_seq: needs a symbol on a venue with shards"
        raise InvalidRequestError(Fault("INVALID_ARGUMENT", "INVALID_FIELD", text))
    if not _TOKEN.fullmatch(request.page_token):
        text = "not a token of this list"
        raise InvalidRequestError(Fault("INVALID_ARGUMENT", "INVALID_PAGE_TOKEN", text))
    last = dict(zip(names, map(int, request.page_token.split(".")[:-1]), strict=False))
    size, answer = request.page_size or PAGE_SIZE_DEFAULT, call.rpc.response_class()

    async def read(name: str) -> list[tuple[int, str, Any]]:
        rows, token = list[Any](), ""
        while True:
            page, _ = await client.on(
                name, call.changed(after_seq=last.get(name), page_token=token)
            )
            rows += page.income
            if name == names[0]:
                answer.header.CopyFrom(page.header)
            if len(rows) >= size or not (token := page.next_page_token):
                return [(row.time.ToNanoseconds(), name, row) for row in rows]

    lists = await asyncio.gather(*map(read, names))
    ordered = merge(*lists, key=lambda one: one[:2], reverse=request.newest_first)
    for _, name, row in islice(ordered, size):
        answer.income.append(row)
        last[name] = row.seq
    if len(answer.income) == size:
        answer.next_page_token = "".join(f"{last.get(name, 0)}." for name in names)
    return answer, 1
