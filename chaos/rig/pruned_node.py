"""Run a node that prunes its log very often: `python -m chaos.rig.pruned_node CONFIG`."""

from __future__ import annotations

import sys

from cli.exchange import main
from exchange.node.market import pruner
from exchange.node_api.ouch import stream

PRUNED_NODE = (sys.executable, "-m", "chaos.rig.pruned_node")
PERIOD_S = 0.2
CHECKPOINT_MESSAGES = 20
"""So that OUCH logins count from checkpoints on both sides of what is pruned."""

if __name__ == "__main__":
    pruner.CHECK_PERIOD_S = PERIOD_S
    stream.CHECKPOINT_MESSAGES = CHECKPOINT_MESSAGES
    main(["serve", "--config", sys.argv[1]])
