"""Transfers between accounts, holds on withdrawals, and amounts owed (R12, R16.6)."""

from __future__ import annotations

import msgspec

LEGS_MAX = 500
OBLIGATIONS_MAX = 10_000_000
OUTSIDE = 0
"""As the account of a leg: an issuer, a bank or another shard."""


class TransferLeg(msgspec.Struct, frozen=True, gc=False):
    """One account's side of an atomic transfer of cash or securities.

    `amount` is signed: cash units of `currency`, or base units of an instrument at `price`.

    With both a perpetual and its currency, it moves the account's own cash to its margin (R18.12).
    `position_side` is for an account in hedge mode.
    """

    account_id: int
    instrument_id: int
    amount: int
    price: int
    currency: str
    position_side: int = 0


class Transfer(msgspec.Struct, frozen=True, gc=False):
    """Command to transfer cash or securities between accounts: all legs or none.

    The legs sum to zero in each currency and instrument.

    `settles` names obligations (R16.6) that end with it, for the accounts of its legs.
    With `unchanged_id`, it is refused if that instrument has changed after event `since_seq`.
    """

    allow_overdraft: int
    legs: tuple[TransferLeg, ...]
    request_id: str
    operator: str
    reason: str
    settles: str = ""
    unchanged_id: int = 0
    since_seq: int = 0


class WithdrawalHold(msgspec.Struct, frozen=True, gc=False):
    """Cash units of a balance that can be traded but not withdrawn."""

    account_id: int
    amount: int
    currency: str


class SetWithdrawalHold(msgspec.Struct, frozen=True, gc=False):
    """Command to set how much of a balance cannot be withdrawn; an amount of 0 lifts the hold."""

    hold: WithdrawalHold
    request_id: str
    operator: str


class WithdrawalHoldChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: the part of an account's balance that cannot be withdrawn has changed."""

    hold: WithdrawalHold


class Obligation(msgspec.Struct, frozen=True, gc=False):
    """Cash units that an account will receive (positive) or must pay (negative)."""

    account_id: int
    amount: int
    currency: str


class SetObligations(msgspec.Struct, frozen=True, gc=False):
    """Command: set what up to `LEGS_MAX` accounts are owed, or owe, under a name.

    An amount of 0 removes.
    """

    obligations: tuple[Obligation, ...]
    name: str
    request_id: str
    operator: str
    reason: str


class ObligationChanged(msgspec.Struct, frozen=True, gc=False):
    """Event: an account's receivable or payable has changed; 0 = it was paid or removed."""

    obligation: Obligation
    name: str
