"""The parties and sub-ids of an order, in the `tags` that the engine keeps with it.

The format is `448=ID,SOURCE,ROLE|523=ID,TYPE|526=ID|50=ID|115=ID`, with percent escapes. A 523
belongs to the 448 before it. Echoed tags, routing ids, and the symbol and strike as they were sent
come first, as `TAG=VALUE`.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from functools import lru_cache
from typing import NamedTuple
from urllib.parse import quote, unquote

from exchange.protocols.fix.codec import Field, FixMessage, clean
from exchange.protocols.fix.session import FULL_ROUTE
from exchange.services.fix.application.values import SENT_SYMBOL, RefusalError

TAGS_BYTES_MAX = 200
SOURCE_PREFIX = "fix:"
_SINGLE = (526, 50, 115)
_KEPT = frozenset({448, *_SINGLE, SENT_SYMBOL})
FIX42_ROLES = {109: "3", 76: "1", 439: "4"}
"""ClientID, ExecBroker and ClearingFirm, which became parties in FIX 4.3."""
_PARTS = {447: (448, 1), 452: (448, 2), 803: (523, 1)}
_SAFE = " !\"#$&'()*+/:;<=>?@[\\]^`{}"
_PERSONAL = {
    448: frozenset("123456789A"),  # national investor, tax and social security numbers
    523: frozenset({"2", "5", "6", "7", "8", "9", "21"}),  # names, addresses, telephone numbers
}
_ROLES = {"50": "36", "115": "13"}  # entering trader, order origination firm
_SESSION_ROLE, _ENTERING_FIRM, _FIX44_ROLE_MAX = "55", "7", 38
_VALUE = re.compile(r"([0-9]{1,5})=([^,]+)")
_ITEM = re.compile(r"(448)=([^,]+),(\w?),(\d{0,4})|(523)=([^,]+),(\d{0,4})|(526|50|115)=([^,]+)")


class Echo(NamedTuple):
    """SecondaryClOrdID and the Parties group, each empty if the order has none."""

    secondary: list[Field]
    parties: list[Field]


def kept_tags(echoed: Iterable[int], *, routing: bool, is_fix42: bool) -> frozenset[int]:
    """The tags of a session's orders that `tags_of` keeps."""
    route = [tag for _, tag in FULL_ROUTE] if routing else []
    return _KEPT.union(echoed, route, FIX42_ROLES if is_fix42 else ())


def tags_of(message: FixMessage, wanted: frozenset[int] = _KEPT, *, must_fit: bool = True) -> str:
    """What is kept of a NewOrderSingle. Personal data is left out.

    If that is too long, it raises RefusalError with `must_fit`, and else keeps the first entries.
    """
    if wanted.isdisjoint(message):
        return ""
    entries: list[tuple[int, list[str]]] = []
    for tag, text in zip(message.tags, message.texts, strict=True):
        if tag in _PERSONAL:
            entries.append((tag, [text, "", ""] if tag == _PARTS[447][0] else [text, ""]))
        elif tag in _PARTS:
            owner, place = _PARTS[tag]
            if values := next((one for kind, one in reversed(entries) if kind == owner), None):
                values[place] = text
    kept, is_hidden = [], False
    if SENT_SYMBOL in message:
        sent = {55: message[SENT_SYMBOL], 65: message.get(65), 202: message.get(202)}
        kept += [(tag, [text]) for tag, text in sent.items() if text]
    for tag in sorted(wanted.intersection(message) - _KEPT):
        if tag in FIX42_ROLES:
            entries.append((448, [message[tag], "D", FIX42_ROLES[tag]]))
        else:
            kept.append((tag, [message[tag]]))
    for tag, values in entries:
        is_personal = values[1] in _PERSONAL[tag]
        is_hidden = is_personal if tag in _KEPT else is_hidden
        if not (is_personal or is_hidden):
            kept.append((tag, values))
    kept += [(tag, [message[tag]]) for tag in _SINGLE if tag in message]
    tags = "|".join(f"{tag}={','.join(quote(x, _SAFE) for x in values)}" for tag, values in kept)
    if len(tags) > TAGS_BYTES_MAX:
        if not must_fit:
            return tags[: TAGS_BYTES_MAX + 1].rpartition("|")[0]
        raise RefusalError(
            f"Parties (453) and the other echoed tags take {len(tags)} bytes, and "
            f"{TAGS_BYTES_MAX} are kept with an order; send fewer or shorter ids"
        )
    return tags


@lru_cache(maxsize=4096)
def single_values(tags: str, source: str) -> dict[int, str]:
    """What is kept of an order beside its parties. Callers share the result."""
    items = map(_VALUE.fullmatch, tags.split("|") if source.startswith(SOURCE_PREFIX) else ())
    return {int(item[1]): clean(unquote(item[2])) for item in items if item}


@lru_cache(maxsize=4096)
def echo(tags: str, source: str, *, is_fix44: bool, names_session: bool, routing: bool) -> Echo:
    """The fields of a report. Other interfaces may put any text into `tags`.

    Header tags become parties only with `routing` or after the order's own: an engine without a
    dictionary rejects a group of several entries.
    """
    secondary: list[Field] = []
    parties: list[tuple[list[str], list[list[str]]]] = []
    is_fix = source.startswith(SOURCE_PREFIX)
    for item in filter(None, map(_ITEM.fullmatch, tags.split("|") if is_fix else ())):
        tag, *values = (clean(unquote(one)) for one in item.groups() if one is not None)
        if tag == "526":
            secondary = [(526, values[0])]
        elif tag in _ROLES:
            if routing or parties:
                parties.append(([values[0], "D", _ROLES[tag]], []))
        elif tag != "523":
            parties.append((values, []))
        elif parties:
            parties[-1][1].append(values)
    if names_session and is_fix44:  # a copy must pass the 4.4 dictionary, whatever was entered
        parties = [
            one for one in parties if one[0][1] < "I" and int(one[0][2] or 0) <= _FIX44_ROLE_MAX
        ]
    if names_session and source:
        role = _ENTERING_FIRM if is_fix44 else _SESSION_ROLE
        parties.append(([source.removeprefix(SOURCE_PREFIX), "D", role], []))
    group: list[Field] = [(453, len(parties))] if parties else []
    for party, sub_ids in parties:
        group += [*zip((448, 447, 452), party, strict=True), (802, len(sub_ids) or None)]
        for sub_id in sub_ids:
            group += zip((523, 803), sub_id, strict=True)
    return Echo(secondary, group)
