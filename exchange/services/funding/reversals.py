"""Takes back a credited deposit whose money the custodian no longer has."""

from __future__ import annotations

from typing import Any

from exchange.rpc.access.account_stops import stop_key
from exchange.rpc.access.ported_accounts import lineage
from exchange.rpc.translate.money import cash_text
from exchange.services.funding.books import Books
from exchange.services.funding.payment import REVERSED, SENDING, Payment
from exchange.services.funding.stops import stop_account


async def reverse(books: Books, one: Payment, **changes: Any) -> Payment:
    """Stop the account, then debit it. Runs inside `Books.exclusively`."""
    ctx = books.ctx
    await stop_account(ctx, one)
    owner = stop_key(ctx.records, one.member, one.account)
    names = lineage(ctx.records, owner)
    sending = [x for x in await books.where(state=SENDING) if x.owner in names]
    recall = f". Already being paid: {', '.join(x.id for x in sending)}" if sending else ""
    await ctx.notice(
        f"deposit {one.id} of {cash_text(one.amount)} {one.asset} is reversed, and withdrawals "
        f"are stopped until `exctl funding release {owner}`{recall}"
    )
    return await books.change(one, state=REVERSED, confirmations=0, **changes)
