"""The services' folder of a new venue: certificates, keys and services.toml."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import tomli_w

from cli.deployment.mail_server import PASSWORD_FILE, MailServer
from cli.deployment.object_store import ObjectStore
from cli.local.cluster_files import PKI_DIR
from cli.local.host_files import MASTER_KEY, listen_address
from cli.security import pki
from exchange.config.address import join_address
from exchange.config.cluster_config import ClusterNode
from exchange.files.documents import convert, load
from exchange.files.text import replace_text
from exchange.services.identity.config import Config as IdentityConfig
from exchange.venue.document import TEMPLATES
from storage.durable import copy_durably, make_directory, write_durably
from storage.encryption.master_key import master_key
from storage.presence import exists

FOLDER, GATEWAY, PERSONAL_KEY = "services", "gateway", "personal.key"
WEB_PORT, FIX_PORT, METRICS_PORT, FIRST_API_PORT = 8443, 9878, 9200, 7401
WITH_API = (
    *("algos", "audit", "backup", "clearing", "consolidator", "fix", "funding", "history"),
    *("identity", "marketdata", "orders", "reporting", "surveillance"),
)


def data_endpoints(nodes: Sequence[ClusterNode]) -> str:
    """The API endpoints of the nodes that have a market."""
    return ",".join(node.api for node in nodes if node.kind != "arbiter")


def write_keys(venue: Path, addresses: Sequence[str]) -> None:
    """Make the folder, with a certificate for listeners at these addresses."""
    authority, folder = venue / PKI_DIR, venue / FOLDER
    pki.issue(authority, pki.OPERATOR, "services")
    pki.issue(authority, pki.SERVICE, GATEWAY, addresses=addresses)
    make_directory(folder, pki.DIRECTORY_MODE)
    for name in ("ca.pem", "crl.pem", "services.pem", "services.key", "gateway.pem", "gateway.key"):
        copy_durably(authority / name, folder / name)
    master_key(str(folder / PERSONAL_KEY)).generate()


def gateway_names(hosts: Sequence[str], public: Sequence[str]) -> list[str]:
    """The names that the certificate of the services' listeners has."""
    return list(dict.fromkeys([*hosts, *public, "localhost", "127.0.0.1"]))


def write_services(
    venue: Path,
    nodes: Sequence[ClusterNode],
    host: str,
    public: Sequence[str],
    s3: ObjectStore | None,
    *,
    further_hosts: Sequence[str] = (),
    database: str = "",
    is_proxied: bool = False,
    mail: MailServer | None = None,
    template: str = "",
) -> None:
    """The folder for all services, which members may also know by `public` names.

    With `further_hosts`, the installer adds each host's `advertise_host`.
    """
    hosts = [host, *further_hosts]
    write_keys(venue, gateway_names(hosts, public))
    if exists(venue / MASTER_KEY):  # for backups
        copy_durably(venue / MASTER_KEY, venue / FOLDER / MASTER_KEY)

    def listen(port: int) -> str:
        return listen_address(join_address(host, port))

    web: dict[str, object] = {"listen": listen(WEB_PORT), "hosts": list(public)}
    if is_proxied:
        web |= {"public_url": f"https://{public[0]}", "proxy_hosts": ["localhost", *hosts]}
    settings = {
        "endpoints": data_endpoints(nodes),
        "data_dir": "data",
        "split": True,
        **({} if further_hosts else {"advertise_host": host}),
        "metrics_listen": listen(METRICS_PORT),
        "personal_data_key_file": PERSONAL_KEY,
        **({"database": database} if database else {}),
        "cluster": {
            "ca_file": "ca.pem",
            "certificate_file": "services.pem",
            "key_file": "services.key",
        },
        "tls": {
            "certificate_file": "gateway.pem",
            "key_file": "gateway.key",
            "client_ca_file": "ca.pem",
        },
        "grpc_listen": {name: listen(port) for port, name in enumerate(WITH_API, FIRST_API_PORT)},
        "web": web,
        "fix": {"listen": listen(FIX_PORT), "fsync": True},
        **_customer_tables(template, mail, public),
        **(s3.service_tables() if s3 else {}),
    }
    if mail:
        convert(settings["identity"], IdentityConfig)
    if mail and mail.password:
        replace_text(venue / FOLDER / PASSWORD_FILE, mail.password + "\n")
    write_durably(venue / FOLDER / "services.toml", tomli_w.dumps(settings).encode())


def _customer_tables(
    template: str, mail: MailServer | None, public: Sequence[str]
) -> dict[str, dict[str, Any]]:
    """The settings for mail, and those that go with the venue template `public`."""
    tables: dict[str, dict[str, Any]] = {}
    if template == "public":
        defaults = load(TEMPLATES / "public-services.toml", dict)
        tables = {name: defaults[name] for name in ("identity", "funding")}
        del tables["identity"]["mailbox"]
        if not mail:
            del tables["identity"]["sign_up"]
    if mail:
        identity = tables.setdefault("identity", {})
        identity |= {"console_url": f"https://{public[0]}", "smtp": mail.settings}
    return tables
