"""Keys of the records that a venue file writes and that services read. Values are JSON."""

from __future__ import annotations

from typing import Final

from exchange.model.store.namespaces import POLICIES, SETTINGS

BINANCE_STRICT: Final = "binance_strict"
"""true: the Binance dialect also follows Binance where earlier releases differed."""
CASH_ACCOUNTS: Final = "cash_accounts"
EDITION: Final = "edition"
"""In `POLICIES`."""
SIM_EDITION: Final = "sim_edition"
"""In `SETTINGS`: that of a simulated market, which gets no price protection by default."""
SKIPPED_RULES_12: Final = "skipped_rules_12"
"""In `SETTINGS`: present if the venue went from older rules straight to version 13 or later.

Its programs were written for release 0.4.0 or earlier, so they cannot rely on what 0.5.0 tied to
rules version 12 instead of edition 0.5.
"""

PAPER_MIC: Final = "XSIM"
SPOT_SUFFIX: Final = ".SPOT"
"""With `PAPER_MIC`, it marks the spot listing of a replayed perpetual."""
PERPETUAL_SUFFIX: Final = "-PERP"
"""Of the perpetual beside a spot listing that release 0.3.0 made."""

TEMPLATE_ACCOUNT: Final = "sign-up-template"
"""The account whose limits each sign-up at its member gets."""

CRITICAL_APPROVAL_KINDS: Final = frozenset({"busts", "cash", "roles"})
"""Without a second person for these, one can take money or appoint an approver."""
APPROVAL_KINDS: Final = tuple(sorted(CRITICAL_APPROVAL_KINDS | {"clearing", "terms"}))
"""The kinds of request that the approval policy can hold for a second person."""

OVERRIDES: Final = {CASH_ACCOUNTS: POLICIES, BINANCE_STRICT: SETTINGS}
"""The settings of an edition that a record overrides, each with that record's namespace."""
