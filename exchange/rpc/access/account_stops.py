"""After a reversed deposit, no money leaves an account or its sub-accounts until staff agree."""

from __future__ import annotations

from exchange.errors import ClientFault
from exchange.feeds.refdata.records import Records
from exchange.model.store.namespaces import ACCOUNT_STOPS
from exchange.rpc.access.sub_accounts import main_account


def stop_key(records: Records, member: str, account: str) -> str:
    """The key of the record that would stop an account."""
    return f"{member}/{main_account(records, member, account)}"


def require_no_stop(records: Records, member: str, account: str) -> None:
    """Raise ClientFault if the account is stopped."""
    if records.version(ACCOUNT_STOPS, key := stop_key(records, member, account)):
        message = f"a deposit of {key} was reversed; no money leaves it until the venue releases it"
        raise ClientFault("FAILED_PRECONDITION", message)
