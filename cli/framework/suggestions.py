"""Suggest the member, account or symbol that a mistyped name was meant to be."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from cli.framework.connection import ConnectionSettings
from exchange.model.notation.spelling import suggestion

KINDS = {
    "UNKNOWN_SYMBOL": ("instrument",),
    "UNKNOWN_MEMBER": ("member",),
    "UNKNOWN_PRINCIPAL": ("member",),
    "UNKNOWN_ACCOUNT": ("member", "account"),
    "UNKNOWN_TARGET": ("instrument", "member", "account"),
}


async def name_hint(
    connection: ConnectionSettings, reason: str, typed: Mapping[str, object]
) -> str:
    """An error text with the closest name, or "". Only names the caller may list are offered."""
    from exchange.client import ClientError

    if reason not in KINDS:
        return ""
    owner, _, account = str(typed.get("account") or "").rpartition("/")
    member = str(owner or typed.get("member") or typed.get("name") or typed.get("caller") or "")
    symbols = typed.get("symbols")
    words = {
        "instrument": symbols if isinstance(symbols, tuple) else [typed.get("symbol")],
        "member": [member],
        "account": [account or typed.get("name")],
    }
    async with replace(connection, member=None).client() as client:
        for kind in KINDS[reason]:
            try:
                if kind == "instrument":
                    known = [row.symbol for row in await client.list_instruments()]
                elif kind == "member":
                    known = [row.name for row in await client.list_members()]
                else:
                    known = [row.name for row in await client.list_accounts(member)]
            except ClientError:
                return ""  # the original error is reported without a hint
            for word in words[kind]:
                if word and word not in known and (hint := suggestion(str(word), known)):
                    return f"there is no {kind} {word!r}{hint}"
    return ""
