"""How deposits and withdrawals of the funding service appear in the log."""

from __future__ import annotations

from typing import Final

import msgspec

FUNDING_OPERATOR: Final = "funding service"
"""The operator of their cash events. No user has this name."""

DEPOSIT, WITHDRAWAL, REFUND = "deposit", "withdrawal", "refund"
"""The reason of such an event is one of these words and the payment's id."""


class AssetTerms(msgspec.Struct, frozen=True):
    """The API's FundingAsset, with amounts in cash units."""

    asset: str
    custodian: str
    network: str
    decimals: int
    deposit_address: str
    deposit_fee: int
    deposit_min: int
    confirmations: int
    withdrawal_fee: int
    withdrawal_min: int
    daily_limit: int
    auto_limit: int
    allow_list_only: bool
    address_delay_hours: int
    deposits_paused: bool
    withdrawals_paused: bool

    def only_pauses(self, old: AssetTerms | None) -> bool:
        """Whether they differ from earlier terms in nothing but further pauses."""
        paused = {x: True for x in ("deposits_paused", "withdrawals_paused") if getattr(self, x)}
        return old is not None and msgspec.structs.replace(old, **paused) == self
