"""Notice that the cluster has gone back in time, when a peer holds commits that the primary lacks.

If two of three hosts return from disk snapshots, they elect a primary from the past, and no
majority protocol can prevent that. The third node proves it when it connects. That node stops
rather than drop its entries (`follower.py`), so the primary must raise the alarm.

The alarm outlasts the peer's link. It ends with the leadership, or when that peer connects with a
log that fits.
"""

from __future__ import annotations

from typing import Final

from replication.protocol.follower_progress import FollowerProgress, Stage
from replication.protocol.node_state import NodeState

KEEP_THIS_COPY: Final = (
    "Keep this data directory: if the others were started from disk snapshots or old copies, it "
    "alone has every acknowledged order. Then halt trading, stop all nodes, and restore a backup "
    "of this directory (docs/reference/backup.md, 'If the nodes were started anyway'). Only if "
    "you have given those entries up, set it aside and start this node empty"
)


def check_history(state: NodeState, peer: FollowerProgress) -> None:
    """Raise or end the alarm about a peer, after a step of the search for the common prefix."""
    hello = peer.hello
    alarm_name = f"LONGER_HISTORY_{peer.name}"
    if _proves_a_loss(state, peer):
        state.alarm(
            alarm_name,
            f"{peer.name} holds committed entries up to {hello.committed}, and the log here lacks "
            "some of them. If this node was started from a disk snapshot or an old copy, "
            "acknowledged orders are missing: halt trading, stop all nodes, and keep the data "
            f"directory of {peer.name}, which may be the only whole copy. If you have given those "
            f"entries up, set that directory aside and start {peer.name} empty",
        )
    elif peer.stage is not Stage.PROBING:
        state.alarm(alarm_name, "")


def _proves_a_loss(state: NodeState, peer: FollowerProgress) -> bool:
    """Whether the peer is known to have committed an entry that this log lacks."""
    committed = peer.hello.committed
    if committed > state.tail.last_index:
        return True
    search = peer.search
    return search is not None and search.done and search.first_different <= committed
