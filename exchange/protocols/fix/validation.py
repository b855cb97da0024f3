"""Session-level validation: required tags, order, repetition, groups, formats and values.

Session messages are checked in full. In application messages, standard tags that the gateway does
not read are tolerated here; the application decides whether it may ignore them.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from enum import IntEnum
from functools import lru_cache
from typing import NamedTuple

from exchange.native.topics import FIX as NATIVE
from exchange.protocols.fix.codec import (
    CACHED_FIELDS_MAX,
    FIX42,
    FIXT11,
    FixMessage,
    timestamp_ns,
    whole_number,
)
from exchange.protocols.fix.tags import NAMES, Tag, named

GROUP_ENTRIES_MAX = 1000


class SessionRejectReason(IntEnum):
    """The values of FIX's SessionRejectReason (373)."""

    INVALID_TAG = 0
    REQUIRED_TAG_MISSING = 1
    TAG_NOT_DEFINED = 2
    NO_VALUE = 4
    WRONG_VALUE = 5
    WRONG_FORMAT = 6
    COMP_ID = 9
    SENDING_TIME = 10
    INVALID_MSG_TYPE = 11
    REPEATED_TAG = 13
    OUT_OF_ORDER = 14
    GROUP_ORDER = 15
    GROUP_COUNT = 16


class SessionRejectError(Exception):
    """A FIX message must be answered with a session-level Reject (3)."""

    def __init__(self, reason: SessionRejectReason, tag: int | None, text: str) -> None:
        super().__init__(text if tag is None else f"{named(tag)} {text}")
        self.reason = reason
        self.tag = tag


class TagTolerance(NamedTuple):
    """The unknown tags that a FIX session ignores instead of rejecting the message."""

    any_tag: bool = False
    tags: frozenset[int] = frozenset()


STRICT = TagTolerance()


def _tags(text: str) -> tuple[int, ...]:
    return tuple(map(int, text.split()))


HEADER = frozenset(
    _tags("8 9 34 35 43 49 50 52 56 57 90 91 97 115 116 122 128 129 142 143 144 145 212 213")
    + _tags("347 369 370 627 628 629 630 1128 1129 1156")
)
TRAILER = frozenset({93, 89, 10})
SESSION_BODIES = {
    "0": (112,),
    "1": (112,),
    "2": (7, 16),
    "3": _tags("45 58 354 355 371 372 373 1130 1131 1406"),
    "4": (36, 123),
    "5": (58, 354, 355, 789, 1409),
    "A": _tags("58 95 96 98 108 141 354 355 372 383 384 385 464 553 554 789 925 1130 1131 1137")
    + _tags("1400 1401 1402 1403 1404 1406 1407 1408 1409 1410 1600 1601 1602 1603 1604 1605")
    + (8013, 9406),
}
_SESSION_TAGS = frozenset(tag for body in SESSION_BODIES.values() for tag in body)
_REQUIRED = {
    "1": (112,),
    "2": (7, 16),
    "3": (45,),
    "4": (36,),
    "A": (98, 108),
    "D": (11, 54, 40),
    "F": (11,),
    "G": (11,),
    "V": (262, 263),
    "Z": (298,),
    "c": (320, 321),
    "e": (324, 55, 263),
    "g": (335, 263),
    "i": (117, 296),
    "q": (11, 530),
    "x": (320, 559),
    "AD": (568, 569),
    "AF": (584, 585),
    "AL": (710, 709, 712),
    "AN": (710,),
    "AY": (902, 903, 53),
}
_REQUIRED_IN = {(FIXT11, "A"): (Tag.DefaultApplVerID.value,), (FIX42, "D"): (Tag.Symbol.value,)}
# The NumInGroup tag, and the tag that starts each entry.
_GROUPS = {78: 79, 384: 372, 386: 336, 453: 448, 454: 455, 627: 628, 802: 523, 957: 958}
_OWN_GROUPS = {"V": {146: 55, 267: 269}, "Z": {295: 55}, "i": {296: 302, 295: 299}}
_SINGLE = (frozenset(NAMES) | HEADER | TRAILER | {53, 123, 141, 553, 554, 902, 903}) - {
    628,
    629,
    630,
}
_REPEATABLE = {
    "V": (15, 55, 167),
    "Z": (55, 167),
    "i": (15, 40, 55, 60, 132, 133, 134, 135, 167, 299, 302, 528),
    "AD": (60,),
}
_FIX44_TAG_MAX = 956
USER_DEFINED = range(5000, 40_000)
_TAG_MAX = 50_002
_MSG_TYPE = re.compile(r"[0-9A-Za-z]|[A-E][A-Z]|U\w{1,8}")


