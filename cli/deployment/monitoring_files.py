"""The folder `monitoring` of a venue: a scrape file for Prometheus, its certificates and rules."""

from __future__ import annotations

import json
from collections.abc import Sequence
from pathlib import Path

from cli.deployment import database_cluster
from cli.deployment.deployment_file import Deployment
from cli.deployment.service_files import METRICS_PORT
from cli.local.cluster_files import PKI_DIR
from cli.security import pki
from exchange.alarms.prometheus_rules import rules_yaml
from exchange.config.address import join_address, parse_address
from exchange.config.node_config import NodeConfig
from exchange.errors import OperatorFault
from exchange.files.text import replace_text
from storage.durable import make_directory
from storage.presence import exists

FOLDER, SCRAPE_FILE, SCRAPER = "monitoring", "prometheus.yml", database_cluster.SCRAPER

_HEAD = """\
# Run `prometheus --config.file` with this file, on a machine that is none of the venue's hosts.
# Add your Alertmanager here. `exchange install` keeps the other files of this folder current.
global: {scrape_interval: 5s, evaluation_interval: 5s}
rule_files: [alerts.yaml]
scrape_configs:
"""
_JOB = """  - job_name: {job}
    scheme: https
    tls_config:
      ca_file: {prefix}ca.pem
      cert_file: {prefix}prometheus.pem
      key_file: {prefix}prometheus.key
    file_sd_configs: [files: [{job}.json]]
"""


def write_monitoring(
    venue: Path, nodes: Sequence[NodeConfig], deployment: Deployment, job: str = "lockstep"
) -> None:
    """Write or refresh the folder, if the nodes serve metrics. Edits to the scrape file stay."""
    if not any(node.metrics_listen for node in nodes):
        return
    folder = venue / FOLDER
    make_directory(folder, pki.DIRECTORY_MODE)
    replace_text(folder / "alerts.yaml", rules_yaml())
    if not exists(folder / SCRAPE_FILE):
        replace_text(folder / SCRAPE_FILE, _HEAD)
    targets = [_metrics_address(node) for node in nodes if node.metrics_listen]
    targets += [join_address(host, METRICS_PORT) for host in deployment.services]
    try:
        pki.ensure_service(venue / PKI_DIR, SCRAPER, [])
    except pki.PkiError as error:
        raise OperatorFault(str(error)) from error
    _write_job(folder, job, targets, venue / PKI_DIR, "")
    if deployment.database:
        port = database_cluster.PATRONI_PORT
        targets = [join_address(host, port) for host in deployment.database]
        authority = venue / database_cluster.PKI_DIR
        _write_job(folder, f"{job}-postgresql", targets, authority, "database-")


def _metrics_address(node: NodeConfig) -> str:
    members = node.cluster.nodes if node.cluster else ()
    own = next(member for member in members if member.name == node.node_name)
    host, _ = parse_address("api", own.api)
    _, port = parse_address("metrics_listen", node.metrics_listen)
    return join_address(host, port)


def _write_job(folder: Path, job: str, targets: list[str], authority: Path, prefix: str) -> None:
    for name in "ca.pem", f"{SCRAPER}.pem", f"{SCRAPER}.key":
        replace_text(folder / f"{prefix}{name}", (authority / name).read_text("utf-8"))
    replace_text(folder / f"{job}.json", json.dumps([{"targets": targets}], indent=2) + "\n")
    scrape_file = (folder / SCRAPE_FILE).read_text("utf-8")
    if f"{job}.json" not in scrape_file:
        key = "\nscrape_configs:\n"
        entry = _JOB.format(job=job, prefix=prefix)
        replace_text(folder / SCRAPE_FILE, scrape_file.replace(key, key + entry, 1))
