"""The former path of `exchange.model.batches.batch`."""

from __future__ import annotations

import sys

from exchange.model.batches.batch import *  # noqa: F403 - for type checkers

sys.modules[__name__] = sys.modules["exchange.model.batches.batch"]
