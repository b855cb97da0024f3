"""`exchange up --auth`: the tokens of a local venue, and its first admin."""

from __future__ import annotations

import hashlib
import secrets
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import click

from storage.durable import PRIVATE, make_directory, write_durably
from storage.presence import exists, is_file

TOKENS_FILE = Path("auth/tokens.toml")
"""Authentication is on while this exists in the data directory."""

HEADING = b"# Made by `exchange up --auth`.\n"
NODE_SETTINGS = {"mode": "token", "token_file": f"../../{TOKENS_FILE}"}
OPERATORS = LOCAL, SERVICES = "local", "services"
FIRST_ADMIN = "admin"
SETUP_S = 60.0


def has_auth(data: Path) -> bool:
    """Whether a directory has been started with --auth."""
    return exists(data / TOKENS_FILE)


def token_path(data: Path, operator: str = LOCAL) -> Path:
    """The file with an operator's token."""
    return data / TOKENS_FILE.with_name(f"{operator}.token")


def local_token(data: Path) -> str | None:
    """The token of the operator `local`; None without authentication."""
    from exchange.files.text import read_secret

    return read_secret(token_path(data)) if has_auth(data) else None


def token_source(data: Path) -> Path | None:
    """Whose tokens a directory takes at a start.

    A shard takes its venue's. A restored venue has none yet, and takes those of its first shard.
    """
    from cli.local.shard_files import is_sharded, local_shards, venue_of

    if venue := venue_of(data):
        return venue if has_auth(venue) else None
    shards = local_shards(data) if is_sharded(data) and not has_auth(data) else []
    return next((one.data for one in shards if has_auth(one.data)), None)


def _copy_tokens(source: Path, data: Path) -> None:
    make_directory((data / TOKENS_FILE).parent, 0o700)
    for name in (*(token_path(Path(), operator) for operator in OPERATORS), TOKENS_FILE):
        write_durably(data / name, (source / name).read_bytes(), PRIVATE)


def turn_on_auth(data: Path, port: int, *, single: bool, shards: int = 0) -> None:
    """Prepare a new or stopped venue or shard. Raises ClickException."""
    from cli.local.cluster_files import Misplaced, PortTaken, is_cluster, lay_out, read_nodes
    from cli.local.shard_files import lay_out_shards
    from exchange.config.node_config import NodeConfig
    from exchange.errors import OperatorFault
    from exchange.node.data.open_data import open_data
    from storage.errors import StorageError
    from storage.marker import MARKER_FILE

    try:
        if shards:
            lay_out_shards(data, shards, port, single=single)
        elif single:
            if not exists(data / MARKER_FILE):
                open_data(NodeConfig(data_dir=str(data))).close()
        else:
            for node in read_nodes(data) if is_cluster(data) else lay_out(data, port):
                _require_tokens(node.config)
        if source := token_source(data):  # last: until then the nodes do not start
            _copy_tokens(source, data)
        else:
            _create_tokens(data)
    except (OperatorFault, Misplaced, PortTaken, StorageError, OSError) as error:
        raise click.ClickException(str(error)) from error


def restore_auth(data: Path, tokens: Path, configs: Sequence[Path]) -> None:
    """Keep authentication on in the restored copy of an --auth venue; leave any other alone.

    A backup over the network has only `tokens`, the hashes, so the two operators get new tokens.
    """
    from exchange.files.documents import parse
    from exchange.files.text import read_text

    if not has_auth(data):
        text = read_text(tokens) if is_file(tokens) else ""
        rows = parse(text).get("token", [])
        has_local = any(row.get("name") == LOCAL for row in rows)
        if not has_local and HEADING.decode().strip() not in text:
            return
        _create_tokens(data, [row for row in rows if row.get("name") not in OPERATORS])
    for config in configs:
        _require_tokens(config)


def _require_tokens(config: Path) -> None:
    from cli.local.config_edits import edited

    with edited(config) as document:
        document["auth"] = {**document.get("auth", {}), **NODE_SETTINGS}


def _create_tokens(data: Path, others: Sequence[dict[str, Any]] = ()) -> None:
    import tomlkit

    make_directory((data / TOKENS_FILE).parent, 0o700)
    rows = list(others)
    for name in OPERATORS:
        write_durably(token_path(data, name), token := secrets.token_hex(32).encode(), PRIVATE)
        digest = hashlib.sha256(token).hexdigest()
        rows.append({"name": name, "role": "operator", "sha256": digest})
    write_durably(data / TOKENS_FILE, HEADING + tomlkit.dumps({"token": rows}).encode(), PRIVATE)


async def invite_first_admin(data: Path, endpoints: str) -> list[str]:
    """Create an admin if the venue has authentication and no users. Returns the lines to show."""
    from exchange.api.v1.access_service_pb2 import ListUsersRequest
    from exchange.api.v1.policy_service_pb2 import SetAccountPolicyRequest
    from exchange.client import AsyncClient, RefusedError

    if not has_auth(data) or token_source(data):  # the venue invites, not each of its shards
        return []
    lines = [f"authentication is on; exctl needs --token-file {token_path(data)}"]
    async with AsyncClient(endpoints, token=local_token(data), timeout=SETUP_S) as client:
        first = await client.call(ListUsersRequest(page_size=1))
        if first.users or first.next_page_token:
            return lines
        try:
            await client.call(SetAccountPolicyRequest(cash_only=True))
            await client.create_user(FIRST_ADMIN, "admin")
        except RefusedError as error:
            return [*lines, f"no admin was created: {error.message}"]
        urls = [one.endpoints["http"] for one in await client.services() if "http" in one.endpoints]
        if not urls:
            return [*lines, f"once the console runs: exctl user invite {FIRST_ADMIN}"]
        link = f"{urls[0]}/#invitation={await client.invite_user(FIRST_ADMIN)}"
    return [*lines, f"set up the user {FIRST_ADMIN} within three days: {link}"]
