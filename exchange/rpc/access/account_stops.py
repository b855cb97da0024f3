"""No money leaves a customer after a reversed deposit, or a member whose default is not paid."""

from __future__ import annotations

from exchange.errors import ClientFault
from exchange.feeds.refdata.records import Records
from exchange.model.store.namespaces import ACCOUNT_STOPS, DEFAULTERS
from exchange.rpc.access.ported_accounts import lineage
from exchange.rpc.access.sub_accounts import main_account


def stop_key(records: Records, member: str, account: str) -> str:
    """The key of the record that would stop an account, its sub-accounts and its former ones."""
    return lineage(records, f"{member}/{main_account(records, member, account)}")[-1]


def require_no_stop(records: Records, member: str, account: str) -> None:
    """Raise ClientFault if the account is stopped."""
    if records.version(ACCOUNT_STOPS, key := stop_key(records, member, account)):
        message = f"a deposit of {key} was reversed; no money leaves it until the venue releases it"
        raise ClientFault("FAILED_PRECONDITION", message)


def require_no_default(records: Records, member: str) -> None:
    """Raise ClientFault if the member is being closed out, or still owes."""
    if records.version(DEFAULTERS, member):
        message = f"no money leaves the accounts of {member} until its default is paid"
        raise ClientFault("FAILED_PRECONDITION", message)
