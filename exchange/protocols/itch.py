"""The fields of the ITCH messages that the feed sends, for display and for simple receivers."""

from __future__ import annotations

import struct

_LAYOUTS = {
    b"S": ("c", "event"),
    b"R": ("8s2xI14x", "symbol round_lot"),
    b"H": ("8scx4s", "symbol state reason"),
    b"W": ("c", "level"),
    b"J": ("8s4I", "symbol price upper lower extensions"),
    b"K": ("8sIcI", "symbol release_s qualifier price"),
    b"A": ("QcI8sI", "reference side shares symbol price"),
    b"E": ("QIQ", "reference shares match"),
    b"C": ("QIQcI", "reference shares match printable price"),
    b"X": ("QI", "reference shares"),
    b"D": ("Q", "reference"),
    b"P": ("9xI8sIQ", "shares symbol price match"),
    b"Q": ("Q8sIQc", "shares symbol price match cross"),
    b"B": ("Q", "match"),
    b"I": ("QQc8s8xIcx", "paired imbalance direction symbol price cross"),
}


def decode(message: bytes) -> dict[str, int | str]:
    """A message's fields; prices are in units of 0.0001. Raises ValueError."""
    try:
        layout, names = _LAYOUTS[message[:1]]
        values = struct.unpack(f">cHQ{layout}", message)
    except (KeyError, struct.error) as error:
        raise ValueError(f"{message[:50]!r} is not a message of this feed") from error
    return {
        name: value.decode().rstrip() if isinstance(value, bytes) else value
        for name, value in zip(f"type locate time_ns {names}".split(), values, strict=True)
    }
