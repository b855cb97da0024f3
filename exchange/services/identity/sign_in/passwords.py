"""What can be a new password."""

from __future__ import annotations

import asyncio
import threading

from exchange.errors import invalid
from exchange.rpc.access.credential_rule import is_in_force
from exchange.services.identity.config import Config
from exchange.services.identity.venue import venue_name
from exchange.services.runtime import Context

PASSWORD_CHARS = range(12, 201)
SCORE_MIN = 3
"""On zxcvbn's scale: more than 10^8 guesses."""

SCORED_CHARS = 40
"""The time to score grows steeply with the length."""

_SCORING = threading.Lock()  # zxcvbn keeps the caller's words in a global table


def check_password(password: str, field: str) -> None:
    """Raise ClientFault unless it has an allowed length."""
    if len(password) not in PASSWORD_CHARS:
        raise invalid(field, f"needs {PASSWORD_CHARS[0]} to {PASSWORD_CHARS[-1]} characters")


async def refuse_common(ctx: Context[Config], password: str, field: str, *names: str) -> None:
    """Raise ClientFault if it is easy to guess, also from the user's or the venue's name."""
    words = [*names, *(name.partition("@")[0] for name in names), *venue_name(ctx).split()]
    if is_in_force(ctx.directory) and await asyncio.to_thread(_score, password, words) < SCORE_MIN:
        raise invalid(field, "is too common or too easy to guess; use several unrelated words")


def _score(password: str, words: list[str]) -> int:
    from zxcvbn import zxcvbn

    with _SCORING:
        return int(zxcvbn(password[:SCORED_CHARS], words)["score"])
