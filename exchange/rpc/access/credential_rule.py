"""The rule for every RPC that declares `credential`: a way to act as a customer or to be paid.

A customer who changes one shows a second factor, and staff need a second person. Before the change
takes effect, a Change is written to the log. The funding service holds withdrawals from its time,
and the identity service mails it.
"""

from __future__ import annotations

import time

import msgspec

from exchange.errors import ClientFault
from exchange.feeds.refdata.directory import Directory
from exchange.feeds.refdata.records import Records
from exchange.model.store.namespaces import CREDENTIAL_CHANGES, SESSIONS
from exchange.model.venue.editions import default_of
from exchange.rpc.access.identities import Credential
from exchange.rpc.access.ported_accounts import lineage
from exchange.rpc.access.principal import Principal
from exchange.rpc.access.sub_accounts import main_account

CONFIRMED_S = 120
HOLD_HOURS_MAX = 720


class Change(msgspec.Struct, frozen=True):
    """The newest change of one account.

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
    """The key of an account's Change."""
    return f"{member}/{main_account(records, member, account)}"


def last_change(records: Records, key: str) -> Change:
    """Also over the accounts from which a customer was ported. Raises UnreadableRecord."""
    found = (records.decoded(CREDENTIAL_CHANGES, name, Change) for name in lineage(records, key))
    return max(filter(None, found), key=lambda one: one.held_since, default=Change(0, "", "", ""))


def require_confirmation(directory: Directory, caller: Principal, action: str) -> None:
    """Refuse a customer who has not just shown the second factor in this session."""
    if caller.account and is_in_force(directory):
        session = directory.records.decoded(SESSIONS, caller.credential, Credential)
        if session is None or session.confirmed + CONFIRMED_S < time.time():
            raise ClientFault(
                "SECOND_FACTOR_REQUIRED",
                f"to {action}, first confirm your authenticator code (POST /api/v1/me/confirm)",
            )
