"""Cut a restore drill's services off from everything that the original venue reaches.

The mark is in the data directory, so it holds whichever configuration the services are given.
"""

from __future__ import annotations

import copy
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from exchange.errors import OperatorFault
from exchange.files import postgres
from storage.presence import exists

DRILL_FILE: Final = "DRILL"
"""The id of the drill's cluster, then its own databases, one HOST:PORT/NAME a line."""

NOTICE: Final = "this is a restore drill: nothing is sent to buckets, brokers, mail or custodians"

IGNORED: Final = {
    "": "advertise_host grpc_listen metrics_listen tracing kafka consolidator cold_storage",
    "algos": "venues",
    "audit": "key_file segments_dir",
    "backup": "direct_urls",
    "clearing": "smtp notify",
    "fix": "listen",
    "funding": "custodians",
    "history": "store s3_endpoint",
    "identity": "smtp sign_up sms",
    "itch": "interface ttl port fec_port retransmit_port replay_listen snapshot_listen",
    "surveillance": "webhook_urls halt_webhook_urls",
    "web": "listen proxy_hosts public_url",
}
"""By table: the settings that a drill leaves at their defaults."""


def is_drill(data_dir: str | Path) -> bool:
    """Whether `exctl venue restore --drill` made a data directory."""
    return exists(Path(data_dir, DRILL_FILE))


def require_own_cluster(data_dir: Path, cluster_id: str) -> None:
    """Raise OperatorFault for another cluster: the original accepts the drill's credentials."""
    if _lines(data_dir)[:1] != [cluster_id]:
        raise OperatorFault(
            f"`endpoints` leads to cluster {cluster_id}, which is not this drill's; "
            "start the drill with `exchange up`"
        )


def isolate(table: Mapping[str, Any], data_dir: Path) -> tuple[dict[str, Any], set[str]]:
    """A drill's configuration, and the services that it must not run. Raises OperatorFault."""
    own = _lines(data_dir)[1:]
    kept = copy.deepcopy(dict(table))
    for name, keys in IGNORED.items():
        for key in keys.split():
            (kept.get(name, {}) if name else kept).pop(key, None)
    kept.setdefault("identity", {})["webhooks"] = False
    for prefix, settings in [("", kept), *((f"{name}.", part) for name, part in kept.items())]:
        url = settings.get("database", "") if isinstance(settings, dict) else ""
        if url and not (postgres.is_postgres(url) and postgres.address(url) in own):
            raise OperatorFault(
                f"{prefix}database is not one of this drill's ({', '.join(own) or 'it has none'}); "
                "use the services.toml that the restore wrote"
            )
    signs_in_token = kept.get("audit", {}).get("pkcs11")
    return kept, {"kafka", "consolidator", *(["audit"] if signs_in_token else [])}


def _lines(data_dir: Path) -> list[str]:
    return (data_dir / DRILL_FILE).read_text("utf-8").splitlines()
