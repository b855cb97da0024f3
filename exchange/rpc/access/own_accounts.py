"""Which accounts hold the venue's own money now. The first directory given has the records."""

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
    named = _declared(shards[0]).union(*(shard.insurance_accounts() for shard in shards))
    return {key for key in named if (one := shards[0].account(key)) and not one.independent}


def guarded_accounts(*shards: Directory) -> set[int]:
    """The declared accounts and, where the edition guards them, the insurance funds."""
    insured = shards if default_of(shards[0].edition, "fund_withdrawals") else ()
    return _declared(shards[0]).union(*(shard.insurance_accounts() for shard in insured))


def refuse_handout(directory: Directory, legs: Sequence[TransferLeg]) -> None:
    """Refuse to transfer the venue's money to a customer: only clearing knows what it can spare."""
    own = own_accounts(directory)
    guarded, cash = own & guarded_accounts(directory), [leg for leg in legs if leg.currency]
    paid = {x.currency for x in cash if x.amount > 0 and x.account_id not in {OUTSIDE, *own}}
    for leg in cash:
        if leg.amount < 0 and leg.account_id in guarded and leg.currency in paid:
            name = "/".join(directory.target_names(KillScope.ACCOUNT, leg.account_id))
            raise ClientFault(
                "FAILED_PRECONDITION",
                f"{name} holds the venue's own money; use `exctl ledger move`, "
                "which checks that the venue can spare it",
            )


def _declared(directory: Directory) -> set[int]:
    return {int(key) for key, _ in directory.records.items(OWN_ACCOUNTS) if key.isdecimal()}
