"""The accounts that one customer has had, as defaults moved it from member to member."""

from __future__ import annotations

from exchange.feeds.refdata.directory import Directory
from exchange.feeds.refdata.records import Records
from exchange.model.store.namespaces import PORTED_FROM, PORTED_TO
from exchange.rpc.access.accounts.kyc_status import find_account


def lineage(records: Records, name: str) -> list[str]:
    """A customer's accounts as MEMBER/ACCOUNT, from the first to the present one.

    Raises UnreadableRecord.
    """
    names = [name]
    while (earlier := records.decoded(PORTED_FROM, names[0], str)) and earlier not in names:
        names.insert(0, earlier)
    while (later := records.decoded(PORTED_TO, names[-1], str)) and later not in names:
        names.append(later)
    return names


def lineage_ids(directory: Directory, account_id: int) -> list[int]:
    """The ids of the accounts in an account's `lineage`. An unknown id has only itself."""
    if not directory.records.count(PORTED_FROM):
        return [account_id]
    account = directory.account(account_id)
    member = directory.member(account.member_id) if account else None
    if not (account and member):
        return [account_id]
    account_ids = []
    for name in lineage(directory.records, f"{member.name}/{account.name}"):
        member_name, _, account_name = name.partition("/")
        account_ids.append(find_account(directory, member_name, account_name).account_id)
    return account_ids
