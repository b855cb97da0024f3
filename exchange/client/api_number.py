"""Convert model enums to the API's enum types; the numbers are equal."""

from __future__ import annotations

import re
from enum import IntEnum
from typing import Any


def number(kind: type[IntEnum], value: IntEnum | str | int | None) -> Any:
    """The number of a member of `kind`; 0, not given, for None.

    Args:
        kind: the enum.
        value: a member; or its name, any case, - or _; or its number, as messages hold it.

    Raises ValueError naming those there are.
    """
    if isinstance(value, str):
        member = kind.__members__.get(value.upper().replace("-", "_"))
        if member is not None:
            return member.value
    elif not value:
        return 0
    elif isinstance(value, kind) or (not isinstance(value, IntEnum) and value in list(kind)):
        return int(value)
    what = re.sub("(?<=[a-z])(?=[A-Z])", " ", kind.__name__).lower()  # TimeInForce: time in force
    names = ", ".join(member.name for member in kind)
    raise ValueError(f"{what} {value!r} must be one of {names}")
