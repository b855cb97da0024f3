"""What a service declares, and how its `exchange/services/NAME/service.py` is loaded."""

from __future__ import annotations

import importlib
import importlib.util
from collections.abc import Callable, Collection, Coroutine, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

import msgspec

from exchange.config.installed_services import service_names as service_names  # noqa: PLC0414
from exchange.errors import OperatorFault
from exchange.files.extras import install_hint
from exchange.model.venue.findings import Finding


class NoConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The empty configuration of a service that has no settings."""


@dataclass(frozen=True)
class Service:
    """The definition of a service: its `run` function, configuration type and summary.

    A service module exports it as `SERVICE`.

    Attributes:
        run: takes a Context and runs until cancelled. After an exception it is called again.
        config: its table in the configuration file.
        summary: one line for `exchange service list`.
        default: whether `exchange up` starts it.
        if_configured: `exchange up` starts it if the configuration has its table.
        extra: the package extras that install its dependencies.
        needs: the modules that those provide.
        spans: on a sharded venue it runs on the home shard and covers all; else once per shard.
        companions: services that it asks, which run beside it unless a setting says otherwise.
        rebuilds: it answers `exctl service rebuild`.
        survives_forks: it keeps running at a fork; other services are restarted.
        rewind: gives a checkpoint's state as of an earlier event; by default it starts empty.
        rereads_config: it keeps running when an edition changes its table; others are restarted.
        review: takes a Context and gives what `exctl doctor` should list about its configuration.
        keeps_originals: although it `rebuilds`, its store also has data that no event gives back.
        store_moves: although it takes no lease, a copy of its store replaces the original.
        schema: the module with its store's MIGRATIONS, for `exchange service move-stores`.
        before_move: takes a MovingStore, and adds what the service keeps beside the store.
        splits: although it `spans`, a copy also runs on each other shard and covers that one; see
            `Context.is_shard_copy`. Without `spans`, it runs only as such a copy.
        stateless_copies: those copies store nothing.
        handed_over: takes a connection to the home copy's store, and gives the numbers of the
            shards whose copies have rows that it lacks. A backup needs those stores too.
    """

    run: Callable[[Any], Coroutine[Any, Any, None]]
    config: type[msgspec.Struct] = NoConfig
    summary: str = ""
    default: bool = False
    extra: str = ""
    needs: tuple[str, ...] = ()
    spans: bool = False
    companions: tuple[str, ...] = ()
    rebuilds: bool = False
    survives_forks: bool = False
    rewind: Callable[[bytes, int], bytes] | None = None
    if_configured: bool = False
    rereads_config: bool = False
    review: Callable[[Any], Iterable[Finding]] | None = None
    keeps_originals: bool = False
    store_moves: bool = False
    schema: str = ""
    before_move: Callable[[Any], None] | None = None
    splits: bool = False
    stateless_copies: bool = False
    handed_over: Callable[[Any], Iterable[int]] | None = None

    @property
    def runs_per_shard(self) -> bool:
        """Whether it runs on the shards other than home."""
        return self.splits or not self.spans

    @property
    def has_database(self) -> bool:
        """Whether its table has a `database` setting, which the top-level one is the default of."""
        return "database" in self.config.__struct_fields__

    @property
    def stores_per_shard(self) -> bool:
        """Whether it `splits`, and its copies have state to back up and rebuild."""
        return self.splits and not self.stateless_copies

    def missing(self) -> str:
        """How to install what it lacks; "" if nothing."""
        absent = [name for name in self.needs if importlib.util.find_spec(name) is None]
        install = install_hint(self.extra)
        return f"needs {', '.join(absent)}: {install}" if absent else ""


def load_service(name: str) -> Service:
    """Import a service's definition. Raises OperatorFault for an unknown name."""
    if name not in service_names():
        raise OperatorFault(f"no service is named {name!r}; there are {', '.join(service_names())}")
    service: Service = importlib.import_module(f"exchange.services.{name}.service").SERVICE
    return service


def choose_services(
    names: Sequence[str], *, per_shard: bool = False, tables: Collection[str] = ()
) -> tuple[dict[str, Service], list[str]]:
    """The named services, or the default ones with one note on all that are not installed."""
    wanted = " ".join(names).replace(",", " ").lower().split()
    chosen, notes = {}, {}
    for name in wanted or service_names():
        service = load_service(name)
        is_usual = service.default or (service.if_configured and name in tables)
        if wanted or (is_usual and not (per_shard and not service.runs_per_shard)):
            if missing := service.missing():
                notes[name] = f"the {name} service {missing}"
            elif per_shard and service.splits and not wanted:
                chosen[name] = replace(service, spans=False)  # its home copy runs elsewhere
            else:
                chosen[name] = service
    if wanted and notes:
        raise OperatorFault("; ".join(notes.values()))
    return chosen, [_skipped_note(notes)] if notes else []


def _skipped_note(names: Collection[str]) -> str:
    console = ", so there is no console" if "web" in names else ""
    return (
        f"packages are missing for these services{console}: {', '.join(names)}. "
        f"To add them: {install_hint('all')}"
    )


def companions_of(services: Mapping[str, Service]) -> tuple[dict[str, Service], list[str]]:
    """What the services need beside them, with a note on each that is not installed."""
    names = sorted({x for each in services.values() for x in each.companions} - services.keys())
    found = {name: load_service(name) for name in names}
    notes = {name: why for name, each in found.items() if (why := each.missing())}
    installed = {name: each for name, each in found.items() if name not in notes}
    return installed, [f"the {name} service {why}" for name, why in notes.items()]
