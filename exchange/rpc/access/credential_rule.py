"""Protect changes of credentials: of any way to act as a customer, or to receive their money.

The rule covers every RPC that declares the option `credential`. A customer who makes such a change
shows a second factor, and staff need a second person. Before the change takes effect, it is written
to the log. The funding service then holds withdrawals, and the identity service mails the customer.
"""

from __future__ import annotations

import time

import msgspec

from exchange.errors import ClientFault
from exchange.feeds.refdata.directory import Directory
from exchange.feeds.refdata.records import Records
from exchange.model.store.namespaces import CREDENTIAL_CHANGES, SESSIONS
from exchange.model.venue.editions import default_of
from exchange.rpc.access.accounts.ported_accounts import lineage
from exchange.rpc.access.accounts.sub_accounts import main_account
from exchange.rpc.access.identities import Credential
from exchange.rpc.access.principal import Principal

CONFIRMED_S = 120
HOLD_HOURS_MAX = 720


class CredentialChange(msgspec.Struct, frozen=True):
    """The replicated record of an account's newest change of credentials.

    Attributes:
        held_since, held_for: Unix time and subject of the newest change that holds withdrawals.
        news: the subject of the mail; "" if the service that made the change sends its own.
        actor: the user or operator who made it.
    """

    held_since: float
    held_for: str
    news: str
    actor: str


def is_in_force(directory: Directory) -> bool:
    """Whether the venue's edition has the rule."""
    return bool(default_of(directory.edition, "credential_rule"))


def change_key(records: Records, member: str, account: str) -> str:
    """The key of the record that has an account's newest change of credentials."""
    return f"{member}/{main_account(records, member, account)}"


def last_change(records: Records, key: str) -> CredentialChange:
    """The change that began the newest hold on withdrawals. Raises UnreadableRecord.

    It includes the accounts from which a default has ported the customer.
    """
    changes = [
        records.decoded(CREDENTIAL_CHANGES, name, CredentialChange)
        for name in lineage(records, key)
    ]
    no_change = CredentialChange(held_since=0, held_for="", news="", actor="")
    return max(filter(None, changes), key=lambda change: change.held_since, default=no_change)


def require_confirmation(directory: Directory, caller: Principal, action: str) -> None:
    """Refuse a customer who has not just shown the second factor in this session."""
    if caller.account and is_in_force(directory):
        session = directory.records.decoded(SESSIONS, caller.credential, Credential)
        if session is None or session.confirmed + CONFIRMED_S < time.time():
            raise ClientFault(
                "SECOND_FACTOR_REQUIRED",
                f"to {action}, first confirm your authenticator code (POST /api/v1/me/confirm)",
            )
