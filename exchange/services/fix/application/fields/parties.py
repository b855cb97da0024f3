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

import msgspec

from exchange.protocols.fix.codec import Field, FixMessage, clean
from exchange.protocols.fix.session import FULL_ROUTE
from exchange.services.fix.application.fields.values import SENT_SYMBOL, RefusalError

TAGS_BYTES_MAX = 200
SOURCE_PREFIX = "fix:"
_SINGLE_TAGS = (526, 50, 115)  # SecondaryClOrdID, SenderSubID, OnBehalfOfCompID
_ALWAYS_KEPT = frozenset({448, *_SINGLE_TAGS, SENT_SYMBOL})
FIX42_ROLES = {109: "3", 76: "1", 439: "4"}
"""ClientID, ExecBroker and ClearingFirm, which became parties in FIX 4.3."""
_PARTY_ID = 448
_QUALIFIER = 1
"""The index of a party's PartyIDSource, or of a sub-id's PartySubIDType, among its values."""
_DETAIL_TAGS = {447: (448, _QUALIFIER), 452: (448, 2), 803: (523, _QUALIFIER)}
"""For each field that describes an id: that id's tag, and the field's index among its values."""
_UNESCAPED = " !\"#$&'()*+/:;<=>?@[\\]^`{}"
_PERSONAL_QUALIFIERS = {
    448: frozenset("123456789A"),  # national investor, tax and social security numbers
    523: frozenset({"2", "5", "6", "7", "8", "9", "21"}),  # names, addresses, telephone numbers
}
_HEADER_ROLES = {"50": "36", "115": "13"}  # entering trader, order origination firm
_SESSION_ROLE = "55"
_ENTERING_FIRM = "7"
_FIX44_ROLE_MAX = 38
_VALUE = re.compile(r"([0-9]{1,5})=([^,]+)")
_ITEM = re.compile(r"(448)=([^,]+),(\w?),(\d{0,4})|(523)=([^,]+),(\d{0,4})|(526|50|115)=([^,]+)")


class PartyFields(NamedTuple):
    """The SecondaryClOrdID and Parties fields of a FIX report, each empty if the order has none."""

    secondary: list[Field]
    parties: list[Field]


class _Party(msgspec.Struct):
    """One entry of a FIX Parties group. Each sub-id is its value followed by its type."""

    party_id: str
    id_source: str
    role: str
    sub_ids: list[list[str]]


def kept_tags(echoed: Iterable[int], *, routing: bool, is_fix42: bool) -> frozenset[int]:
    """The tags of a session's orders that `encode_order_tags` keeps."""
    route = [tag for _, tag in FULL_ROUTE] if routing else []
    return _ALWAYS_KEPT.union(echoed, route, FIX42_ROLES if is_fix42 else ())


def encode_order_tags(
    message: FixMessage, wanted: frozenset[int] = _ALWAYS_KEPT, *, must_fit: bool = True
) -> str:
    """Encode the fields of a NewOrderSingle that the engine keeps. Personal data is left out.

    If that is too long, it raises RefusalError with `must_fit`, and else keeps the first entries.
    """
    if wanted.isdisjoint(message):
        return ""
    # Each PartyID (448) and PartySubID (523), with the fields that describe it.
    ids: list[tuple[int, list[str]]] = []
    for tag, text in zip(message.tags, message.texts, strict=True):
        if tag in _PERSONAL_QUALIFIERS:
            ids.append((tag, [text, "", ""] if tag == _PARTY_ID else [text, ""]))
        elif tag in _DETAIL_TAGS:
            described_tag, index = _DETAIL_TAGS[tag]
            for id_tag, values in reversed(ids):
                if id_tag == described_tag:
                    values[index] = text
                    break
    items = []
    if SENT_SYMBOL in message:
        sent = {55: message[SENT_SYMBOL], 65: message.get(65), 202: message.get(202)}
        items += [(tag, [text]) for tag, text in sent.items() if text]
    for tag in sorted(wanted.intersection(message) - _ALWAYS_KEPT):
        if tag in FIX42_ROLES:
            ids.append((_PARTY_ID, [message[tag], "D", FIX42_ROLES[tag]]))
        else:
            items.append((tag, [message[tag]]))
    is_party_personal = False  # The sub-ids of such a party are left out with it.
    for tag, values in ids:
        is_personal = values[_QUALIFIER] in _PERSONAL_QUALIFIERS[tag]
        if tag == _PARTY_ID:
            is_party_personal = is_personal
        if not (is_personal or is_party_personal):
            items.append((tag, values))
    items += [(tag, [message[tag]]) for tag in _SINGLE_TAGS if tag in message]
    tags = "|".join(
        f"{tag}={','.join(quote(value, _UNESCAPED) for value in values)}" for tag, values in items
    )
    if len(tags) > TAGS_BYTES_MAX:
        if not must_fit:
            whole_items, _, _ = tags[: TAGS_BYTES_MAX + 1].rpartition("|")
            return whole_items
        raise RefusalError(
            f"Parties (453) and the other echoed tags take {len(tags)} bytes, and "
            f"{TAGS_BYTES_MAX} are kept with an order; send fewer or shorter ids"
        )
    return tags


@lru_cache(maxsize=4096)
def single_values(tags: str, source: str) -> dict[int, str]:
    """Decode an order's kept fields other than its parties. Callers share the result."""
    if not source.startswith(SOURCE_PREFIX):
        return {}
    values_by_tag = {}
    for item in tags.split("|"):
        if match := _VALUE.fullmatch(item):
            tag, escaped = match.groups()
            values_by_tag[int(tag)] = clean(unquote(escaped))
    return values_by_tag


@lru_cache(maxsize=4096)
def decode_parties(
    tags: str, source: str, *, is_fix44: bool, names_session: bool, routing: bool
) -> PartyFields:
    """Decode an order's parties for a report. `names_session` adds its source as a party.

    Other interfaces may put any text into `tags`, so only those of FIX orders are read. Header tags
    become parties only with `routing` or after the order's own: a FIX engine without a dictionary
    rejects a group of several entries.
    """
    secondary: list[Field] = []
    parties: list[_Party] = []
    items = tags.split("|") if source.startswith(SOURCE_PREFIX) else ()
    for item in items:
        match = _ITEM.fullmatch(item)
        if not match:
            continue
        tag, *values = (clean(unquote(part)) for part in match.groups() if part is not None)
        if tag == "526":
            secondary = [(526, values[0])]
        elif tag in _HEADER_ROLES:
            if routing or parties:
                parties.append(_Party(values[0], "D", _HEADER_ROLES[tag], []))
        elif tag == "448":
            party_id, id_source, role = values
            parties.append(_Party(party_id, id_source, role, []))
        elif parties:
            parties[-1].sub_ids.append(values)
    if names_session and is_fix44:
        # A drop copy must pass the FIX 4.4 dictionary, whichever version entered the order.
        parties = [
            party
            for party in parties
            if party.id_source < "I" and int(party.role or 0) <= _FIX44_ROLE_MAX
        ]
    if names_session and source:
        role = _ENTERING_FIRM if is_fix44 else _SESSION_ROLE
        parties.append(_Party(source.removeprefix(SOURCE_PREFIX), "D", role, []))
    group: list[Field] = [(453, len(parties))] if parties else []
    for party in parties:
        group += [
            (448, party.party_id),
            (447, party.id_source),
            (452, party.role),
            (802, len(party.sub_ids) or None),
        ]
        for sub_id, sub_id_type in party.sub_ids:
            group += [(523, sub_id), (803, sub_id_type)]
    return PartyFields(secondary, group)
