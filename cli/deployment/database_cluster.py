"""PostgreSQL on three hosts, with Patroni and etcd, in strict synchronous mode.

PostgreSQL has a certificate authority of its own, because members hold certificates of the venue's.
etcd has another, because it admits every certificate of its authority, and whoever can write to it
controls PostgreSQL's settings.
"""

from __future__ import annotations

import hmac
import json
from collections.abc import Sequence
from pathlib import Path
from shlex import quote
from urllib.parse import urlencode

from cli.deployment.host_parts import SCRIPTS, STATE, HostPart, folder_files, read_texts, unit_file
from cli.local.host_files import listen_address
from cli.security import pki
from exchange.config.address import join_address
from storage.presence import exists

PKI_DIR, ETCD_PKI_DIR = "database-pki", "etcd-pki"
SERVER, CLIENT, SCRAPER = "database", "services", "prometheus"
ETCD, POSTGRESQL = "etcd", "postgresql"
POSTGRESQL_PORT, PATRONI_PORT = 5432, 8008
ETCD_PORT, ETCD_PEER_PORT = 2379, 2380
BOOTSTRAP_MARK = f"{STATE}/{ETCD}/new-cluster"
"""Lets an empty member of etcd found the cluster. Without it, the member joins the others."""
COMMIT_GATE = Path(__file__).with_name("commit_gate.py")

_CLIENT_FILES = {
    "sslrootcert": ("database-ca.pem", "ca.pem"),
    "sslcert": ("database.pem", f"{CLIENT}.pem"),
    "sslkey": ("database.key", f"{CLIENT}.key"),
}
"""By libpq's parameter: the name in the services' folder, and that in the authority's."""

_BOOTSTRAP_SQL = """CREATE ROLE lockstep LOGIN IN ROLE pg_monitor;
CREATE DATABASE lockstep OWNER lockstep;
"""

_LOGINS = (
    "local all postgres peer",
    "local replication replicator peer map=lockstep",
    "hostssl replication replicator all cert map=lockstep",
    "hostssl postgres postgres all cert map=lockstep",
    "hostssl lockstep lockstep all cert map=lockstep",
)
_ROLES_OF_CERTIFICATES = (
    "lockstep postgres replicator",
    f"lockstep {pki.SERVICE}:{SERVER} replicator",
    f"lockstep {pki.SERVICE}:{SERVER} postgres",
    f"lockstep {pki.OPERATOR}:{CLIENT} lockstep",
)

CLUSTER_SETTINGS = {
    "ttl": 20,
    "loop_wait": 2,
    "retry_timeout": 8,
    "synchronous_mode": True,
    "synchronous_mode_strict": True,
    # Only the synchronous standby may be promoted, and it has every confirmed commit. Patroni would
    # also refuse it for lagging by uncommitted writes.
    "maximum_lag_on_failover": 2**63 - 1,
    # Fail over instead of restarting a crashed primary. After a restart, Patroni would promote no
    # standby for some seconds, just when that host may fail again.
    # release-leader.sh does the same for a crash of Patroni itself.
    "primary_start_timeout": 0,
    "failsafe_mode": True,
    "postgresql": {
        "use_pg_rewind": True,
        "parameters": {
            "max_connections": 300,
            # Commits wait this long for a silent standby, before Patroni names the other.
            "wal_sender_timeout": "8s",
            "wal_receiver_timeout": "8s",
            "max_slot_wal_keep_size": "8GB",
        },
    },
}


def ensure_certificates(venue: Path, hosts: Sequence[str], *, is_new: bool) -> None:
    """Make those that are missing; the authorities only for a new database. Raises PkiError."""
    for folder, clients in (PKI_DIR, [CLIENT]), (ETCD_PKI_DIR, []):
        if is_new and not exists(venue / folder):
            pki.init(venue / folder, [], operators=clients)
    names = [*hosts, "localhost", "127.0.0.1"]
    pki.ensure_service(venue / PKI_DIR, SERVER, names)
    pki.ensure_service(venue / PKI_DIR, SCRAPER, [])
    pki.ensure_service(venue / ETCD_PKI_DIR, ETCD, names)


