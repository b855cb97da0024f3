"""Names of the records that a venue file writes and that services read. Values are JSON."""

from __future__ import annotations

from typing import Final

SETTINGS: Final = "venue.settings"
POLICIES: Final = "auth.policy"
"""Unlike `SETTINGS`, these are copied to every shard, and admins change them only by their RPCs."""

BINANCE_STRICT: Final = "binance_strict"
"""true: the Binance dialect also follows Binance where earlier releases differed."""
CASH_ACCOUNTS: Final = "cash_accounts"
EDITION: Final = "edition"
"""In `POLICIES`."""

OVERRIDES: Final = {CASH_ACCOUNTS: POLICIES, BINANCE_STRICT: SETTINGS}
"""The settings of an edition that a record overrides, each with that record's namespace."""
