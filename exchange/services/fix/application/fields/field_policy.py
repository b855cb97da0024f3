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
from exchange.services.fix.application.fields.values import RefusalError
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
    """Decides which fields of one FIX session's order requests are ignored, and which reject them.

    Attributes:
        ignored: the tags that the operator has declared harmless.
    """

    def __init__(self, ignored: Iterable[int], *, is_strict: bool) -> None:
        self.ignored = frozenset(ignored)
        self._is_strict = is_strict

    def trading_sessions(self, message: FixMessage, rules_version: int) -> list[str]:
        """The TradingSessionIDs that count. A lax session ignores what the market cannot apply."""
        is_applied = self._is_strict or rules_version >= RULES_12
        if not is_applied or SESSION_TAG in self.ignored:
            return []
        return message.every(SESSION_TAG)

    def check(self, message: FixMessage, *, is_parent: bool = False) -> None:
        """Raise RefusalError for the first field that can be neither applied nor ignored."""
        tags = message.tags
        kind = PARENT if is_parent else message[35]
        find_suspects = _cached_suspects if len(tags) <= CACHED_FIELDS_MAX else _suspect_positions
        allowed_values = ONLY_IN_ORDERS if kind in {"D", "G"} else ONLY
        for position in find_suspects(kind, tags, self.ignored, is_strict=self._is_strict):
            tag = tags[position]
            value = message.texts[position]
            if tag in allowed_values:
                allowed = allowed_values[tag]
                normalized = value.rstrip("0").rstrip(".") if "." in value else value
                if normalized in allowed:
                    continue
                text = f"{named(tag)} {value[:20]!r} is not supported; use {allowed[0]}"
                if allowed != ONLY[tag]:  # Orders allow one more value, which comes last.
                    text += f" or {allowed[-1]}"
            else:
                where = " in a parent order" if is_parent else ""
                text = f"{named(tag)} is not supported{where}; leave it out"
            raise RefusalError(text, RejectReason.INSTRUCTION_NOT_SUPPORTED)


def _suspect_positions(
    kind: str, tags: tuple[int, ...], ignored: frozenset[int], *, is_strict: bool
) -> list[int]:
    """The positions of the fields that reject a request, outright or for some of their values."""
    accepted = ENVELOPE | APPLIED[kind] | HARMLESS | ignored
    checked = ALWAYS_CHECKED | ORDER if kind == PARENT else ALWAYS_CHECKED
    return [
        position
        for position, tag in enumerate(tags)
        if tag not in accepted and (tag in checked or (is_strict and not is_private(tag)))
    ]


_cached_suspects = lru_cache(maxsize=1024)(_suspect_positions)
