"""What a new account is, and what attaching an investor makes of one."""

from __future__ import annotations

import secrets

from exchange.errors import ClientFault
from exchange.feeds.refdata.directory import Directory
from exchange.model.command import UpdateAccount
from exchange.model.market.instrument import Account
from exchange.model.orders.identity import MAKE_INDEPENDENT
from exchange.model.store.namespaces import POLICIES
from exchange.model.venue.editions import default_of
from exchange.model.venue.venue_settings import CASH_ACCOUNTS
from exchange.model.versions.rules_version import RULES_10
from exchange.model.wire.codec import encode_command
from exchange.rpc.call import Call
from exchange.rpc.managed_records import write_record
from exchange.rpc.ports import Core
from exchange.rpc.translate.admin_outcome import raise_if_refused

CASH_ONLY_KEY = CASH_ACCOUNTS


def is_cash_only(directory: Directory) -> int:
    """1 if new accounts are cash accounts, as they are while the policy cannot be read."""
    policy = directory.records.decoded_or(POLICIES, CASH_ONLY_KEY, bool, unreadable=True)
    if policy is None and directory.rules_version >= RULES_10:  # a shard may lag behind home
        return int(default_of(directory.edition, CASH_ACCOUNTS))
    return int(bool(policy))


async def set_cash_only(core: Core, call: Call, *, cash_only: bool) -> None:
    """Change the policy. Raises ClientFault on a market whose rules cannot carry it out."""
    core.refuse_commands()
    if cash_only and (version := core.directory.rules_version) < RULES_10:
        raise ClientFault(
            "RULES_VERSION_TOO_OLD",
            f"this needs rules version {RULES_10} and this market runs version {version}: run "
            "`exctl cluster upgrade`",
        )
    await write_record(core, call, POLICIES, CASH_ONLY_KEY, cash_only)


async def make_independent(core: Core, call: Call, account: Account) -> None:
    """Make an account independent, if it is not and the market's rules can."""
    if not account.independent and core.directory.rules_version >= RULES_10:
        by = secrets.token_hex(12), call.principal.name
        command = UpdateAccount(account.account_id, 0, *by, MAKE_INDEPENDENT)
        outcome = await core.submit(encode_command(command), 1)
        now = core.directory.account(account.account_id)
        if not (now and now.independent):  # a call beside this one may have been first
            raise_if_refused(outcome)
