"""Transfers between accounts, and holds on withdrawals (R12.2, R12.3)."""

from __future__ import annotations

import msgspec

LEGS_MAX = 500
OUTSIDE = 0
"""As the account of a leg: an issuer, a bank or another shard."""


class TransferLeg(msgspec.Struct, frozen=True, gc=False):
    """A signed `amount`: cash units of `currency`, or base units of an instrument at `price`."""

    account_id: int
    instrument_id: int
    amount: int
    price: int
    currency: str


class Transfer(msgspec.Struct, frozen=True, gc=False):
    """Apply all legs or none. They sum to zero in each currency and instrument."""

    allow_overdraft: int
    legs: tuple[TransferLeg, ...]
    request_id: str
    operator: str
    reason: str


class WithdrawalHold(msgspec.Struct, frozen=True, gc=False):
    """Cash units of a balance that can be traded but not withdrawn."""

    account_id: int
    amount: int
    currency: str


class SetWithdrawalHold(msgspec.Struct, frozen=True, gc=False):
    """Replace a hold; an amount of 0 lifts it."""

    hold: WithdrawalHold
    request_id: str
    operator: str


class WithdrawalHoldChanged(msgspec.Struct, frozen=True, gc=False):
    """The hold as it is now."""

    hold: WithdrawalHold
