"""One shell script per host, which installs its folders and systemd units and starts them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from pathlib import Path
from shlex import quote

from cli.deployment.object_store import ENVIRONMENT_FILE
from cli.deployment.service_files import FOLDER, KEEP_DAYS, data_endpoints
from exchange.config.address import parse_address
from exchange.config.cluster_config import ClusterNode
from exchange.files.text import replace_text
from storage.durable import make_directory

INSTALL_DIR = "install"
UNITS = Path(__file__).with_name("units")
STATE = "/var/lib/lockstep"
S3_ENVIRONMENT = f"/etc/lockstep/{ENVIRONMENT_FILE}"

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
    folders = defaultdict[str, list[str]](list)
    for node in nodes:
        folders[parse_address("host", node.api)[0]].append(node.name)
    folders[services_host].append(FOLDER)
    arbiters = {node.name for node in nodes if node.kind == "arbiter"}
    make_directory(venue / INSTALL_DIR, 0o700)
    for host, names in folders.items():
        s3 = _s3_lines(venue, [name for name in names if name not in arbiters])
        lines = _HEAD.format(host=host), *s3, *_lines(venue, names, data_endpoints(nodes)), ""
        replace_text(venue / INSTALL_DIR / f"{host}.sh", "\n".join(lines))


def _unit(folder: str) -> str:
    return "lockstep-services.service" if folder == FOLDER else f"lockstep-node@{folder}.service"


def _s3_lines(venue: Path, folders: Sequence[str]) -> Iterator[str]:
    """Only root can read the file; systemd passes its variables to the units of these folders."""
    if folders and (source := venue / ENVIRONMENT_FILE).exists():
        yield f"put 077 {S3_ENVIRONMENT} {quote(source.read_text('utf-8'))}"
        drop_in = quote(f"[Service]\nEnvironmentFile={S3_ENVIRONMENT}\n")
        for name in folders:
            yield f"put 022 /etc/systemd/system/{_unit(name)}.d/s3.conf {drop_in}"


def _lines(venue: Path, folders: Sequence[str], endpoints: str) -> Iterator[str]:
    for unit in sorted(UNITS.iterdir()):
        yield f"put 022 /etc/systemd/system/{unit.name} {quote(unit.read_text('utf-8'))}"
    yield f"""systemd-sysusers --root="$root/" --inline 'u lockstep - Lockstep {STATE}'"""
    for name in folders:
        for file in sorted((venue / name).iterdir()):
            yield f"put 077 {STATE}/{name}/{file.name} {quote(file.read_text('utf-8'))}"
        owner = f"Z {STATE}/{name} - lockstep lockstep"
        yield f"""echo '{owner}' | systemd-tmpfiles --root="$root/" --create -"""
        config = "services.toml" if name == FOLDER else "node.toml"
        yield f'"$exchange" config check "$root{STATE}/{name}/{config}" </dev/null'
    units = [_unit(name) for name in folders]
    if FOLDER in folders:
        variables = f"EXCTL_ENDPOINTS={endpoints}\nKEEP_DAYS={KEEP_DAYS}\n"
        yield f"put 077 /etc/lockstep/backup.env {quote(variables)}"
        units.append("lockstep-backup.timer")
    yield f'systemctl --root="$root/" enable {" ".join(units)}'
    yield f'sync -f "$root/etc" "$root{STATE}"/*'
    yield f'[ -n "$root" ] || {{ systemctl daemon-reload; systemctl start {" ".join(units)}; }}'
