"""The services' folder of a new venue: certificates, keys and services.toml."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import tomli_w

from cli.deployment.object_store import ObjectStore
from cli.local.cluster_files import PKI_DIR
from cli.local.host_files import listen_address
from cli.security import pki
from exchange.config.address import join_address
from exchange.config.cluster_config import ClusterNode
from storage.durable import copy_durably, make_directory, write_durably
from storage.encryption.master_key import master_key

FOLDER, GATEWAY, PERSONAL_KEY = "services", "gateway", "personal.key"
KEEP_DAYS = 30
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


def write_services(
    venue: Path,
    nodes: Sequence[ClusterNode],
    host: str,
    public: Sequence[str],
    s3: ObjectStore | None,
) -> None:
    """The folder for all services on one host, which members may also know by `public` names."""
    write_keys(venue, list(dict.fromkeys([host, *public, "localhost", "127.0.0.1"])))

    def listen(port: int) -> str:
        return listen_address(join_address(host, port))

    settings = {
        "endpoints": data_endpoints(nodes),
        "data_dir": "data",
        "split": True,
        "advertise_host": host,
        "metrics_listen": listen(METRICS_PORT),
        "personal_data_key_file": PERSONAL_KEY,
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
        "web": {"listen": listen(WEB_PORT), "hosts": list(public)},
        "fix": {"listen": listen(FIX_PORT), "fsync": True},
        **(s3.service_tables() if s3 else {}),
    }
    write_durably(venue / FOLDER / "services.toml", tomli_w.dumps(settings).encode())
