"""Market-maker protection: the settings, their command and its event (R3.8)."""

from __future__ import annotations

import msgspec


class QuoteProtection(msgspec.Struct, frozen=True, gc=False):
    """Market-maker protection: limits on the executions of an account's quotes in a window.

    The window is `window_ns`; a limit of 0 is none.

    Reaching one cancels all its quotes and refuses new ones for `freeze_ns`, or with 0 until the
    protection is set again. `max_net_qty` counts buys less sells.
    """

    account_id: int
    window_ns: int = 0
    freeze_ns: int = 0
    max_trades: int = 0
    max_qty: int = 0
    max_net_qty: int = 0


class SetQuoteProtection(msgspec.Struct, frozen=True, gc=False):
    """Command to set an account's market-maker protection, reset it and end a freeze."""

    protection: QuoteProtection
    request_id: str
    operator: str


class QuoteProtectionChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: market-maker protection was set, or (`frozen_until_ns` above 0) it tripped."""

    frozen_until_ns: int
    protection: QuoteProtection
