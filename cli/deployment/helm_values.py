"""The Helm values of a new venue, with the content of its Secrets."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from cli.deployment.deployment_file import KEEP_DAYS
from cli.deployment.layouts import WITH_ARBITER, ClusterLayout
from cli.deployment.log_limits import LOG_PERCENT
from cli.deployment.object_store import ObjectStore
from cli.deployment.service_files import FOLDER, GATEWAY, PERSONAL_KEY, write_keys
from cli.local.cluster_files import PKI_DIR
from cli.security import pki
from exchange.errors import OperatorFault
from exchange.files.text import replace_text
from storage.durable import copy_durably, make_directory

VALUES_FILE, S3_SECRET = "values.yaml", "s3"
NODES = tuple(name for name, _ in WITH_ARBITER.kinds)
GROUPS = (
    *("web", "marketdata", "fix", "orders", "backoffice", "clearing", "audit", "compliance"),
    *("algos", "consolidator", "kafka", "mirror"),
)
_LABEL = re.compile(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?")


class HelmRelease(NamedTuple):
    """The Kubernetes namespace and release name under which a venue's Helm chart is installed."""

    namespace: str
    name: str

    @classmethod
    def parse(cls, text: str) -> HelmRelease:
        """From NAMESPACE or NAMESPACE/RELEASE. Raises OperatorFault."""
        namespace, _, name = text.strip().partition("/")
        release = cls(namespace, name or "lockstep")
        if not all(map(_LABEL.fullmatch, release)):
            raise OperatorFault(f"--kubernetes {text!r} must be NAMESPACE[/RELEASE], of a-z 0-9 -")
        return release

    def hosts(self, parts: Sequence[str]) -> list[str]:
        """The names of some Services, as the chart advertises them."""
        return [f"{self.name}-{part}.{self.namespace}.svc" for part in parts]

    def aliases(self, parts: Sequence[str]) -> list[str]:
        """All names that the cluster's DNS gives these Services."""
        domains = ["", *(f".{self.namespace}{end}" for end in ("", ".svc", ".svc.cluster.local"))]
        return [f"{self.name}-{part}{domain}" for part in parts for domain in domains]


def write_values(
    venue: Path,
    release: HelmRelease,
    edition: str | None,
    public: Sequence[str],
    s3: ObjectStore | None,
    *,
    layout: ClusterLayout = WITH_ARBITER,
) -> None:
    """Make the services' keys and values.yaml, which is JSON and private."""
    write_keys(venue, [*release.aliases(GROUPS), *public])
    values: dict[str, object] = {
        **({"edition": edition} if edition else {}),
        "layout": layout.name,
        "fullNames": True,
        "replaceUnreadyPods": True,
        "logPercent": LOG_PERCENT,
        "backup": {"keepDays": KEEP_DAYS},
        "services": {"marketdata": {"cache": "50Gi"}},
        "servicesConfig": {
            "personal_data_key_file": f"/lockstep/keys/{PERSONAL_KEY}",
            "web": {"hosts": [*public, *release.aliases(["web"])]},
            **(s3.cold_storage() if s3 else {}),
        },
    }
    secrets = _secrets(venue, (*dict(layout.kinds), FOLDER))
    if s3:
        values["s3"] = {"url": s3.url, "endpoint": s3.endpoint}
    if s3 and s3.variables:
        values["envSecret"], secrets[S3_SECRET] = f"{release.name}-{S3_SECRET}", s3.variables
    _write(venue, values, secrets)


def write_shard_values(
    shard: Path,
    release: HelmRelease,
    name: str,
    nodes: Sequence[str],
    layout: ClusterLayout = WITH_ARBITER,
) -> None:
    """Write the values that add a shard to a release, with a certificate for its services."""
    gateway = f"{name}-{GATEWAY}"
    addresses = release.aliases([f"{name}-{group}" for group in GROUPS])
    pki.issue(shard / PKI_DIR, pki.SERVICE, gateway, addresses=addresses)
    make_directory(shard / gateway, pki.DIRECTORY_MODE)
    for file in (f"{gateway}.pem", f"{gateway}.key"):
        copy_durably(shard / PKI_DIR / file, shard / gateway / file)
    own = {"ownCertificate": True, "layout": layout.name}
    _write(shard, {"shards": {name: own}}, _secrets(shard, (*nodes, gateway)))


def _secrets(directory: Path, folders: Sequence[str]) -> dict[str, Mapping[str, str]]:
    return {
        name: {
            one.name: one.read_text("utf-8")
            for one in sorted((directory / name).iterdir())
            if one.suffix != ".toml"
        }
        for name in folders
    }


def _write(directory: Path, values: Mapping[str, object], secrets: Mapping[str, object]) -> None:
    replace_text(
        directory / VALUES_FILE, json.dumps({**values, "secrets": secrets}, indent=2) + "\n"
    )
