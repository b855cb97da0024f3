"""The `[orders]` table."""

from __future__ import annotations

from typing import Annotated

import msgspec

Days = Annotated[int, msgspec.Meta(ge=0, le=36_500)]


class Config(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Settings of the service that stores orders, fills and trades. Open orders always stay.

    Attributes:
        database: a PostgreSQL URL; "" = SQLite in the service's data directory.
        unfilled_days: how long an order that ended without a fill is kept, and how far back the
            store can rewind after a restore; 0 = for ever. With cold storage, no order is deleted.
        executed_days: how long fills, trades and their finished orders are kept; 0 = for ever.
            Any other value keeps this store out of cold storage.
        wait_ms: how long a query waits for the store to catch up before it fails.
    """

    database: str = ""
    unfilled_days: Days = 90
    executed_days: Days = 0
    wait_ms: Annotated[int, msgspec.Meta(ge=1, le=60_000)] = 5000
