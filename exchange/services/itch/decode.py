"""The former path of `exchange.protocols.itch`."""

from __future__ import annotations

import sys

from exchange.protocols.itch import *  # noqa: F403 - for type checkers

sys.modules[__name__] = sys.modules["exchange.protocols.itch"]
