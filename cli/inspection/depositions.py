"""Describe a change of primary in one line."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from exchange.client.messages import Deposition


def deposition_line(deposition: Deposition) -> str:
    """Who was deposed, when and by whom. A time or kind that no node knows is left out."""
    from exchange.api.v1 import cluster_service_pb2 as pb

    kinds = {
        pb.DEPOSITION_KIND_TAKEOVER: " (takeover)",
        pb.DEPOSITION_KIND_HAND_OVER: " (planned hand-over)",
    }
    when = ""
    if deposition.HasField("time"):
        when = f", {deposition.time.ToDatetime():%Y-%m-%d %H:%M:%S} UTC,"
    return (
        f"{deposition.node} was deposed at epoch {deposition.epoch}{when} "
        f"by {deposition.successor}{kinds.get(deposition.kind, '')}"
    )
