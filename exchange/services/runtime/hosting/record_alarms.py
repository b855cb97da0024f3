"""Which service of a process reports an unreadable record, and under which alarm name."""

from __future__ import annotations

from collections.abc import Collection
from typing import Any

from exchange.feeds.refdata.records import alarm_text
from exchange.model.store import namespaces as ns
from exchange.rpc.access.accounts.kyc_status import POLICY_KEY
from exchange.services.runtime.context import Context

_IDENTITY = ns.USERS, ns.KEYS, ns.SESSIONS, ns.INVITATIONS, ns.APPROVALS, ns.GATES


def record_alarms(ctx: Context[Any], services: Collection[str]) -> dict[str, str]:
    """A service's alarm texts by name. The first service stands in for those in other processes."""
    alarms: dict[str, dict[tuple[str, str], str]] = {}
    for shard in ctx.shards:
        for (namespace, key), why in shard.directory.records.unreadable.items():
            names = _released_names(namespace, key)
            candidates = *names, ns.declared(namespace).owner, *services
            if ctx.name == next(one for one in candidates if one in services):
                text = f"shard {shard.name}: {why}" if ctx.is_sharded else why
                found = alarms.setdefault(names.get(ctx.name, "unreadable"), {})
                found.setdefault((namespace, key), text)  # a mirrored one is repaired at home
    return {name: alarm_text(found) for name, found in alarms.items()}


def _released_names(namespace: str, key: str) -> dict[str, str]:
    """By service. They are metric labels, which operators' alert rules use."""
    if namespace in _IDENTITY or (namespace, key) == (ns.POLICIES, POLICY_KEY):
        return {"identity": "records"}
    if namespace in {ns.OWNERS, ns.INSIDERS, ns.ISSUER_NEWS, ns.SUB_ACCOUNTS}:
        return {"surveillance": "lists"}
    if namespace == ns.ANNOUNCEMENTS:
        return {"web": "announcement", "fix": "announcement"}
    return {"marketdata": f"record {key}"} if namespace == ns.INDICES else {}
