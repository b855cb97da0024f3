"""The idempotency keys of the dialect's calls that move money."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from hashlib import sha256

from exchange.client import OutcomeUnknownError, UnavailableError, new_id
from exchange.model.venue.editions import default_of
from exchange.services.web.binance.endpoints import BinanceCall
from exchange.services.web.problems import Problem


@contextmanager
def keyed(call: BinanceCall, field: str, given: str) -> Iterator[str]:
    """The caller's key, or one made for this request. An unknown outcome names it."""
    key = given or new_id()
    if not given and call.signed and default_of(call.ctx.home.directory.edition, "binance_resends"):
        key = sha256(call.signed).hexdigest()[:32]
    try:
        yield key
    except (OutcomeUnknownError, UnavailableError) as error:
        detail = f"{error.message}; repeat it with {field}={key}"
        raise Problem(503, "OUTCOME_UNKNOWN", detail) from error
