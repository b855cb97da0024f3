"""Read party data from the identity service, for documents and reports."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Any

from exchange.api.v1.party_service_pb2 import ListPartiesRequest, Party
from exchange.client import ClientError
from exchange.client.calls.generic import GenericCalls
from exchange.errors import ClientFault
from exchange.model.store.namespaces import PARTIES
from exchange.services.runtime import Context

VENUE, CCP, DEPOSITORY = HOUSE = ("house:venue", "house:ccp", "house:depository")
IN_USE = "in_use"
"""The record that says that party data exists. Until then no reader needs the identity service."""

PARTIES_MAX = 1000
CONCAT = re.compile(r"[A-Z]{2}([0-9]{8})[A-Z][A-Z#]{4}[A-Z][A-Z#]{4}")
"""Country, date of birth, and five letters each of first name and surname (RTS 22, article 6)."""


class Parties(dict[str, Party]):
    """The names and addresses of members and clients, by name. One without data is empty."""

    def __missing__(self, name: str) -> Party:
        return Party(party=name)


async def home_client(ctx: Context[Any]) -> GenericCalls:
    """A client that reaches the services that cover all shards."""
    shards = ctx.home.directory.shards
    if shards.own in {"", shards.home}:
        return ctx.client
    routed = ctx.client.with_routing(routed=True)
    await routed.refresh_shards()
    return routed.pinned(routed.shard_directory.home)


async def load_parties(ctx: Context[Any], names: Iterable[str] | None = None) -> Parties:
    """Some parties, or all. Raises ClientFault rather than let a document go out without them."""
    await ctx.sync()
    found = Parties()
    if ctx.records.get(PARTIES, IN_USE) is None:
        return found
    wanted = sorted(set(names or ()))
    parts = [wanted[at : at + PARTIES_MAX] for at in range(0, len(wanted), PARTIES_MAX)]
    try:
        client = await home_client(ctx)
        for part in [[]] if names is None else parts:
            rows = await client.rows(ListPartiesRequest(parties=part, page_size=PARTIES_MAX))
            found.update((one.party, one) for one in rows)
    except ClientError as error:
        message = f"cannot read the party data: {error.message}"
        raise ClientFault("FAILED_PRECONDITION", message) from error
    return found
