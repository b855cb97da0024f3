"""Sub-accounts. One is named MAIN.NAME, and listed in a replicated record of its main account."""

from __future__ import annotations

from exchange.feeds.refdata.records import Records
from exchange.model.store.namespaces import SUB_ACCOUNTS

INHERITED_LIMITS = (
    ("max_order_notional",),
    ("credit_limit",),
    ("max_position", "max_position_display"),
    ("max_order_qty", "max_order_qty_display"),
    ("retail",),
    ("collar_bp",),
    ("concentration_bp",),
    ("adv_bp",),
)
"""The limits that pass to a sub-account, each as the fields of AccountLimits that can hold it."""


def sub_accounts(records: Records, member: str, account: str) -> list[str]:
    """The full names of an account's sub-accounts. Raises UnreadableRecord."""
    return records.decoded(SUB_ACCOUNTS, f"{member}/{account}", list[str]) or []


def sub_account_hint(own: str, named: str) -> str:
    """The end of the refusal for a caller that names a sub-account of its account, else ""."""
    if not named.startswith(f"{own}."):
        return ""
    return '; for a sub-account, choose "Use" on the Account page, then create a key for it'


def main_account(records: Records, member: str, account: str) -> str:
    """The main account of a sub-account; any other account's own name."""
    main, _, _ = account.rpartition(".")
    return main if account in sub_accounts(records, member, main) else account
