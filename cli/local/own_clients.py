"""The API clients for what `exchange up` runs itself: the demo, a paper venue and the mirror."""

from __future__ import annotations

from collections.abc import Sequence
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any

from cli.local.local_auth import LOCAL

if TYPE_CHECKING:
    from exchange.client import AsyncClient

TOKEN: ContextVar[str | None] = ContextVar("token", default=None)
"""That of the operator `local`, if the venue of this process has authentication."""


def own_client(endpoints: str | Sequence[str], member: str = "", **options: Any) -> AsyncClient:
    """A client of a member, or else of the operator.

    With authentication it calls as a service, so it needs no keys and waits for no approver.
    """
    from exchange.client import AsyncClient
    from exchange.rpc.access.key_auth import Delegation
    from exchange.rpc.access.principal import Principal

    names: dict[str, Any] = {"member": member} if member else {"operator": LOCAL}
    client = AsyncClient(endpoints, token=TOKEN.get(), **options | names)
    if TOKEN.get():
        acting = Delegation("up", principal=Principal(member) if member else None)
        client.metadata = (*client.metadata, acting.metadata())
    return client
