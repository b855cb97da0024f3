"""Block withdrawals of a customer after a reversed deposit, and of a member in default."""

from __future__ import annotations

from exchange.errors import ClientFault
from exchange.feeds.refdata.records import Records
from exchange.model.store.namespaces import ACCOUNT_STOPS, DEFAULTERS
from exchange.rpc.access.accounts.ported_accounts import lineage
from exchange.rpc.access.accounts.sub_accounts import main_account


def stop_key(records: Records, member: str, account: str) -> str:
    """The key of the record that would stop an account, its sub-accounts and its former ones."""
    main_name = f"{member}/{main_account(records, member, account)}"
    return lineage(records, main_name)[-1]


def require_no_stop(records: Records, member: str, account: str) -> None:
    """Raise ClientFault if the account is stopped."""
    key = stop_key(records, member, account)
    if records.version(ACCOUNT_STOPS, key):
        message = f"a deposit of {key} was reversed; no money leaves it until the venue releases it"
        raise ClientFault("FAILED_PRECONDITION", message)


def require_no_default(records: Records, member: str) -> None:
    """Raise ClientFault if the member is being closed out, or still owes."""
    if records.version(DEFAULTERS, member):
        message = f"no money leaves the accounts of {member} until its default is paid"
        raise ClientFault("FAILED_PRECONDITION", message)
