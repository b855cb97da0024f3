"""The former path of `exchange.model.batches.event_columns`."""

from __future__ import annotations

import sys

from exchange.model.batches.event_columns import *  # noqa: F403 - for type checkers

sys.modules[__name__] = sys.modules["exchange.model.batches.event_columns"]
