"""Find the `exchange` program of another environment, and say how to install it."""

from __future__ import annotations

import json
import os
import sys
from pathlib import Path
from urllib.parse import urlsplit

PROGRAM_VARIABLE = "LOCKSTEP_PROGRAM"
RELEASE = "0.6.0"
_NAME = "exchange.exe" if os.name == "nt" else "exchange"
_PACKAGE = "lockstep-exchange[web,data]"


class ProgramError(RuntimeError):
    """The `exchange` program for a test venue is missing, too old or unreachable.

    The text says what to do.
    """


def find_program(given: str | os.PathLike[str] = "") -> str:
    """The program that is given, or the one beside this interpreter or on PATH.

    `given` is a name on PATH, a file, or the folder of a virtual environment.
    """
    given = os.fspath(given)
    search = [Path(sys.executable).parent, *map(Path, os.get_exec_path())]
    search = [folder for folder in search if folder.is_absolute()]  # not the bot's own folder
    if given:
        path = Path(given).expanduser().absolute()
        places = [folder / given for folder in search if Path(given).name == given]
        places += [path, path / _NAME, path / "bin" / _NAME]
    else:
        places = [folder / _NAME for folder in search]
    for place in places:
        if place.is_file() and os.access(place, os.X_OK):
            return str(place)
    where = f"at {given}" if given else f"on PATH or beside {sys.executable}"
    raise ProgramError(f"there is no `exchange` program {where}. {install_advice()}")


def install_advice() -> str:
    """How to get a matching program."""
    return (
        f"Install Lockstep {RELEASE} or newer in an environment of its own, on Linux:\n"
        f'    uv tool install --force "{_PACKAGE} @ {_source()}"\n'
        f"pipx takes the same arguments. If it is installed elsewhere, name it in "
        f"{PROGRAM_VARIABLE} or pytest's setting lockstep_program."
    )


def _source() -> str:
    """Lockstep is on no index, so it comes from where this package came from (PEP 610)."""
    from importlib import metadata  # noqa: PLC0415 - slow, and needed only for an error
    from urllib.request import url2pathname  # noqa: PLC0415

    try:
        text = metadata.distribution("lockstep-testing").read_text("direct_url.json")
    except metadata.PackageNotFoundError:
        text = None
    origin = json.loads(text or "{}")
    if vcs := origin.get("vcs_info"):
        return f"{vcs['vcs']}+{origin['url']}@{vcs['commit_id']}"
    if origin.get("url", "").startswith("file:"):
        path = Path(url2pathname(urlsplit(origin["url"]).path))
        if wheels := sorted(path.parent.glob(f"lockstep_exchange-{RELEASE}-*.whl")):
            return wheels[-1].as_uri()
        for folder in path.parents:
            if (folder / "pytest_lockstep.py").is_file() and (folder / "setup.py").is_file():
                return folder.as_uri()
    return "git+$REPOSITORY_URL"
