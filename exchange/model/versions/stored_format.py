"""Versions of stored data. Data without a version has version 1. formats.md lists them all."""

from __future__ import annotations

from typing import Any

import msgspec

from exchange.errors import OperatorFault


class Unreadable(OperatorFault):
    """Stored data is damaged, or has a version that this build does not know."""


class _FormatHeader(msgspec.Struct):
    """The `format` version field of a stored document, decoded without the rest."""

    format: Any = 1


def check_format(what: str, found: object, newest: int = 1) -> None:
    """Raise Unreadable unless `found` is a version from 1 to `newest`."""
    if type(found) is not int or not 1 <= found <= newest:
        known = f"versions 1 to {newest}" if newest > 1 else f"version {newest}"
        raise Unreadable(
            f"{what} has format version {found!r:.40}, but this release knows only {known}; "
            "run the release that wrote it"
        )


def decode_stored[T](
    what: str,
    data: bytes | str,
    kind: type[T],
    fix: str = "restore it from a backup",
    newest: int = 1,
) -> T:
    """Decode stored JSON. An object may state its version in `format`. Raises Unreadable."""
    raw = data.encode() if isinstance(data, str) else data
    try:
        if b'"format"' in raw and raw.lstrip().startswith(b"{"):
            check_format(what, msgspec.json.decode(raw, type=_FormatHeader).format, newest)
        return msgspec.json.decode(raw, type=kind)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise Unreadable(f"{what} is damaged ({error!s:.200}); {fix}") from error
