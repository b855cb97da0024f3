"""A snapshot section: its layout, its rows and how they are restored."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

from exchange.engine.reference.state import State
from exchange.model.layout import Layout
from exchange.model.versions.rules_version import RULES_8


class Section(NamedTuple):
    """One section of an engine snapshot: its row layout, and how it is written and restored.

    `rows` come sorted, and `load` takes them in that order.

    Snapshots have it from rules version `since` on.
    """

    layout: Layout[Any]
    rows: Callable[[State], Iterable[Any]]
    load: Callable[[State, Any], None]
    since: int = RULES_8