def database_url(hosts: Sequence[str]) -> str:
    """The services' URL, which finds the primary among the hosts."""
    parameters = [("host", join_address(host, POSTGRESQL_PORT)) for host in hosts]
    parameters += [("target_session_attrs", "read-write"), ("connect_timeout", "2")]
    parameters.append(("sslmode", "verify-full"))
    parameters += [(key, f"{STATE}/services/{name}") for key, (name, _) in _CLIENT_FILES.items()]
    return f"postgresql://lockstep@/lockstep?{urlencode(parameters, safe=':/')}"


def client_files(venue: Path) -> dict[str, str]:
    """The certificates that `database_url` names, by their name in the services' folder."""
    authority = venue / PKI_DIR
    return {
        name: (authority / source).read_text("utf-8") for name, source in _CLIENT_FILES.values()
    }


def database_parts(venue: Path, host: str, hosts: Sequence[str]) -> list[HostPart]:
    """The members of etcd and Patroni on one of the hosts."""
    certificates = read_texts(venue / PKI_DIR, ["ca.pem", f"{SERVER}.pem", f"{SERVER}.key"])
    # A renewal keeps the authority's key, so the members agree on this while they are restarted.
    password = hmac.new((venue / PKI_DIR / "ca.key").read_bytes(), b"patroni", "sha256").hexdigest()
    etcd_certificates = read_texts(venue / ETCD_PKI_DIR, [f"{ETCD}.pem", f"{ETCD}.key"])
    etcd_certificates["etcd-ca.pem"] = (venue / ETCD_PKI_DIR / "ca.pem").read_text("utf-8")
    etcd_files = etcd_certificates | {
        "etcd.env": _etcd_environment(host, hosts),
        "start.sh": (SCRIPTS / "start-etcd.sh").read_text("utf-8"),
    }
    patroni_files = certificates | {
        **etcd_certificates,
        "patroni.yml": json.dumps(_patroni_settings(host, hosts, password), indent=2) + "\n",
        "bootstrap.sql": _BOOTSTRAP_SQL,
        "start.sh": (SCRIPTS / "start-postgresql.sh").read_text("utf-8"),
        "commit_gate.py": COMMIT_GATE.read_text("utf-8"),
        "release-leader.sh": (SCRIPTS / "release-leader.sh").read_text("utf-8"),
    }
    return [
        _part(ETCD, "etcd", etcd_files, ("etcd-server", "etcd-client")),
        _part(POSTGRESQL, "postgres", patroni_files, ("postgresql", "python3-etcd", "patroni")),
    ]


def _part(name: str, user: str, texts: dict[str, str], packages: tuple[str, ...]) -> HostPart:
    unit = f"lockstep-{name}.service"
    return HostPart(name, unit, user, (unit_file(unit), *folder_files(name, user, texts)), packages)


def _member_name(host: str, hosts: Sequence[str]) -> str:
    return f"db{hosts.index(host) + 1}"


def _url(host: str, port: int) -> str:
    return f"https://{join_address(host, port)}"


