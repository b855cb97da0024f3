"""Native code that builds the library's commands and results."""

from __future__ import annotations

import inspect

from exchange.native.topics import SIM

CALLS = SIM
"""None if the extension is missing or stale. Python then gives the same results."""


def add_shortcuts(owner: type, *names: str) -> None:
    """Replace methods by native ones that call them for anything but plain positional arguments."""
    for name in names if CALLS is not None else ():
        method = getattr(owner, name)
        typed = inspect.signature(method).parameters.values()
        listed = inspect.Signature([one.replace(annotation=one.empty) for one in typed])
        doc = f"{name}(${str(listed)[1:]}\n--\n\n{inspect.getdoc(method)}"
        setattr(owner, name, getattr(CALLS, f"{name}_method")(owner, method, doc))
