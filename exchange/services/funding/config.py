"""Settings of the funding service."""

from __future__ import annotations

import re
from typing import Annotated

import msgspec

from exchange.config.node_config import Positive

# The names of the built-in custodians.
MANUAL = "manual"
SANDBOX = "sandbox"


class CustodianConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Settings of one custodian: a wallet or bank that speaks the custody interface.

    Attributes:
        name: by which assets and its callbacks refer to it.
        url: where its instructions go: https, or http on loopback.
        secret_file: the secret that signs instructions and callbacks.
    """

    name: str
    url: str
    secret_file: str


class Config(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Settings of the funding service: deposits, withdrawals and the proof of liabilities.

    Attributes:
        database: SQLAlchemy URL; "" = SQLite in the data directory.
        sandbox: offer the `sandbox` custodian, which gives customers play money on request.
        poll_s: how often a custodian is asked about an unfinished withdrawal.
        proof_hours: publish a proof of liabilities this often; 0 = only on request.
        proofs_kept: customers can check their balances in this many of the newest proofs.
        reconcile: compare the ledger with each custodian's balance on a schedule.
        reconcile_s: how often.
        hold_hours: how long a customer cannot withdraw after a change of its credentials.
        check_solvency: pay only while equity covers all shortfalls. Otherwise any shortfall stops
            payouts, and negative equity alone does not.
        confirm_start: after a start of the whole venue, hold payouts until their custodian or
            staff confirm that none was lost. A hand-over or refund also waits for an automatic
            custodian's answer, and a claim must name the bank's newest payout.
    """

    database: str = ""
    sandbox: bool = False
    poll_s: Annotated[float, msgspec.Meta(ge=0.05, le=3600)] = 30.0
    proof_hours: Annotated[int, msgspec.Meta(ge=0, le=8760)] = 0
    proofs_kept: Positive = 12
    custodians: tuple[CustodianConfig, ...] = ()
    reconcile: bool = False
    reconcile_s: Annotated[float, msgspec.Meta(ge=0.05, le=604_800)] = 300.0
    hold_hours: Annotated[int, msgspec.Meta(ge=0, le=720)] = 24
    check_solvency: bool = False
    confirm_start: bool = False

    def __post_init__(self) -> None:
        used_names = {MANUAL, SANDBOX}
        for custodian in self.custodians:
            name = custodian.name
            if name in used_names or not re.fullmatch(r"[a-z0-9_-]{1,32}", name):
                raise ValueError(
                    f"custodian {name!r} needs an unused name of up to 32 of a-z 0-9 _ -"
                )
            used_names.add(name)
