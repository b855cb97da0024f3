"""Take apart an argument that holds several sources."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from exchange.backtest.messages import DataError
from exchange.backtest.readers import headings

_FIELD_AND_SYMBOL = 2


def unbundled(arguments: Iterable[Any]) -> Iterator[tuple[str, Any]]:
    """Each path or table, after the symbol that it was given under, or "". Raises DataError."""
    for one in arguments:
        if isinstance(one, Mapping) and one and all(map(_are_sources, one.values())):
            for symbol, some in one.items():
                listed = some if isinstance(some, list | tuple) else [some]
                yield from ((str(symbol), _as_table(source)) for source in listed)
        elif isinstance(one, list | tuple | Iterator) and not _is_source(one):
            yield from unbundled(_listed(one))
        elif hasattr(type(one), "xs") and one.axes[-1].nlevels == _FIELD_AND_SYMBOL == one.ndim:
            first = ["time", *map(str, one.columns.unique(0))]
            level = 1 if headings.shape_of(headings.places_of(first, {})) else 0
            yield from ((str(x), one.xs(x, axis=1, level=level)) for x in one.columns.unique(level))
        else:
            yield "", _as_table(one)


def _as_table(source: Any) -> Any:
    """Yfinance gives dividends and splits as a pandas Series."""
    return source.to_frame() if _is_series(source) else source


def _is_series(value: object) -> bool:
    return hasattr(type(value), "to_frame") and hasattr(getattr(value, "index", None), "tz")


def _are_sources(value: object) -> bool:
    if isinstance(value, list | tuple):  # unlike a column of text, it has a table or a file
        has_one = any(not isinstance(x, str) or os.path.isfile(x) for x in value[:1])  # noqa: PTH113
        return has_one and all(_is_source(x) or _is_series(x) for x in value)
    return _is_source(value)


def _is_source(value: object) -> bool:
    is_table = any(hasattr(type(value), name) for name in ("columns", "schema"))
    return is_table or isinstance(value, str | os.PathLike | Mapping)


def _listed(sources: Iterable[Any]) -> list[Any]:
    if not (found := list(sources)):
        raise DataError("the list of sources is empty; check the folder and the pattern")
    for one in found:
        if not (_is_source(one) or _is_series(one)):
            raise DataError(
                f"{one!r:.60} is no file or table; make a frame of rows, with column names"
            )
    return found
