"""The configuration of a service process: shared keys, and one table per service."""

from __future__ import annotations

import tomllib
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Annotated, Any, NamedTuple

import msgspec

from exchange.config.address import parse_address
from exchange.config.cold_config import ColdConfig
from exchange.config.node_config import TlsConfig
from exchange.config.tracing_config import TracingConfig, check_tracing
from exchange.errors import OperatorFault
from exchange.files import documents, postgres
from exchange.services.runtime.definition import Service, load_service, service_names
from exchange.services.runtime.drill import is_drill, isolate
from exchange.services.runtime.ipc.copies import SharedListener
from exchange.services.runtime.ipc.shared_memory import SharedMemory


class ClusterAccess(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """How the services authenticate to the cluster, as an operator or a user with role service.

    Attributes:
        token_file: holds a bearer token or KEY:SECRET.
        ca_file: the authority of the nodes' certificates; turns TLS on.
        certificate_file, key_file: a client certificate.
    """

    token_file: str = ""
    ca_file: str = ""
    certificate_file: str = ""
    key_file: str = ""


class PublicTls(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The certificate of web, FIX and ITCH, such as one that browsers trust.

    Attributes:
        certificate_file, key_file: the chain and its key; "" = those of `tls`.
    """

    certificate_file: str = ""
    key_file: str = ""


class Settings(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The configuration of one `exchange service run`.

    Relative paths start at the configuration file's directory.

    Attributes:
        endpoints: HOST:PORT of every data node, as a list or with commas.
        data_dir: holds one directory per service. Only one process can use it.
        advertise_host: the name under which clients reach this host; "" = the listening address.
        metrics_listen: HOST:PORT of /metrics and /healthz; "" = none.
        grpc_listen: HOST:PORT of a service's gRPC API, by service; default: a free loopback port.
        free_ports: a listener without a configured address takes a free port instead of its usual
            one, and keeps it. `exchange up --port 0` sets this.
        database_timeout_s: a write fails once PostgreSQL is silent for this long, a query after 4
            times and a migration after 40 times as long.
        companions: a process that runs `web` or `fix` also runs `orders`, which they ask for fills
            and past orders. Turn it off where another process runs `orders`.
        split: run one process per role, not one in all. `exchange up` does, unless it is false.
        consumer_processes: how many the event consumers get with `split`; 0 = one per two cores,
            up to 4.
        personal_data_key_file: encrypts the personal data in the services' databases; "" = none.
        former_personal_data_key_file: the key that is being replaced or removed.
        cluster: credentials for the cluster.
        tls: for the services' listeners, from the nodes' authority. Required beyond loopback.
        public_tls: replaces that certificate for web, FIX and ITCH.
        cold_storage: moves old audit, order and clearing data to S3.
        database: a PostgreSQL URL for every service whose table does not set its own `database`.
    """

    endpoints: str | tuple[str, ...] = "127.0.0.1:7001"
    data_dir: str = "var/services"
    advertise_host: str = ""
    metrics_listen: str = ""
    grpc_listen: dict[str, str] = {}
    database_timeout_s: Annotated[float, msgspec.Meta(ge=0.1, le=86_400)] = 15.0
    companions: bool = True
    split: bool = False
    consumer_processes: Annotated[int, msgspec.Meta(ge=0, le=64)] = 0
    personal_data_key_file: str = ""
    former_personal_data_key_file: str = ""
    cluster: ClusterAccess = ClusterAccess()
    tls: TlsConfig = TlsConfig()
    tracing: TracingConfig = TracingConfig()
    free_ports: bool = False
    public_tls: PublicTls = PublicTls()
    cold_storage: ColdConfig = ColdConfig()
    database: str = ""


class ProcessPlacement(NamedTuple):
    """A service process's place among several that share one data directory.

    Their parent holds its lock.

    Attributes:
        instance: of the directory; leases are held under it.
        is_first: it is listed under `instance` itself, and serves the metrics of all.
        services: of all the processes.
        boards: where each role posts its metrics; empty without `metrics_listen`.
        copies: None unless other processes run the same service.
    """

    instance: str
    role: str
    is_first: bool
    services: frozenset[str]
    boards: Mapping[str, SharedMemory]
    copies: SharedListener | None


class ProcessPlan(NamedTuple):
    """The services that a process runs, and their resolved settings.

    `settings` also has an attribute with each service's table.

    `explicit` has the keys that those tables set, as SERVICE.KEY.
    """

    services: Mapping[str, Service]
    settings: Settings
    base: Path
    placement: ProcessPlacement | None = None
    explicit: frozenset[str] = frozenset()
    is_drill: bool = False

    @property
    def web_processes(self) -> int:
        """How many processes serve the web port."""
        return getattr(self.settings, "web").processes if "web" in self.services else 0  # noqa: B009


def make_plan(
    services: Mapping[str, Service], table: Mapping[str, Any], base: Path, source: str = "settings"
) -> ProcessPlan:
    """Check a configuration, including the tables of services that run elsewhere."""
    plan = _checked(services, table, base, source)
    if is_drill(plan.settings.data_dir):
        table, stopped = isolate(table, Path(plan.settings.data_dir))
        services = {name: one for name, one in services.items() if name not in stopped}
        return _checked(services, table, base, source)._replace(is_drill=True)
    return plan


def _checked(
    services: Mapping[str, Service], table: Mapping[str, Any], base: Path, source: str
) -> ProcessPlan:
    known = {name: load_service(name) for name in service_names() if name in table} | {**services}
    fields = [(name, service.config, None) for name, service in known.items()]
    kind: Any = msgspec.defstruct("Settings", fields, bases=(Settings,))
    try:
        settings: Settings = documents.convert({name: {} for name in known} | {**table}, kind)
    except OperatorFault as error:
        raise OperatorFault(f"{source}: {error}") from error
    check_tracing(settings.tracing)
    settings.cold_storage.check()
    for name, address in settings.grpc_listen.items():
        if name not in known:
            load_service(name)
        parse_address(f"grpc_listen.{name}", address)
    placed: dict[str, Any] = {"data_dir": str(base / settings.data_dir)}
    for key in ("cluster", "tls", "public_tls"):
        part = getattr(settings, key)
        if bool(part.certificate_file) != bool(part.key_file):
            raise OperatorFault(f"{source}: give both {key}.certificate_file and {key}.key_file")
        files = msgspec.structs.asdict(part).items()
        placed[key] = type(part)(**{name: str(base / path) for name, path in files if path})
    explicit = frozenset(f"{name}.{key}" for name in known for key in table.get(name, ()))
    if settings.database and not postgres.is_postgres(settings.database):
        raise OperatorFault(
            f"{source}: database must be postgresql://USER@HOST/NAME; leave it out for SQLite"
        )
    for name, service in known.items():
        if settings.database and service.has_database and f"{name}.database" not in explicit:
            config = getattr(settings, name)
            placed[name] = msgspec.structs.replace(config, database=settings.database)
    return ProcessPlan(
        services, msgspec.structs.replace(settings, **placed), base, explicit=explicit
    )


def apply_overrides(table: dict[str, Any], overrides: Sequence[str]) -> None:
    """Apply KEY=VALUE pairs with dotted keys. A value that is not TOML is taken as a string."""
    for override in overrides:
        key, equals, text = override.partition("=")
        *parents, last = key.strip().split(".")
        place: Any = table
        for parent in parents:
            place = place.setdefault(parent, {}) if isinstance(place, dict) else None
        if not equals or not isinstance(place, dict):
            raise OperatorFault(f"--set {override!r} must look like web.listen=127.0.0.1:8080")
        try:
            place[last] = tomllib.loads(f"value = {text}")["value"]
        except tomllib.TOMLDecodeError:
            place[last] = text.strip()
