"""A custodian for ether and ERC-20 tokens. See docs/back-office/ethereum.md."""

from __future__ import annotations

import sys
from importlib import import_module

# A dependency of web3 raises the recursion limit so far that deeply nested JSON crashes Python.
_LIMIT = sys.getrecursionlimit()
import_module("web3")
sys.setrecursionlimit(_LIMIT)
