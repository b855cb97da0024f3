"""One shell script per host, which installs its folders and systemd units and starts them.

These are for a venue whose services are on one host, with SQLite. Others need `exchange install`.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path
from shlex import quote

import msgspec

from cli.deployment.deployment_file import read_deployment
from cli.deployment.host_parts import PUBLIC, STATE, HostFile, HostPart, unit_file
from cli.deployment.venue_parts import SERVICES_UNITS, parts_by_host
from exchange.config.cluster_config import ClusterNode
from exchange.files.text import replace_text
from storage.durable import make_directory

INSTALL_DIR = "install"

_HEAD = """#!/bin/sh
# Run as root on {host}. It holds private keys. It overwrites nothing, so it can be run again.
# With DESTDIR it fills that root instead, and starts nothing.
set -eu
root=${{DESTDIR:-}}
exchange=$root/opt/lockstep/bin/exchange
[ -x "$exchange" ] || {{ echo "install Lockstep first: there is no $exchange" >&2; exit 1; }}
umask 022

put() {{
  if [ ! -e "$root$2" ]; then
    mkdir -p "$(dirname "$root$2")"
    (umask "$1"; printf %s "$3" >"$root$2.new")
    sync "$root$2.new"
    mv "$root$2.new" "$root$2"
  elif ! printf %s "$3" | cmp -s - "$root$2"; then
    echo "kept $2, which differs" >&2
  fi
}}
"""


def write_installers(venue: Path, nodes: Sequence[ClusterNode], services_host: str) -> None:
    """Write install/HOST.sh from the folders of a venue."""
    deployment = msgspec.structs.replace(read_deployment(venue), services=(services_host,))
    make_directory(venue / INSTALL_DIR, 0o700)
    for host, parts in parts_by_host(venue, nodes, deployment).items():
        lines = _HEAD.format(host=host), *_lines(parts), ""
        replace_text(venue / INSTALL_DIR / f"{host}.sh", "\n".join(lines))


def _put(file: HostFile) -> str:
    umask = "022" if file.mode == PUBLIC else "077"
    return f"put {umask} {file.path} {quote(file.content.decode())}"


def _own(path: str) -> str:
    return f"""echo 'Z {path} - lockstep lockstep' | systemd-tmpfiles --root="$root/" --create -"""


def _lines(parts: Sequence[HostPart]) -> Iterator[str]:
    files = [unit_file(name) for name in ("lockstep-node@.service", *SERVICES_UNITS)]
    files += [file for part in parts for file in part.files]
    yield from map(_put, dict.fromkeys(files))
    yield f"""systemd-sysusers --root="$root/" --inline 'u lockstep - Lockstep {STATE}'"""
    for part in parts:
        for name, target in part.links:
            yield _own(target)
            yield f'ln -sf {target} "$root{part.folder}/{name}"'
        yield _own(part.folder)
        yield f'"$exchange" config check "$root{part.config_path}" </dev/null'
    units = " ".join(unit for part in parts for unit in (part.unit, *part.timers))
    yield f'systemctl --root="$root/" enable {units}'
    yield f'sync -f "$root/etc" "$root{STATE}"/*'
    # The services are ready only once the other hosts run.
    yield f'[ -n "$root" ] || {{ systemctl daemon-reload; systemctl start --no-block {units}; }}'
