"""The former path of `exchange.services.runtime.outbound.webhooks`."""

from __future__ import annotations

import sys

from exchange.services.runtime.outbound.webhooks import *  # noqa: F403 - for type checkers

sys.modules[__name__] = sys.modules["exchange.services.runtime.outbound.webhooks"]
