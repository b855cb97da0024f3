"""A service's part of the rule in `exchange/rpc/access/credential_rule.py`."""

from __future__ import annotations

import time
from typing import Any

import msgspec

from exchange.model.store.namespaces import CREDENTIAL_CHANGES
from exchange.rpc.access.credential_rule import CredentialChange, change_key, is_in_force
from exchange.rpc.access.principal import Principal
from exchange.services.runtime.context import Context


async def hold_withdrawals(
    ctx: Context[Any], who: Principal, owner: str, what: str, news: str = ""
) -> None:
    """Log a change for MEMBER/ACCOUNT. With `news`, the identity service mails it."""
    if is_in_force(ctx.directory):
        member, _, account = owner.partition("/")
        value = msgspec.json.encode(CredentialChange(time.time(), what, news, who.name))
        await ctx.put_record(CREDENTIAL_CHANGES, change_key(ctx.records, member, account), value)
