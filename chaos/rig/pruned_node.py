"""Run a node that prunes its log very often: `python -m chaos.rig.pruned_node CONFIG`."""

from __future__ import annotations

import sys

from cli.exchange import main
from exchange.node.market import pruner

PRUNED_NODE = (sys.executable, "-m", "chaos.rig.pruned_node")
PERIOD_S = 0.2

if __name__ == "__main__":
    pruner.CHECK_PERIOD_S = PERIOD_S
    main(["serve", "--config", sys.argv[1]])
