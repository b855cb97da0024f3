"""Change a node.toml and keep its comments and layout."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import tomlkit

from exchange.config.node_config import load_config
from exchange.files.text import read_text
from storage.durable import new_file
from storage.presence import is_file


@contextmanager
def edited(
    path: Path, target: Path | None = None, *, check: Callable[[Path], object] = load_config
) -> Iterator[Any]:
    """Yield the file's tables; the result replaces it, or `target`, only if it passes `check`."""
    text = read_text(path)
    is_json = text.lstrip().startswith("{")
    document = json.loads(text) if is_json else tomlkit.parse(text)
    yield document
    target = (target or path).resolve()
    draft = target.with_name(f"{target.name}.new")
    text = json.dumps(document, indent=2) if is_json else tomlkit.dumps(document)
    with new_file(target, path.stat().st_mode, partial=draft) as file:
        file.write(text.encode())
        file.flush()
        check(draft)


def record_key(data: Path, source: str) -> bool:
    """Name the master key in the node.toml beside a data directory; False if there is none."""
    path = data.absolute().parent / "node.toml"
    if not is_file(path) or Path(load_config(path).data_dir).resolve() != data.resolve():
        return False
    with edited(path) as document:
        document["encryption"] = {"key": source}
    return True
