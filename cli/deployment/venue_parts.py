"""The parts of each host, from a directory that `exchange init` wrote."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path

from cli.deployment import database_cluster
from cli.deployment.deployment_file import Deployment
from cli.deployment.host_parts import (
    LOCKSTEP_USER,
    PUBLIC,
    STATE,
    UNIT_DIRECTORY,
    HostFile,
    HostPart,
    folder_files,
    unit_file,
)
from cli.deployment.https_proxy import proxy_part
from cli.deployment.object_store import ENVIRONMENT_FILE
from cli.deployment.service_files import FOLDER, GATEWAY, data_endpoints, gateway_names
from cli.local.cluster_files import PKI_DIR
from cli.local.host_files import MASTER_KEY
from cli.security import pki
from exchange.config.address import parse_address
from exchange.config.cluster_config import ClusterNode
from exchange.config.node_config import NodeConfig, load_config
from exchange.errors import OperatorFault
from exchange.files.documents import load
from exchange.files.text import read_text
from storage.presence import exists, is_file

S3_ENVIRONMENT = f"/etc/lockstep/{ENVIRONMENT_FILE}"
INSTALLED_MASTER_KEY = f"/etc/lockstep/{MASTER_KEY}"
"""Outside /var/lib/lockstep, so that a data volume or its snapshot does not hold its own key."""
BACKUP_UNIT, BACKUP_TIMER = "lockstep-backup.service", "lockstep-backup.timer"
SERVICES_UNIT, SERVICES_FILE = "lockstep-services.service", "services.toml"
SERVICES_UNITS = SERVICES_UNIT, BACKUP_UNIT, BACKUP_TIMER
_DR_WEIGHT = b"[Service]\nCPUWeight=100\n"
"""No order waits for the DR node, so it gets no more than systemd's default share."""


def read_nodes(venue: Path) -> list[NodeConfig]:
    """The configuration of each node that has a folder. Raises OperatorFault."""
    configs = [load_config(path) for path in sorted(venue.glob("*/node.toml"))]
    if configs and not exists(venue / PKI_DIR):
        raise OperatorFault(
            f"{venue} has nodes, but no {PKI_DIR}/. If it is a shard, link {venue / PKI_DIR} to "
            f"the {PKI_DIR}/ of its venue, as in docs/handbook/shards.md. "
            f"Otherwise restore {PKI_DIR}/ from your copy of {venue}"
        )
    if not configs or not exists(venue / PKI_DIR / "ca.pem"):
        raise OperatorFault(
            f"{venue} lacks {PKI_DIR}/ or the nodes' folders; name a venue of `exchange init`"
        )
    return configs


def cluster_nodes(configs: Sequence[NodeConfig]) -> list[ClusterNode]:
    """The members of the cluster. Raises OperatorFault if the files disagree."""
    listings = {tuple(config.cluster.nodes) if config.cluster else () for config in configs}
    nodes = list(listings.pop())
    if listings or {node.name for node in nodes} != {config.node_name for config in configs}:
        raise OperatorFault(
            "each node needs a folder, with the same [[cluster.nodes]] in node.toml"
        )
    ids = {config.node_name: config.cluster_id for config in configs}
    if len(set(ids.values())) > 1:
        listed = ", ".join(f"{name} has {cluster_id!r}" for name, cluster_id in ids.items())
        raise OperatorFault(f"each node.toml needs the same cluster_id; {listed}")
    return nodes


def ensure_certificates(venue: Path, deployment: Deployment, *, is_new: bool) -> None:
    """Issue those that the deployment lacks. The database gets an authority only if it `is_new`."""
    try:
        if deployment.services:
            names = gateway_names(deployment.services, deployment.public_names)
            pki.ensure_service(venue / PKI_DIR, GATEWAY, names)
        if deployment.database:
            database_cluster.ensure_certificates(venue, deployment.database, is_new=is_new)
    except pki.PkiError as error:
        raise OperatorFault(f"{error}; restore it from your copy of {venue}") from error


def database_of(venue: Path, deployment: Deployment) -> str:
    """The URL of the database that all services share; "" for none. Raises OperatorFault."""
    if not deployment.services:
        return ""
    if url := load(venue / FOLDER / SERVICES_FILE, dict).get("database"):
        return str(url)
    return database_cluster.database_url(deployment.database) if deployment.database else ""


def own_stores(venue: Path) -> dict[str, str]:
    """The `database` of each service whose own table sets one, in place of the shared one."""
    path = venue / FOLDER / SERVICES_FILE
    tables = load(path, dict).items() if exists(path) else ()
    return {
        name: str(table["database"])
        for name, table in tables
        if isinstance(table, dict) and "database" in table
    }


def check_data_directories(venue: Path) -> None:
    """The installer looks for a part's data in its own folder only. Raises OperatorFault."""
    for path in (*venue.glob("*/node.toml"), *venue.glob(f"{FOLDER}/{SERVICES_FILE}")):
        usual = f"{STATE}/{path.parent.name}/data"
        data_dir = load(path, dict).get("data_dir", "")
        if Path(STATE, path.parent.name, str(data_dir)) != Path(usual):
            raise OperatorFault(
                f'{path}: data_dir is {data_dir!r}; set it to "data", and mount or link the '
                f"existing data at {usual}"
            )


def check_public_names(venue: Path, deployment: Deployment) -> None:
    """The web service refuses a name that it does not know. Raises OperatorFault."""
    path = venue / FOLDER / SERVICES_FILE
    known = load(path, dict).get("web", {}).get("hosts", ()) if deployment.public_names else ()
    for name in deployment.public_names:
        if name not in known:
            raise OperatorFault(f"{name} is a public name; add it to web.hosts in {path}")