class FieldFormat(IntEnum):
    """The formats of FIX field values that the native codec can validate."""

    WHOLE_NUMBER = 0
    DATE = 1
    DECIMAL = 2
    TIMESTAMP = 3


Rule = FieldFormat | frozenset[str]


class FieldCheck(NamedTuple):
    """The validation of one FIX field's value, with the reject reason if it fails.

    Whatever follows the native codec's `rule` must pass `accepts`.
    """

    accepts: Callable[[str], object]
    reason: SessionRejectReason
    expected: str
    rule: Rule


def _format(tags: str, pattern: str, expected: str, rule: Rule) -> dict[int, FieldCheck]:
    check = FieldCheck(
        re.compile(pattern).fullmatch, SessionRejectReason.WRONG_FORMAT, expected, rule
    )
    return dict.fromkeys(_tags(tags), check)


def _one_of(values: str) -> FieldCheck:
    listed = frozenset(values.split())
    return FieldCheck(
        listed.__contains__, SessionRejectReason.WRONG_VALUE, f"one of {values}", listed
    )


_CHECKS: dict[int, FieldCheck] = {
    **_format(
        "7 16 36 45 108 264 265 298 321 369 383 559 569 585 789 20005",
        r"\d{1,18}",
        "a whole number",
        FieldFormat.WHOLE_NUMBER,
    ),
    **_format("43 97 123 141 266 464 8013 9406 20001", "[YN]", "Y or N", frozenset("YN")),
    **_format("75 432", r"\d{8}", "YYYYMMDD", FieldFormat.DATE),
    **_format(
        "38 44 53 99 110 111 132 133 134 135 152 210 211 293 294 1138",
        r"-?(?:\d{1,40}(?:\.\d{0,40})?|\.\d{1,40})",
        "a decimal number without exponent or plus sign",
        FieldFormat.DECIMAL,
    ),
    **dict.fromkeys(
        (52, 60, 62, 122, 126, 367),
        FieldCheck(
            timestamp_ns,
            SessionRejectReason.WRONG_FORMAT,
            "YYYYMMDD-HH:MM:SS[.sss] in UTC",
            FieldFormat.TIMESTAMP,
        ),
    ),
    21: _one_of("1 2 3"),
    40: _one_of("1 2 3 4 5 6 7 8 9 A B C D E F G H I J K L M P Q R S"),
    54: _one_of("1 2 3 4 5 6 7 8 9 A B C D E F G"),
    59: _one_of("0 1 2 3 4 5 6 7 8 9 A B C"),
    98: _one_of("0"),
    167: _one_of(
        "CS PS DR ETF MF WAR CORP CB EUCORP EUSOV TBOND TNOTE TBILL GO FUT OPT OOF FOR FXSPOT "
        "CASH DIGITAL NONE ?"
    ),
    263: _one_of("0 1 2"),
    530: _one_of("1 2 3 4 5 6 7 8 9 A B C"),
    1128: _one_of("9"),
}

Plan = tuple[tuple[tuple[int, Rule], ...], list[tuple[int, int]]]
"""By field position: the rules of values, and the entries found in each group."""


