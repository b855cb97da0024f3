"""Recognise the kind of a configuration file, and check it without starting anything."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import click
from msgspec.structs import asdict

from cli.framework.contexts import Context, ContextFile
from cli.inspection.unit_access import UsedPath, access_problems, installed_unit, user_of
from exchange.config.node_config import NodeConfig, load_config
from exchange.errors import OperatorFault
from exchange.files import documents
from exchange.files.text import read_bytes
from exchange.node import config_check as nodes
from exchange.schedule.document import ScheduleFile, read_document
from exchange.schedule.faults import ScheduleFault
from exchange.services.backup.named_files import named_files
from exchange.services.backup.stores import ServiceStores
from exchange.services.runtime.definition import service_names
from exchange.services.runtime.hosting.config_check import listen_addresses, service_problems
from exchange.services.runtime.settings import Settings, make_plan
from exchange.venue.document import Venue, read_venue
from storage.presence import exists

Table = dict[str, Any]


def problems_of(paths: Sequence[Path]) -> list[str]:
    """What is wrong with each file, and where the nodes' files disagree.

    A file that another user will run is also checked as that user, with a note on stderr.
    """
    problems, of_nodes = list[str](), list[Path]()
    for path in paths:
        try:
            table = documents.load(path, Table)
            if (kind := _kind_of(path, table)) == "node":
                of_nodes.append(path)
            else:
                problems += [f"{path}: {text}" for text in _CHECKS[kind](path, table) if text]
        except (OperatorFault, ScheduleFault) as error:
            problems.append(f"{path}: {str(error).removeprefix(f'{path}: ')}")
    problems += nodes.problems_of(of_nodes)
    for path in of_nodes:
        if not any(text.startswith(f"{path}: ") for text in problems):
            config = load_config(path)
            found = _as_its_user(path, _paths_of_node(config), nodes.listen_addresses(config))
            problems += [f"{path}: {text}" for text in found]
    return problems


def _as_its_user(path: Path, used: list[UsedPath], listeners: dict[str, str]) -> list[str]:
    unit = installed_unit(path)
    if not (user := user_of(path, unit)):
        return []
    under = f", with the restrictions of {unit.name}" if unit.name else ""
    click.echo(f"{path}: checked as user {user.name}{under}", err=True)
    return access_problems(user, unit, [UsedPath("this file", path), *used], listeners)


def _paths_of_node(config: NodeConfig) -> list[UsedPath]:
    files = {f"tls.{key}": file for key, file in asdict(config.tls).items()}
    files["auth.token_file"] = config.auth.token_file
    files["auth.secrets_key_file"] = config.auth.secrets_key_file
    files["encryption.key"] = config.encryption.key
    if config.cluster:
        files |= {f"cluster.tls.{key}": file for key, file in asdict(config.cluster.tls).items()}
    used = [UsedPath(key, Path(file)) for key, file in files.items() if file]
    return [UsedPath("data_dir", Path(config.data_dir), is_written=True), *used]


def _kind_of(path: Path, table: Table) -> str:
    """The kind that knows most of its keys. The file's name decides a tie."""
    keys = {
        "node": NodeConfig.__struct_encode_fields__,
        "service": (*Settings.__struct_encode_fields__, *service_names()),
        "venue": Venue.__struct_encode_fields__,
        "schedule": ScheduleFile.__struct_encode_fields__,
        "token": ("token",),
        "exctl": ContextFile.__struct_encode_fields__,
    }
    return max(keys, key=lambda kind: (len(table.keys() & keys[kind]), kind in path.name.lower()))


def _services(path: Path, table: Table) -> list[str]:
    plan = make_plan({}, table, path.parent, str(path))
    stores = ServiceStores(table, path.parent, Path(plan.settings.data_dir))
    named = list(named_files(stores))
    absent = [one for one in named if one.is_movable and not exists(Path(one.path))]
    if absent:
        return [f"{one.setting}: {one.path} does not exist" for one in absent]
    used = [UsedPath("data_dir", stores.data_dir, is_written=True)]
    used += [UsedPath(one.setting, Path(one.path)) for one in named]
    for service in service_names():
        places = stores.elsewhere(service).values()
        used += [UsedPath(service, place, is_written=True) for place in places]
    return service_problems(plan) + _as_its_user(path, used, listen_addresses(plan))


def _venue(path: Path, _: Table) -> list[str]:
    return read_venue(path).errors


def _schedule(path: Path, _: Table) -> list[str]:
    read_document(read_bytes(path))
    return []


def _contexts(_: Path, table: Table) -> list[str]:
    file = documents.convert(table, ContextFile)
    documents.convert(file.contexts, dict[str, Context])
    is_known = not file.current or file.current in file.contexts
    return [] if is_known else [f"current = {file.current!r} names none of its contexts"]


_CHECKS: dict[str, Callable[[Path, Table], list[str]]] = {
    "service": _services,
    "venue": _venue,
    "schedule": _schedule,
    "token": lambda path, _: nodes.token_problems(path),
    "exctl": _contexts,
}
