"""Which keys a configuration may have: a wrong one is told with the one that was meant.

Room: names only; types and ranges are msgspec's.
"""

from __future__ import annotations

from collections.abc import Mapping
from difflib import get_close_matches
from typing import Any, get_args

import msgspec

from exchange.errors import OperatorFault


def refuse_unknown_keys(table: Mapping[str, Any], kind: type[msgspec.Struct]) -> None:
    """Raise OperatorFault for the first key, at any depth, that `kind` does not have."""
    _refuse(table, kind, "")


def _refuse(table: Mapping[str, Any], kind: type[msgspec.Struct], place: str) -> None:
    known = {field.name: field.type for field in msgspec.structs.fields(kind)}
    for key, value in table.items():
        if key not in known:
            near = get_close_matches(key, known, 1)
            meant = f"did you mean {place}{near[0]}?" if near else f"there are {', '.join(known)}"
            raise OperatorFault(f"{place}{key} is not known; {meant}")
        inner = _struct_in(known[key])
        for part in value if isinstance(value, list) else [value]:
            if inner is not None and isinstance(part, dict):
                _refuse(part, inner, f"{place}{key}.")


def _struct_in(kind: Any) -> type[msgspec.Struct] | None:
    """The struct in an annotation such as `Struct | None` or `tuple[Struct, ...]`."""
    if isinstance(kind, type) and issubclass(kind, msgspec.Struct):
        return kind
    return next(filter(None, map(_struct_in, get_args(kind))), None)
