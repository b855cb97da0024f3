"""Read text files in the encodings that editors use, and replace files atomically."""

from __future__ import annotations

import codecs
import sys
from pathlib import Path

from exchange.errors import OperatorFault
from exchange.redaction import conceal
from storage.durable import PRIVATE, new_file
from storage.presence import exists

FILE_BYTES_MAX = 64 << 20


def read_bytes(path: Path | str, limit: int = FILE_BYTES_MAX) -> bytes:
    """The content of a file, or of stdin for `-`. Raises OperatorFault."""
    try:
        if str(path) == "-":
            raw = sys.stdin.buffer.read(limit + 1)
        else:
            with Path(path).expanduser().open("rb") as file:
                raw = file.read(limit + 1)
    except OSError as error:
        raise OperatorFault(f"{path}: cannot be read: {error.strerror}") from error
    if len(raw) > limit:
        raise OperatorFault(f"{path}: is larger than {limit >> 20} MiB; split it")
    return raw


def decode(raw: bytes, fallback: str = "utf-8") -> str:
    """UTF-8, UTF-16 or else `fallback`, without a byte order mark and with Unix line ends."""
    if raw.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        text = raw.decode("utf-16", "replace")
    else:
        try:
            text = raw.decode("utf-8-sig")
        except UnicodeDecodeError:
            text = raw.decode(fallback, "replace")
    return text.replace("\r\n", "\n").replace("\r", "\n")


def read_text(path: Path | str) -> str:
    """The decoded content of a file. Raises OperatorFault."""
    return decode(read_bytes(path))


def read_secret(path: Path | str) -> str:
    """The password or token in a file, which no message will show. Raises OperatorFault."""
    return conceal(read_text(path).strip())


def replace_text(path: Path, text: str) -> None:
    """Write a file completely or not at all, keeping its mode. A new file is private."""
    path = path.resolve()
    with new_file(path, path.stat().st_mode if exists(path) else PRIVATE) as file:
        file.write(text.encode())