def check_services_keys(venue: Path) -> None:
    """The part of a host's check of services.toml that needs no host. Raises OperatorFault."""
    from exchange.services.runtime.settings import make_plan

    for path in venue.glob(f"{FOLDER}/{SERVICES_FILE}"):
        make_plan({}, load(path, dict), path.parent, str(path))


def parts_by_host(
    venue: Path, nodes: Sequence[ClusterNode], deployment: Deployment
) -> dict[str, list[HostPart]]:
    """What each host runs, in the order in which it starts. Raises OperatorFault."""
    parts = defaultdict[str, list[HostPart]](list)
    for host in deployment.database:
        parts[host] += database_cluster.database_parts(venue, host, deployment.database)
    for node in nodes:
        parts[host_of(node)].append(_node_part(venue, node))
    for host in deployment.services:
        parts[host].append(_services_part(venue, host, nodes, deployment))
        if deployment.acme_server:
            parts[host].append(proxy_part(venue, host, deployment))
    return dict(parts)


def host_of(node: ClusterNode) -> str:
    return parse_address("host", node.api)[0]


def _node_part(venue: Path, node: ClusterNode) -> HostPart:
    unit = f"lockstep-node@{node.name}.service"
    files = [unit_file("lockstep-node@.service"), *_copied_files(venue, node.name)]
    if node.kind == "dr":  # the services move there when the site is lost
        files += map(unit_file, SERVICES_UNITS)
        files.append(HostFile(f"{UNIT_DIRECTORY}/{unit}.d/priority.conf", _DR_WEIGHT, mode=PUBLIC))
    if node.kind != "arbiter":
        files += _s3_files(venue, [unit])
    links = _key_links(venue, node.name)
    return HostPart(node.name, unit, LOCKSTEP_USER, tuple(files), config="node.toml", links=links)


def _services_part(
    venue: Path, host: str, nodes: Sequence[ClusterNode], deployment: Deployment
) -> HostPart:
    texts = {SERVICES_FILE: _services_settings(venue, host, deployment)}
    if deployment.database:
        texts |= database_cluster.client_files(venue)
    files = {file.path: file for file in _copied_files(venue, FOLDER)}
    files |= {file.path: file for file in folder_files(FOLDER, LOCKSTEP_USER, texts)}
    s3_units = [SERVICES_UNIT, BACKUP_UNIT] if deployment.backups else [SERVICES_UNIT]
    return HostPart(
        FOLDER,
        SERVICES_UNIT,
        LOCKSTEP_USER,
        (
            *map(unit_file, SERVICES_UNITS),
            *files.values(),
            *_s3_files(venue, s3_units),
            _backup_environment(venue, nodes, deployment),
        ),
        packages=("postgresql-client",) if database_of(venue, deployment) else (),
        config=SERVICES_FILE,
        links=_key_links(venue, FOLDER),
        timers=(BACKUP_TIMER,),
    )


def _services_settings(venue: Path, host: str, deployment: Deployment) -> str:
    """The venue's services.toml, with the host's own name and the database's URL."""
    path = venue / FOLDER / SERVICES_FILE
    settings, text = load(path, dict), read_text(path)
    if "database" not in settings and (url := database_of(venue, deployment)):
        text = f'database = "{url}"\n{text}'
    own_name = f'advertise_host = "{host}"'
    if "advertise_host" not in settings:
        return f"{own_name}\n{text}"
    if len(deployment.services) > 1:
        return re.sub(r"(?m)^[ \t]*advertise_host[ \t]*=.*", own_name, text, count=1)
    return text


def _copied_files(venue: Path, name: str) -> list[HostFile]:
    """The files of a folder. Certificates come from the authority, which has renewed ones."""
    files = []
    for path in sorted(path for path in (venue / name).iterdir() if is_file(path)):
        issued = venue / PKI_DIR / path.name
        source = issued if exists(issued) else path
        target = INSTALLED_MASTER_KEY if path.name == MASTER_KEY else f"{STATE}/{name}/{path.name}"
        files.append(HostFile(target, source.read_bytes(), LOCKSTEP_USER))
    return files


def _key_links(venue: Path, name: str) -> tuple[tuple[str, str], ...]:
    return ((MASTER_KEY, INSTALLED_MASTER_KEY),) if exists(venue / name / MASTER_KEY) else ()


def _s3_files(venue: Path, units: Sequence[str]) -> list[HostFile]:
    """Only root can read the credentials; systemd passes them to these units."""
    source = venue / ENVIRONMENT_FILE
    if not exists(source):
        return []
    drop_in = f"[Service]\nEnvironmentFile={S3_ENVIRONMENT}\n".encode()
    drop_ins = [HostFile(f"{UNIT_DIRECTORY}/{x}.d/s3.conf", drop_in, mode=PUBLIC) for x in units]
    return [HostFile(S3_ENVIRONMENT, source.read_bytes()), *drop_ins]


def _backup_environment(
    venue: Path, nodes: Sequence[ClusterNode], deployment: Deployment
) -> HostFile:
    is_encrypted = exists(venue / FOLDER / MASTER_KEY)
    variables = {
        "EXCTL_ENDPOINTS": data_endpoints(nodes),
        "KEEP_DAYS": str(deployment.keep_days),
        "LOCKSTEP_ENCRYPTION_KEY": INSTALLED_MASTER_KEY if is_encrypted else "",
        "BACKUP": deployment.backups,
        "AWS_ENDPOINT_URL": deployment.s3_endpoint,
    }
    lines = "".join(f"{name}={value}\n" for name, value in variables.items() if value)
    return HostFile("/etc/lockstep/backup.env", lines.encode())
