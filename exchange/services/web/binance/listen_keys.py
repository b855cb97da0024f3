"""Listen keys: short-lived secrets that name a user data stream."""

from __future__ import annotations

import asyncio
import secrets

from exchange.services.runtime import Principal
from exchange.services.web.problems import Problem
from exchange.services.web.streaming.hub import Hub

LIFETIME_S = 3600


class ListenKeys:
    """At most one for each API key, in this process's memory."""

    def __init__(self, hub: Hub) -> None:
        self._hub = hub
        self._keys: dict[str, str] = {}
        self._owners: dict[str, Principal] = {}
        self._expiries: dict[str, asyncio.TimerHandle] = {}

    def issue(self, owner: Principal) -> str:
        """The owner's key, valid for LIFETIME_S from now."""
        key = self._keys.setdefault(owner.credential, secrets.token_hex(30))
        if self._owners.setdefault(key, owner).rights != owner.rights:
            self.end(key)
            return self.issue(owner)
        if key in self._expiries:
            self._expiries[key].cancel()
        self._expiries[key] = asyncio.get_running_loop().call_later(LIFETIME_S, self.end, key)
        return key

    def find(self, key: str, caller: Principal | None = None) -> Principal:
        """The owner of a key, who must be `caller` if one is given."""
        owner = self._owners.get(key)
        if owner is None or (caller and caller.credential != owner.credential):
            raise _unknown()
        return owner

    def end(self, key: str) -> None:
        """Forget a key and close its connections."""
        owner = self._owners.pop(key)
        del self._keys[owner.credential]
        self._expiries.pop(key).cancel()
        if topic := self._hub.find(key, owner):
            for peer in topic.peers():
                self._hub.disconnect(peer, _unknown())


def _unknown() -> Problem:
    return Problem(
        400, "UNKNOWN_LISTEN_KEY", "no such listenKey; POST /api/v3/userDataStream for a new one"
    )
