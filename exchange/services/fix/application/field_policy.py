"""Reject an order request for a field that is neither applied nor harmless.

A cancel is not screened: its ids name the order, and refusing it would leave that in the market.
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import lru_cache

from exchange.model.reject import RejectReason
from exchange.model.versions.rules_version import RULES_12
from exchange.protocols.fix.codec import CACHED_FIELDS_MAX, FixMessage
from exchange.protocols.fix.tags import named
from exchange.services.fix.application.values import RefusalError
from exchange.services.fix.field_tables import (
    ALWAYS_CHECKED,
    APPLIED,
    ENVELOPE,
    HARMLESS,
    ONLY,
    ONLY_IN_ORDERS,
    ORDER,
    PARENT,
    SESSION_TAG,
    is_private,
)


class FieldPolicy:
    """That of one session.

    Attributes:
        ignored: the tags that the operator has declared harmless.
    """

    def __init__(self, ignored: Iterable[int], *, is_strict: bool) -> None:
        self.ignored, self._is_strict = frozenset(ignored), is_strict

    def trading_sessions(self, message: FixMessage, rules_version: int) -> list[str]:
        """The TradingSessionIDs that count. A lax session ignores what the market cannot apply."""
        is_applied = self._is_strict or rules_version >= RULES_12
        if not is_applied or SESSION_TAG in self.ignored:
            return []
        return message.every(SESSION_TAG)

    def check(self, message: FixMessage, *, is_parent: bool = False) -> None:
        """Raise RefusalError for the first field that can be neither applied nor ignored."""
        tags, kind = message.tags, PARENT if is_parent else message[35]
        find = _cached_doubts if len(tags) <= CACHED_FIELDS_MAX else _doubts
        only = ONLY_IN_ORDERS if kind in {"D", "G"} else ONLY
        for at in find(kind, tags, self.ignored, is_strict=self._is_strict):
            tag, value = tags[at], message.texts[at]
            if tag not in only:
                where = " in a parent order" if is_parent else ""
                text = f"{named(tag)} is not supported{where}; leave it out"
            elif (value.rstrip("0").rstrip(".") if "." in value else value) not in only[tag]:
                text = f"{named(tag)} {value[:20]!r} is not supported; use {only[tag][0]}"
                if only[tag] != ONLY[tag]:
                    text += f" or {only[tag][-1]}"
            else:
                continue
            raise RefusalError(text, RejectReason.INSTRUCTION_NOT_SUPPORTED)


def _doubts(
    kind: str, tags: tuple[int, ...], ignored: frozenset[int], *, is_strict: bool
) -> list[int]:
    """The positions of the fields that reject a request, or may for their value."""
    accepted = ENVELOPE | APPLIED[kind] | HARMLESS | ignored
    checked = ALWAYS_CHECKED | ORDER if kind == PARENT else ALWAYS_CHECKED
    return [
        at
        for at, tag in enumerate(tags)
        if tag not in accepted and (tag in checked or (is_strict and not is_private(tag)))
    ]


_cached_doubts = lru_cache(maxsize=1024)(_doubts)
