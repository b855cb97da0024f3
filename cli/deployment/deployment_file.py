"""deployment.toml, which says what runs on which host of a venue, besides its nodes."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import msgspec
import tomli_w

from cli.security.pki import DNS_NAME
from exchange.errors import OperatorFault
from exchange.files.documents import load
from exchange.files.text import replace_text
from exchange.model.notation.ip_addresses import is_ip_address
from storage.presence import exists

DEPLOYMENT_FILE = "deployment.toml"
INSTALLED_FILE = "installed.toml"
"""The deployment as `exchange install` has last started it."""
FIRST_INSTALL_FILE = "installing"
"""Exists while the first `exchange install` of an empty venue is unfinished."""
KEEP_DAYS = 30
LETS_ENCRYPT = "https://acme-v02.api.letsencrypt.org/directory"
DATABASE_HOSTS = 3
_SETTINGS = "services/services.toml"
_HEADINGS = {
    DEPLOYMENT_FILE: "# What runs where. After a change, run `exchange install`.\n",
    INSTALLED_FILE: "# What `exchange install` has installed. Do not edit or delete it.\n",
}


class Deployment(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The hosts of a venue's services, database and HTTPS proxy, and where its backups go.

    Attributes:
        services: each runs all services, and makes a nightly backup.
        database: three hosts for PostgreSQL, Patroni and etcd; none if the cluster is not ours.
        public_names: the DNS names that customers use.
        acme_server: issues the certificates of Caddy, on each host of the services; "" = no Caddy.
        backups: s3://BUCKET/PREFIX; "" = the disk of each host of the services.
        keep_days: older backups are deleted; 0 = none is.
        s3_endpoint: URL of an S3 server other than AWS.
    """

    services: tuple[str, ...] = ()
    database: tuple[str, ...] = ()
    public_names: tuple[str, ...] = ()
    acme_server: str = ""
    backups: str = ""
    keep_days: Annotated[int, msgspec.Meta(ge=0, le=36_500)] = KEEP_DAYS
    s3_endpoint: str = ""

    def __post_init__(self) -> None:
        for key in "services", "database", "public_names":
            _check_names(key, getattr(self, key))
        if self.database and len(self.database) != DATABASE_HOSTS:
            raise ValueError(f"database needs {DATABASE_HOSTS} hosts; got {len(self.database)}")
        if self.acme_server and not self.public_names:
            raise ValueError("acme_server needs public_names")
        for key, scheme in ("acme_server", "https://"), ("backups", "s3://"):
            url = getattr(self, key)
            if url and (not url.startswith(scheme) or len(url.split()) > 1):
                raise ValueError(f"{key} {url!r} must be a URL that starts with {scheme}")

    def save(self, venue: Path, name: str = DEPLOYMENT_FILE) -> None:
        replace_text(venue / name, _HEADINGS[name] + tomli_w.dumps(msgspec.to_builtins(self)))


def _check_names(key: str, names: tuple[str, ...]) -> None:
    for name in names:
        if "*" in name or not (DNS_NAME.fullmatch(name) or is_ip_address(name)):
            raise ValueError(f"{name!r} is not an IP address or DNS name in lower case, in {key}")
        if names.count(name) > 1:
            raise ValueError(f"{key} names {name} twice")


def read_deployment(venue: Path) -> Deployment:
    """That of a directory from `exchange init`. Raises OperatorFault."""
    if exists(venue / DEPLOYMENT_FILE):
        return load(venue / DEPLOYMENT_FILE, Deployment)
    deployment = advertised_deployment(venue)
    if exists(venue / _SETTINGS) and not deployment.services:
        raise OperatorFault(f"{venue} has no {DEPLOYMENT_FILE}, and {_SETTINGS} no advertise_host")
    return deployment


def advertised_deployment(venue: Path) -> Deployment:
    """The one host that services.toml names, if any. Releases before 0.5.0 wrote nothing else."""
    settings = load(venue / _SETTINGS, dict) if exists(venue / _SETTINGS) else {}
    host = settings.get("advertise_host")
    return Deployment(services=(host,) if host else ())


def read_installed(venue: Path) -> Deployment | None:
    """None if `exchange install` has never started the venue. Raises OperatorFault."""
    path = venue / INSTALLED_FILE
    return load(path, Deployment) if exists(path) else None


def begin_first_install(venue: Path) -> None:
    replace_text(venue / FIRST_INSTALL_FILE, "The first `exchange install` is unfinished.\n")


def is_first_install(venue: Path) -> bool:
    return exists(venue / FIRST_INSTALL_FILE)


def record_installed(venue: Path, deployment: Deployment) -> None:
    deployment.save(venue, INSTALLED_FILE)
    (venue / FIRST_INSTALL_FILE).unlink(missing_ok=True)
