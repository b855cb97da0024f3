"""Tables of the FIX tags that an order request may have: applied, harmless or restricted.

docs/trading/fix-fields.md lists the same, with the reasons.
"""

from __future__ import annotations

from collections.abc import Iterable

from exchange.protocols.fix.tags import NAMES, TERM_TAGS, named
from exchange.protocols.fix.validation import HEADER, TRAILER, USER_DEFINED


def _tags(*texts: str) -> frozenset[int]:
    return frozenset(int(tag) for text in texts for tag in text.split())


INSTRUMENT = _tags(
    "22 48 65 120 167 200 201 202 205 207 223 231 311 423 454 455 456 460 461 541 711 762 947 1194"
)
"""With Symbol (55) and Currency (15), what must describe the listing."""

_PARTIES = _tags("76 109 439 447 448 452 453 523 526 802 803")
_BASIC = _tags("1 11 15 18 37 38 40 41 44 54 55 59 60 111") | INSTRUMENT
_STRATEGY = _tags("847 848 849 957 958 959 960")
_INSTRUCTIONS = (
    "47 100 126 211 432 528 836 1084 1094 1100 1101 1102 1107 1109 1138 2964 20001 20004"
)
ORDER = _BASIC.union(_PARTIES, _tags(_INSTRUCTIONS), TERM_TAGS)
PARENT = "parent"
APPLIED = {
    "D": ORDER,
    "G": ORDER,
    PARENT: _BASIC | _STRATEGY | _tags("100"),
    "q": _tags("1 11 54 55 60 530") | INSTRUMENT,
    "i": _tags("1 15 55 60 62 117 132 133 134 135 293 294 295 296 299 302 367") | INSTRUMENT,
    "Z": _tags("1 55 60 117 295 298") | INSTRUMENT,
}

_ECHOABLE = _tags("21 66 77 203 204 376 377 440 529 544 581 582 583 660 1028 1031 1724 1815")
HARMLESS = (
    _ECHOABLE
    | _PARTIES
    | _tags(
        "23 47 58 117 131 140 354 355 494 528 586 1751 1166 1133 2376 2422 2829",  # references
        "75 229 480 481 513 522 1029 1030 1032 1091 1688 1725 1726 1805 1934 2102",  # compliance
        "2351 2352 2404 2524 2525 2593 2595 2882 2883 2884",
        "768 769 770 771 1033 1034 1035 1727 2831 2832 2833 2834 2839",
        "70 427 589 590 591 635 1816",  # booking
        "12 13 479 497 1233 1238 2922 2923 2924",  # the sender's own commission
        *map(str, range(2639, 2653)),
        "106 107 224 225 255 348 349 350 351 470 471 472 543 873 874",  # descriptions
        "965 969 970 971 1079 1146 1151 1227 1687 2714 2715 2716 2737 2897 2899 2904 2957",
        "305 306 307 308 309 310 312 318 362 363 364 365 457 458 459 462 463",  # of the underlying
        "301 304 386 631 893",  # acknowledgement level, counts, a quote's midpoint
    )
)

ONLY = {
    tag: tuple(values.split())
    for tag, values in {
        40: "2",  # in a quote
        63: "0",
        78: "0",
        81: "0",
        114: "N",
        121: "N",
        206: "0",
        228: "1",
        232: "0",
        336: "1 DAY",
        468: "1",
        537: "1",
        555: "0",
        775: "0",
        797: "N",
        835: "0",
        837: "0",
        838: "2",
        840: "1",
        854: "0 1",
        1083: "2",
        1092: "0 1",
        1108: "0 1",
        1390: "1",
        1628: "0",
        1685: "0",
        1822: "1",
        2594: "0 1 2 3 4 5 6 7 8 10 11 12 13 14",
        **dict.fromkeys(_tags("192 218 236 640 1085 1086 1088 1089 1090"), "0"),  # not set
    }.items()
}
"""Fields that are accepted with the values that say what the exchange does anyway."""

SESSION_TAG = 336
AFTER_HOURS = "6"
"""The TradingSessionID (336) with which an order opts in to extended hours."""
ONLY_IN_ORDERS = ONLY | {SESSION_TAG: (*ONLY[SESSION_TAG], AFTER_HOURS)}

ALWAYS_CHECKED = _STRATEGY | _tags(
    "40 168 192 206 210 218 236 388 389 516 537 555 640 797 835 837 1085 1086 1088 1089 1090",
    "1096 1097 1098 1103 1104 1110 1111 1112 1113 1461 1624 1628 1629 1822 20005 20006 20010",
)
"""Ignoring one of these would trade something else, so they count without `strict_fields` too."""

ENVELOPE = HEADER | TRAILER
PLAIN_ORDER = (ENVELOPE | ORDER | HARMLESS) - INSTRUMENT
"""A NewOrderSingle with only these tags needs no check, and its symbol names the instrument."""


def is_private(tag: int) -> bool:
    """Whether a tag is the client's own. The session layer passes those only if configured to."""
    return tag in USER_DEFINED and tag not in NAMES


def check_settings(ignored: Iterable[int], echoed: Iterable[int]) -> None:
    """Raise ValueError for a tag that `ignore_tags` or `echo_tags` cannot hold."""
    read = ENVELOPE.union(*APPLIED.values()) - INSTRUMENT
    if wrong := read.intersection(ignored):
        raise ValueError(f"ignore_tags has {named(min(wrong))}, which the gateway needs")
    if len({*(tags := list(echoed))}) < len(tags):
        raise ValueError("echo_tags lists a tag twice")
    for tag in tags:
        if tag not in _ECHOABLE and not is_private(tag):
            standard = " ".join(map(str, sorted(_ECHOABLE)))
            raise ValueError(
                f"echo_tags has {named(tag)}; use your own tags from 5000 to 39999, or {standard}"
            )
