"""The voter instances that a directory has accepted, so that no restart undoes a replacement."""

from __future__ import annotations

from pathlib import Path
from typing import Final

import msgspec

from exchange.config.cluster_config import REGISTER_FILE, ClusterConfig
from exchange.errors import OperatorFault
from storage.durable import write_durably
from storage.presence import exists

INSTANCES_FILE: Final = "instances.json"


def record_instances(directory: Path, cluster: ClusterConfig, own: str) -> None:
    """Store the configured instances durably. Raises OperatorFault for a retired one."""
    path = directory / INSTANCES_FILE
    try:
        known = msgspec.json.decode(path.read_bytes(), type=dict[str, int]) if exists(path) else {}
    except (msgspec.DecodeError, UnicodeError) as error:
        raise OperatorFault(f"{path} is damaged ({error}); copy it from another voter") from error
    raised = {}
    for name in cluster.voters:
        before, now = known.get(name, 1), cluster.node(name).instance
        if now < before:
            raise OperatorFault(
                f"{name} was replaced: write `instance = {before}` in its [[cluster.nodes]] entry"
            )
        if now > before:
            raised[name] = now
    if own in raised and exists(directory / REGISTER_FILE):
        raise OperatorFault(
            f"{directory} holds the vote of an earlier instance of {own}; start instance "
            f"{raised[own]} with an empty directory"
        )
    if raised:
        write_durably(path, msgspec.json.encode(known | raised))
