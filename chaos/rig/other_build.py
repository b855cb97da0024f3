"""Run a node that reports another version: `python -m chaos.rig.other_build CONFIG`."""

from __future__ import annotations

import sys

import exchange
from cli.exchange import main

OTHER_VERSION = "99.0.0"

if __name__ == "__main__":
    exchange.__version__ = OTHER_VERSION
    main(["serve", "--config", sys.argv[1]])
