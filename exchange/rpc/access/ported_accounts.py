"""The accounts that one customer has had, as defaults moved it from member to member."""

from __future__ import annotations

from exchange.feeds.refdata.directory import Directory
from exchange.feeds.refdata.records import Records
from exchange.model.store.namespaces import PORTED_FROM, PORTED_TO
from exchange.rpc.access.kyc_status import find_account


def lineage(records: Records, name: str) -> list[str]:
    """From the first account to the present one, as MEMBER/ACCOUNT. Raises UnreadableRecord."""
    names = [name]
    while (earlier := records.decoded(PORTED_FROM, names[0], str)) and earlier not in names:
        names.insert(0, earlier)
    while (later := records.decoded(PORTED_TO, names[-1], str)) and later not in names:
        names.append(later)
    return names


def lineage_ids(directory: Directory, account_id: int) -> list[int]:
    """As `lineage`. An unknown id has only itself."""
    account = directory.account(account_id) if directory.records.count(PORTED_FROM) else None
    if not (account and (member := directory.member(account.member_id))):
        return [account_id]
    names = lineage(directory.records, f"{member.name}/{account.name}")
    return [find_account(directory, *name.partition("/")[::2]).account_id for name in names]
