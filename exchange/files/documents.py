"""Read TOML and JSON files into msgspec structs, with errors that name the key and the fix."""

from __future__ import annotations

import json
import tomllib
from collections import Counter
from collections.abc import Callable, Iterable
from datetime import date, time
from functools import cache
from pathlib import Path
from typing import Any

import msgspec
from msgspec import inspect

from exchange.errors import OperatorFault
from exchange.files.text import read_text
from exchange.model.notation.spelling import choose, suggestion

NESTING_MAX = 100
_TOO_DEEP = f"is nested too deeply; the limit is {NESTING_MAX} levels"
_type_info: Callable[[Any], inspect.Type] = cache(inspect.type_info)
_PASTED = {"\u00a0": "a no-break space", "\u201c": "curly quotes", "```": "a code fence"}


def load[T](path: Path | str, kind: type[T], *, parse_float: Callable[[str], Any] = float) -> T:
    """Read a TOML or JSON file as `kind`. Raises OperatorFault naming the file."""
    text = read_text(path)
    try:
        return convert(parse(text, parse_float=parse_float), kind)
    except OperatorFault as error:
        raise OperatorFault(f"{path}: {error}") from error


def parse(text: str, *, parse_float: Callable[[str], Any] = float) -> dict[str, Any]:
    """Parse JSON if the text begins with `{`, else TOML. Raises OperatorFault."""
    form = "JSON" if text.lstrip().startswith("{") else "TOML"
    try:
        if "\ufffd" in text:
            raise ValueError("it has bytes that are not UTF-8; save it as UTF-8")
        if form == "JSON":
            table = dict(json.loads(text, parse_float=parse_float, object_pairs_hook=_unique))
        else:
            table = tomllib.loads(text, parse_float=parse_float)
    except ValueError as error:
        pasted = next((name for mark, name in _PASTED.items() if mark in text), "")
        hint = f"; the file has {pasted}, as text copied from a web page often does" * bool(pasted)
        raise OperatorFault(f"is not {form}: {error}{hint}") from error
    except RecursionError:
        raise OperatorFault(_TOO_DEEP) from None
    if is_deeper_than(table.values(), NESTING_MAX):
        raise OperatorFault(_TOO_DEEP)
    return table


def is_deeper_than(values: Iterable[object], levels: int) -> bool:
    """Whether a table or list with these values has more levels, counting itself."""
    if not levels:
        return True
    return any(
        is_deeper_than(value.values() if isinstance(value, dict) else value, levels - 1)
        for value in values
        if isinstance(value, dict | list)
    )


def convert[T](table: Any, kind: type[T]) -> T:
    """Check parsed values against `kind`. Raises OperatorFault.

    Unknown keys are refused. A `Literal` accepts any case and `-` for `_`, and a string accepts
    an unquoted TOML date or time.
    """
    try:
        return msgspec.convert(_normalised(table, _type_info(kind), ""), kind)
    except msgspec.ValidationError as error:
        raise OperatorFault(str(error)) from error


def _unique(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    table = dict(pairs)
    if len(table) < len(pairs):
        [(key, _)] = Counter(key for key, _ in pairs).most_common(1)
        raise ValueError(f"key {key!r} appears twice")
    return table


def _normalised(value: Any, kind: inspect.Type, place: str) -> Any:
    match kind, value:
        case inspect.Metadata(type=inner) | inspect.UnionType(types=(inner, inspect.NoneType())), _:
            return _normalised(value, inner, place)
        case inspect.UnionType(
            types=(inspect.LiteralType() as one, inspect.CollectionType() as many)
        ), _:
            return _normalised(value, many if isinstance(value, list) else one, place)
        case inspect.StructType(fields=fields, tag_field=None), dict():
            known = {field.encode_name: field.type for field in fields}
            for key in value:
                if key not in known:
                    hint = suggestion(key, known).replace("mean ", f"mean {place}")
                    hint = hint or f"; the keys are {', '.join(known)}"
                    raise OperatorFault(f"{place}{key} is not known{hint}")
            return {k: _normalised(v, known[k], f"{place}{k}.") for k, v in value.items()}
        case inspect.DictType(value_type=inner), dict():
            return {k: _normalised(v, inner, f"{place}{k}.") for k, v in value.items()}
        case inspect.CollectionType(item_type=inner), list():
            return [_normalised(item, inner, place) for item in value]
        case inspect.LiteralType(values=words), str():
            try:
                spelled = {str(word): word for word in words}
                return spelled[choose(value, spelled)]
            except ValueError as error:
                raise OperatorFault(f"{place.rstrip('.')}: {error}") from None
        case inspect.StrType(), date() | time():
            return value.isoformat()
    return value
