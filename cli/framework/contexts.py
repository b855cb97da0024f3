"""The file of saved connections: ~/.config/exctl/config.toml, or the one in EXCTL_CONFIG."""

from __future__ import annotations

import os
import re
from pathlib import Path
from typing import Any, Literal

import click
import msgspec
import tomli_w

from exchange.errors import OperatorFault
from exchange.files.documents import convert, load, parse
from exchange.files.text import read_text, replace_text
from exchange.model.notation.spelling import suggestion
from storage.durable import make_directory
from storage.presence import exists

PATH_KEYS = ("token_file", "cacert", "cert", "key")


class Context(msgspec.Struct, frozen=True, omit_defaults=True):
    """A saved `exctl` connection: one `[contexts.NAME]` table of its configuration file.

    Each key is the global option of the same name.
    """

    endpoints: str | list[str] | None = None
    member: str | None = None
    operator: str | None = None
    token_file: str | None = None
    cacert: str | None = None
    cert: str | None = None
    key: str | None = None
    timeout: float | str | None = None
    output: str | None = None
    units: Literal["display", "raw"] | None = None


class ContextFile(msgspec.Struct, frozen=True):
    """The `exctl` configuration file of saved connections; `current` names the default one."""

    current: str | None = None
    contexts: dict[str, dict[str, Any]] = {}


def config_path() -> Path:
    """The path of the file of saved connections."""
    named = os.environ.get("EXCTL_CONFIG")
    if named:
        return Path(named)
    home = os.environ.get("XDG_CONFIG_HOME") or Path.home() / ".config"
    return Path(home) / "exctl" / "config.toml"


def read_contexts() -> ContextFile:
    """Read the saved connections; there are none without the file. Raises UsageError."""
    try:
        return load(config_path(), ContextFile) if exists(config_path()) else ContextFile()
    except OperatorFault as error:
        raise click.UsageError(str(error)) from error


def context_settings(name: str | None) -> dict[str, Any]:
    """The settings of the named or current context, with paths resolved. Raises UsageError."""
    path, file = config_path(), read_contexts()
    name = name or file.current
    if name is None:
        return {}
    if not exists(path):
        raise click.UsageError(f"there is no context {name!r}: {path} does not exist")
    if name not in file.contexts:
        names = (", ".join(file.contexts) or "none") + suggestion(name, file.contexts)
        raise click.UsageError(f"{path}: there is no context {name!r}; it has: {names}")
    try:
        settings: dict[str, Any] = msgspec.to_builtins(convert(file.contexts[name], Context))
    except OperatorFault as error:
        raise click.UsageError(f"{path}: context {name}: {error}") from error
    if isinstance(settings.get("endpoints"), list):
        settings["endpoints"] = ",".join(settings["endpoints"])
    for key in filter(settings.get, PATH_KEYS):
        typed = Path(settings[key]).expanduser()
        # Release 0.1.0 looked in the working directory, which remains the fallback.
        if exists(path.parent / typed) or not exists(typed):
            settings[key] = str(path.parent / typed)
    return settings


def refuse_taken(name: str) -> None:
    """Raise UsageError if a context has this name."""
    file = read_contexts()
    if name in file.contexts:
        heading = tomli_w.dumps({"contexts": {name: {}}}).strip()
        also = " and the line `current`" if name == file.current else ""
        raise click.UsageError(
            f"{config_path()} already has a context {name!r}; use another name, "
            f"or delete the table {heading}{also} from that file"
        )


def save(name: str, new: Context | None = None, *, use: bool) -> None:
    """Add a context, make it current, or both, keeping the file's comments. Raises UsageError."""
    path = config_path()
    if new is not None:
        refuse_taken(name)
    text = read_text(path) if exists(path) else ""
    expected = parse(text)
    if new is not None:
        table = {name: msgspec.to_builtins(new)}
        expected.setdefault("contexts", {}).update(table)
        text += "\n" + tomli_w.dumps({"contexts": table})
    if use:
        expected["current"] = name
        line = tomli_w.dumps({"current": name})
        text, count = re.subn(r"(?m)^current\s*=.*\n?", lambda _: line, text, count=1)
        text = text if count else line + text
    try:
        is_right = parse(text) == expected
    except OperatorFault:
        is_right = False
    if not is_right:
        raise click.UsageError(f"{path} has an unusual layout; edit it by hand")
    make_directory(path.parent)
    replace_text(path, text)
