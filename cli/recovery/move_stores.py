"""`exchange service move-stores`: move the stores, then name their database in services.toml."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Any

from cli.local.config_edits import edited
from exchange.errors import OperatorFault
from exchange.files import postgres
from exchange.files.documents import load
from exchange.services.runtime.definition import load_service, service_names
from exchange.services.runtime.ipc.directory_lock import DirectoryLock
from exchange.services.runtime.moving.store_move import StoreMove
from exchange.services.runtime.settings import ProcessPlan, make_plan
from exchange.services.runtime.state.moved_files import moved_path
from storage.presence import is_dir


def check_move(url: str, config: Path, data: Path | None, *, joins: bool) -> list[str]:
    """The services whose stores would move. Raises OperatorFault, and changes nothing."""
    move = _store_move(_checked_plan(url, config, data), url, report=lambda _line: None)
    move.check(joins=joins)
    return [store.name for store in move.stores]


def move_stores(
    url: str, config: Path, data: Path | None, report: Callable[[str], None], *, joins: bool
) -> None:
    """Raises OperatorFault. Repeating it finishes a move that was interrupted."""
    plan = _checked_plan(url, config, data)
    with closing(_lock(Path(plan.settings.data_dir))):
        move = _store_move(plan, url, report)
        move.run(joins=joins)
        _name_database(config, url)
    for store in move.stores:
        for note in store.notes:
            report(f"{store.name}: {note}")
    report(f"{config} now names {postgres.address(url)}. Start the services and take a backup.")
    report("Then delete the former stores, which hold personal data:")
    for store in move.stores:
        report(f"  {moved_path(store.path)}")


def _checked_plan(url: str, config: Path, data: Path | None) -> ProcessPlan:
    if not postgres.is_postgres(url):
        raise OperatorFault("the URL must be postgresql://USER@HOST/NAME")
    plan = _plan(config, data)
    directory, named_url = Path(plan.settings.data_dir), plan.settings.database
    if plan.is_drill:
        raise OperatorFault(f"{directory} is a restore drill's, which reaches no other database")
    if named_url and postgres.address(named_url) != postgres.address(url):
        raise OperatorFault(f"{config} names another database: {postgres.address(named_url)}")
    if not is_dir(directory):
        raise OperatorFault(f"{directory} does not exist; give the services' directory as --data")
    return plan


def _store_move(plan: ProcessPlan, url: str, report: Callable[[str], None]) -> StoreMove:
    move = StoreMove(plan, url, report)
    if not move.stores:
        directory = plan.settings.data_dir
        raise OperatorFault(f"{directory} has no SQLite store; check data_dir or --data")
    for store in move.stores:
        if not plan.services[store.name].schema:
            raise OperatorFault(f"the {store.name} service declares no `schema` to move by")
    return move


def _plan(config: Path, data: Path | None) -> ProcessPlan:
    """The plan of all services that have a database."""
    table = load(config, dict[str, Any])
    if data:
        table["data_dir"] = str(data.resolve())
    installed = {name: load_service(name) for name in service_names()}
    services = {name: service for name, service in installed.items() if service.has_database}
    return make_plan(services, table, config.parent, str(config))


def _lock(directory: Path) -> DirectoryLock:
    try:
        return DirectoryLock(directory)
    except OperatorFault as error:
        if isinstance(error.__cause__, OSError):
            raise
        raise OperatorFault(f"services are running in {directory}; stop them first") from error


def _name_database(config: Path, url: str) -> None:
    """Set the shared database, and drop the settings that kept a service on SQLite."""
    try:
        with edited(config, check=lambda draft: _plan(draft, None)) as document:
            for name in service_names():
                table = document.get(name, {})
                if "database" in table and not postgres.is_postgres(table["database"]):
                    del table["database"]
            document["database"] = url
    except OSError as error:
        raise OperatorFault(
            f"the stores have moved, but {config} cannot be written: {error.strerror}. "
            "Repeat this command with the right to write it"
        ) from error
