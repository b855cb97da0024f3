"""Convert model enums to the API's enum types; the numbers are equal."""

from __future__ import annotations

import re
from enum import IntEnum
from typing import Any

from exchange.model.notation.spelling import choose


def number(kind: type[IntEnum], value: IntEnum | str | int | None) -> Any:
    """Return the API number of a member of the enum `kind`; None gives 0 (unspecified).

    Args:
        kind: the enum.
        value: a member; or its name in any spelling; or its number, as messages hold it.

    Raises ValueError listing the valid names.
    """
    if isinstance(value, str):
        try:
            return int(kind[choose(value, kind.__members__)])
        except ValueError:
            pass  # the error below covers numbers too
    elif not value:
        return 0
    elif isinstance(value, kind) or (not isinstance(value, IntEnum) and value in list(kind)):
        return int(value)
    what = re.sub("(?<=[a-z])(?=[A-Z])", " ", kind.__name__).lower()  # TimeInForce: time in force
    names = ", ".join(member.name for member in kind)
    raise ValueError(f"{what} {value!r} must be one of {names}")
