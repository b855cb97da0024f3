"""Check that the home shard of a venue with sub-accounts is upgraded last."""

from __future__ import annotations

import asyncio

from exchange.client import AsyncClient, ClientError
from exchange.model.store.namespaces import SUB_ACCOUNTS
from exchange.model.versions.rules_version import RULES_11

ASK_S = 5.0


async def shards_to_upgrade_first(client: AsyncClient) -> list[str]:
    """What stands in the way of upgrading the client's cluster, each with its remedy.

    From rules version 11 the home shard no longer copies a main account's controls to its
    sub-accounts, and an older shard does not apply them by itself.
    """
    own = client.with_routing(routed=False)
    status = await own.shard_status()
    others = [row.name for row in status.shards if row.number]
    if not others or status.own in others or await own.rules_version() >= RULES_11:
        return []
    client.shard_directory.load(status.shards)

    async def ask(name: str) -> str:
        shard = client.pinned(name)
        shard.timeout_s = min(shard.timeout_s, ASK_S)
        fix = f"run `exctl cluster upgrade --shard {name}` first"
        try:
            version = await shard.rules_version()
        except ClientError as error:
            return f"shard {name} cannot be asked ({error.message}); when it answers, {fix}"
        return f"shard {name} runs rules version {version}; {fix}" if version < RULES_11 else ""

    problems = list(filter(None, await asyncio.gather(*map(ask, others))))
    return problems if problems and await own.list_records(SUB_ACCOUNTS) else []
