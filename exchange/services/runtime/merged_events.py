"""The former path of `exchange.services.runtime.folding.merged_events`."""

from __future__ import annotations

import sys

from exchange.services.runtime.folding.merged_events import *  # noqa: F403 - for type checkers

sys.modules[__name__] = sys.modules["exchange.services.runtime.folding.merged_events"]
