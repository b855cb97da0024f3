"""The former path of `exchange.model.market.instrument`."""

from __future__ import annotations

import sys

from exchange.model.market.instrument import *  # noqa: F403 - for type checkers

sys.modules[__name__] = sys.modules["exchange.model.market.instrument"]
