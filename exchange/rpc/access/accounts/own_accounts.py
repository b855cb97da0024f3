"""Find the accounts that hold the venue's own money, and guard transfers out of them.

Of several shards' directories, the first must be the one with the records of declared accounts.
"""

from __future__ import annotations

from collections.abc import Sequence

from exchange.errors import ClientFault
from exchange.feeds.refdata.directory import Directory
from exchange.model.enums import KillScope
from exchange.model.money.transfer import OUTSIDE, TransferLeg
from exchange.model.store.namespaces import OWN_ACCOUNTS
from exchange.model.venue.editions import default_of


def own_accounts(*shards: Directory) -> set[int]:
    """The declared accounts and the insurance funds. An independent one is always a customer's."""
    home = shards[0]
    candidate_ids = _declared(home) | _insurance_funds(shards)
    accounts = {account_id: home.account(account_id) for account_id in candidate_ids}
    return {key for key, account in accounts.items() if account and not account.independent}


def guarded_accounts(*shards: Directory) -> set[int]:
    """The declared accounts and, where the edition guards them, the insurance funds."""
    home = shards[0]
    if default_of(home.edition, "fund_withdrawals"):
        return _declared(home) | _insurance_funds(shards)
    return _declared(home)


def refuse_handout(directory: Directory, legs: Sequence[TransferLeg]) -> None:
    """Refuse to transfer the venue's money to a customer: only clearing knows what it can spare."""
    own_ids = own_accounts(directory)
    guarded_ids = own_ids & guarded_accounts(directory)
    cash_legs = [leg for leg in legs if leg.currency]
    customer_legs = [leg for leg in cash_legs if leg.account_id not in {OUTSIDE, *own_ids}]
    paid_currencies = {leg.currency for leg in customer_legs if leg.amount > 0}
    for leg in cash_legs:
        if leg.amount < 0 and leg.account_id in guarded_ids and leg.currency in paid_currencies:
            name = "/".join(directory.target_names(KillScope.ACCOUNT, leg.account_id))
            raise ClientFault(
                "FAILED_PRECONDITION",
                f"{name} holds the venue's own money; use `exctl ledger move`, "
                "which checks that the venue can spare it",
            )


def _insurance_funds(shards: Sequence[Directory]) -> set[int]:
    return {account_id for shard in shards for account_id in shard.insurance_accounts()}


def _declared(directory: Directory) -> set[int]:
    return {int(key) for key, _ in directory.records.items(OWN_ACCOUNTS) if key.isdecimal()}