def _etcd_environment(host: str, hosts: Sequence[str]) -> str:
    folder = f"{STATE}/{ETCD}"

    def listen(port: int) -> str:
        return f"https://{listen_address(join_address(host, port))}"

    members = [f"{_member_name(peer, hosts)}={_url(peer, ETCD_PEER_PORT)}" for peer in hosts]
    variables = {
        "OTHER_MEMBERS": ",".join(_url(peer, ETCD_PORT) for peer in hosts if peer != host),
        "ETCD_NAME": _member_name(host, hosts),
        "ETCD_DATA_DIR": f"{folder}/data",
        "ETCD_INITIAL_CLUSTER": ",".join(members),
        "ETCD_INITIAL_CLUSTER_TOKEN": "lockstep",
        "ETCD_LISTEN_CLIENT_URLS": listen(ETCD_PORT),
        "ETCD_LISTEN_PEER_URLS": listen(ETCD_PEER_PORT),
        "ETCD_ADVERTISE_CLIENT_URLS": _url(host, ETCD_PORT),
        "ETCD_INITIAL_ADVERTISE_PEER_URLS": _url(host, ETCD_PEER_PORT),
        "ETCD_PRE_VOTE": "true",
        # Patroni writes every few seconds, and etcd stops at 2 GB of history.
        "ETCD_AUTO_COMPACTION_RETENTION": "1",
        "ETCD_LOGGER": "zap",
    }
    for prefix in "ETCD_", "ETCD_PEER_":
        variables[f"{prefix}CERT_FILE"] = f"{folder}/{ETCD}.pem"
        variables[f"{prefix}KEY_FILE"] = f"{folder}/{ETCD}.key"
        variables[f"{prefix}TRUSTED_CA_FILE"] = f"{folder}/etcd-ca.pem"
        variables[f"{prefix}CLIENT_CERT_AUTH"] = "true"
    return "".join(f"{name}={quote(value)}\n" for name, value in variables.items())


def _patroni_settings(host: str, hosts: Sequence[str], password: str) -> dict[str, object]:
    folder = f"{STATE}/{POSTGRESQL}"
    ca, cert, key = (f"{folder}/{name}" for name in ("ca.pem", f"{SERVER}.pem", f"{SERVER}.key"))
    peer_login = {"sslmode": "verify-full", "sslrootcert": ca, "sslcert": cert, "sslkey": key}
    return {
        "scope": "lockstep",
        "name": _member_name(host, hosts),
        "log": {"level": "WARNING"},
        # An old primary has no synchronous standby, so it commits nothing.
        "watchdog": {"mode": "off"},
        "restapi": {
            "listen": listen_address(join_address(host, PATRONI_PORT)),
            "connect_address": join_address(host, PATRONI_PORT),
            "cafile": ca,
            "certfile": cert,
            "keyfile": key,
            "verify_client": "required",
            # Prometheus and the services have certificates too, and may only read.
            "authentication": {"username": "patroni", "password": password},
        },
        "ctl": {"cacert": ca, "certfile": cert, "keyfile": key},
        "etcd3": {
            # With only its own member, it never waits for a lost host, and its metrics show
            # whether that member works.
            "hosts": [join_address("localhost", ETCD_PORT)],
            "use_proxies": True,
            "protocol": "https",
            "cacert": f"{folder}/etcd-ca.pem",
            "cert": f"{folder}/{ETCD}.pem",
            "key": f"{folder}/{ETCD}.key",
        },
        "bootstrap": {
            "dcs": CLUSTER_SETTINGS,
            "initdb": [{"encoding": "UTF8"}, {"locale": "C.UTF-8"}, "data-checksums"],
            "post_bootstrap": f"psql --set ON_ERROR_STOP=1 --file {folder}/bootstrap.sql",
        },
        "postgresql": {
            "listen": listen_address(join_address(host, POSTGRESQL_PORT)),
            "connect_address": join_address(host, POSTGRESQL_PORT),
            "data_dir": f"{folder}/data",
            "pgpass": f"{folder}/pgpass",
            "basebackup": {"checkpoint": "fast"},
            "use_unix_socket": True,
            "use_unix_socket_repl": True,
            "authentication": {
                "superuser": {"username": "postgres", **peer_login},
                "replication": {"username": "replicator", **peer_login},
            },
            "parameters": {
                "ssl": "on",
                "ssl_ca_file": ca,
                "ssl_cert_file": cert,
                "ssl_key_file": key,
                "ssl_min_protocol_version": "TLSv1.3",
                "unix_socket_directories": "/run/postgresql",
            },
            "pg_hba": _LOGINS,
            "pg_ident": _ROLES_OF_CERTIFICATES,
        },
    }
