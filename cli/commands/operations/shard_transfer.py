"""`exctl shard transfer`, `move`, `pending` and `settle`."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Any

import click

from cli.framework import exit_codes
from cli.framework.confirm import confirm
from cli.framework.output import warn
from cli.framework.params import CODE, NUMBER
from cli.framework.verb import App, Verb, member_option, request_id_option, with_app, yes_option
from exchange.model.store.shard_moves import RUNNING, LostTransfer

if TYPE_CHECKING:
    from exchange.client import AsyncClient

_reason_option = click.option("--reason", default="", help="Why; kept in the ledger.")


@click.command("transfer", cls=Verb)
@click.argument("member")
@click.argument("account")
@click.argument("asset", type=CODE)
@click.argument("amount", type=NUMBER)
@click.option("--from", "from_shard", metavar="SHARD", help="Default: the home shard.")
@click.option("--to", "to_shard", metavar="SHARD", required=True, help="Shard to credit.")
@click.option("--own", is_flag=True, help="Act as MEMBER, not as an operator.")
@_reason_option
@request_id_option
@with_app
def transfer(app: App, /, member: str, asset: str, amount: str, own: bool, **given: str) -> None:
    """Move an account's currency or coins to another shard.

    Exits with 6 if they are still in flight. They then arrive later: do not send them again.

    \b
    Example:
      exctl shard transfer alice alice USD 5000 --to s2
    """

    async def send(client: AsyncClient) -> bool:
        await client.shards()
        given["from_shard"] = given["from_shard"] or client.shard_directory.home
        return await client.transfer_to_shard(asset, amount, member="" if own else member, **given)

    has_arrived = app.run(send, member=member if own else None)
    row = {
        "account": f"{member}/{given['account']}",
        "asset": asset,
        "amount": amount,
        "from": given["from_shard"],
        "to": given["to_shard"],
        "state": "credited" if has_arrived else "in flight",
    }
    app.output.record(row, row)
    if not has_arrived:
        warn("debited, and not yet credited; follow it with `exctl shard pending`")
        sys.exit(exit_codes.NOT_CONFIRMED)


@click.command("move", cls=Verb)
@click.argument("symbol")
@click.option("--to", "to_shard", metavar="SHARD", help="Default: the one with fewest symbols.")
@click.option(
    "--cancel-session-orders",
    is_flag=True,
    help="Cancel orders of cancel-on-disconnect sessions, which cannot move.",
)
@_reason_option
@request_id_option
@with_app
def move(app: App, /, symbol: str, to_shard: str | None, **options: Any) -> None:
    """Move a symbol, with its orders, positions and their funds, to another shard.

    Trading in it pauses briefly. An interrupted move is finished by the `shards` service, or by
    running this again.

    \b
    Example:
      exctl shard move ABC --to s2
    """
    found = app.run(lambda client: client.move_symbol(symbol, to_shard or "", **options))
    cells = {"symbol": symbol, "from": found.from_shard, "to": found.to_shard, "state": found.state}
    app.output.record(found, cells)
    if found.state == RUNNING:
        warn("the move is not finished; is the `shards` service running?")
        sys.exit(exit_codes.NOT_CONFIRMED)


@click.command("pending", cls=Verb)
@member_option
@with_app
def pending(app: App, /, member: str | None) -> None:
    """List funds in flight between shards and, for operators, unfinished moves.

    Operators also see what lost one side in a restore or promotion; the exit status is then 5.

    \b
    Example:
      exctl shard pending
    """

    async def read(client: AsyncClient) -> list[dict[str, str]]:
        rows = [
            (f"{x.amount} {x.asset}", f"{x.member}/{x.account}", x.from_shard, x.to_shard)
            for x in await client.funds_in_flight(member or "")
        ]
        moves = [] if member else await client.moves()
        rows += [(x.symbol, "", x.from_shard, x.to_shard) for x in moves if x.state == RUNNING]
        return [dict(zip(("what", "account", "from", "to"), row, strict=True)) for row in rows]

    async def unsettled(client: AsyncClient) -> list[LostTransfer]:
        from exchange.client import PermissionDeniedError
        from exchange.services.shards.repair import stored_problems

        try:
            return list((await stored_problems(client)).values())
        except PermissionDeniedError:
            warn("your role cannot list what a restore left unsettled; `exctl status` shows it")
            return []

    rows = app.run(read, member=member)
    problems = [] if member else app.run(unsettled)
    app.output.items("pending", rows + [_row(one) for one in problems])
    for one in problems:
        warn(f"alarm: {one.text}; run `exctl shard settle`")
    sys.exit(exit_codes.UNHEALTHY if problems else exit_codes.OK)


@click.command("settle", cls=Verb)
@click.option(
    "--accept",
    "accepted",
    multiple=True,
    metavar="MEMBER/ACCOUNT",
    help="Book nothing for this account: its difference was corrected by hand, or written off.",
)
@yes_option
@with_app
def settle(app: App, accepted: tuple[str, ...], yes: bool) -> None:
    """Repair transfers and moves that lost one side in a restore or DR promotion.

    A lost credit or debit is booked again, a symbol that no shard has is imported again, and
    the older of two copies of a symbol is removed with its orders. Exits with 5 if something is
    left.

    \b
    Examples:
      exctl shard settle
      exctl shard settle --accept alice/alice
    """
    from exchange.services.shards import repair

    app.is_strict = True
    found = app.run(repair.survey)
    if unknown := set(accepted).difference(one.account for one in found):
        raise click.UsageError(f"--accept {min(unknown)}: that account has no difference")
    if found:
        confirm("; ".join(one.text for one in found), "settle", yes=yes)
    left = app.run(lambda client: repair.settle(client, accepted, only_safe=not found))
    if left or not app.output.is_table:
        app.output.items("unsettled", [{**_row(one), "problem": one.text} for one in left])
    if not left:
        warn("the shards agree")
    sys.exit(exit_codes.UNHEALTHY if left else exit_codes.OK)


def _row(problem: LostTransfer) -> dict[str, str]:
    return {
        "what": problem.what,
        "account": problem.account,
        "from": problem.from_shard,
        "to": problem.to_shard,
    }