def validate(message: FixMessage, tolerance: TagTolerance = STRICT) -> None:
    """Raise SessionRejectError for the first fault of a message."""
    tags, texts = message.tags, message.texts
    if not all(texts):
        raise SessionRejectError(
            SessionRejectReason.NO_VALUE, tags[texts.index("")], "has no value"
        )
    plan = _cached_plan if len(tags) <= CACHED_FIELDS_MAX else _plan
    rules, groups = plan(texts[0], texts[2], tags, tolerance)
    for at, _ in () if NATIVE and NATIVE.passes(texts, rules) else rules:
        accepts, reason, expected, _ = _CHECKS[tags[at]]
        if not accepts(texts[at]):
            raise SessionRejectError(reason, tags[at], f"is {texts[at][:50]!r}; use {expected}")
    for at, count in groups:
        if whole_number(texts[at]) != count:
            text = f"is {texts[at][:50]!r}, but {count} entries follow"
            raise SessionRejectError(SessionRejectReason.GROUP_COUNT, tags[at], text)


def _plan(version: str, msg_type: str, tags: tuple[int, ...], tolerance: TagTolerance) -> Plan:
    """Check all that depends on the tag sequence alone."""
    if not _MSG_TYPE.fullmatch(msg_type):
        text = f"MsgType (35) {msg_type[:50]!r} is not a FIX message type"
        raise SessionRejectError(SessionRejectReason.INVALID_MSG_TYPE, None, text)
    is_known = msg_type in _REQUIRED or msg_type in SESSION_BODIES or msg_type == "H"
    single = _SINGLE.difference(_REPEATABLE.get(msg_type, ())) if is_known else _SINGLE & HEADER
    seen: set[int] = set()
    section = 0
    for tag in tags:
        own_section = 0 if tag in HEADER else 2 if tag in TRAILER else 1
        undefined = own_section == 1 and is_known and _undefined(version, msg_type, tag)
        if undefined and tag > 0 and (tolerance.any_tag or tag in tolerance.tags):
            continue
        if own_section < section:
            text = "is out of order; send header, body, then trailer"
            raise SessionRejectError(SessionRejectReason.OUT_OF_ORDER, tag, text)
        section = own_section
        if tag in seen and tag in single:
            raise SessionRejectError(
                SessionRejectReason.REPEATED_TAG, tag, "appears more than once"
            )
        seen.add(tag)
        if undefined:
            raise undefined
    of_version = _REQUIRED_IN.get((version, msg_type), ())
    for tag in (49, 56, 52, *_REQUIRED.get(msg_type, ()), *of_version):
        if tag not in seen:
            raise SessionRejectError(SessionRejectReason.REQUIRED_TAG_MISSING, tag, "is required")
    checked = _CHECKS.keys() if is_known else _CHECKS.keys() & HEADER
    rules = tuple((at, _CHECKS[tag].rule) for at, tag in enumerate(tags) if tag in checked)
    return rules, _count_groups(tags, _GROUPS | _OWN_GROUPS.get(msg_type, {}))


_cached_plan = lru_cache(maxsize=1024)(_plan)


def _undefined(version: str, msg_type: str, tag: int) -> SessionRejectError | None:
    body = SESSION_BODIES.get(msg_type)
    tag_max = _FIX44_TAG_MAX if version != FIXT11 or body else _TAG_MAX
    is_standard = 0 < tag <= tag_max and tag not in USER_DEFINED
    if not (is_standard or tag in NAMES or tag in _SESSION_TAGS):
        return SessionRejectError(
            SessionRejectReason.INVALID_TAG, tag, "is not a known tag; leave it out"
        )
    if body and tag not in body:
        text = f"is not defined for MsgType {msg_type}"
        return SessionRejectError(SessionRejectReason.TAG_NOT_DEFINED, tag, text)
    return None


def _count_groups(tags: tuple[int, ...], groups: dict[int, int]) -> list[tuple[int, int]]:
    counts: dict[int, int] = {}
    open_at: dict[int, int] = {}
    for at, tag in enumerate(tags):
        if tag in groups:
            open_at[groups[tag]] = at
            counts[at] = 0
        elif (start := open_at.get(tag)) is not None:
            if not counts[start] and at != start + 1:
                text = f"must be followed by {named(tag)}"
                raise SessionRejectError(SessionRejectReason.GROUP_ORDER, tags[start], text)
            counts[start] += 1
            if counts[start] > GROUP_ENTRIES_MAX:
                text = f"has more than {GROUP_ENTRIES_MAX} entries"
                raise SessionRejectError(SessionRejectReason.WRONG_VALUE, tags[start], text)
    return list(counts.items())
