"""`exctl order`: enter, change and inspect orders."""

from __future__ import annotations

import shlex
import sys
from collections.abc import Iterable
from contextlib import suppress
from typing import TYPE_CHECKING, Any

import click

from cli.commands.trading import order_history
from cli.commands.trading.algo import submit_routed
from cli.commands.trading.list_checks import check_links, check_prices
from cli.commands.trading.order_terms import (
    changed_terms_options,
    instructions_of,
    new_order_options,
    term_cells,
    terms_of,
)
from cli.commands.trading.quoting import mass_quote, protect
from cli.commands.trading.reports import report_columns
from cli.framework import exit_codes
from cli.framework.output import canceled_by, enum_name, warn
from cli.framework.params import Whole
from cli.framework.scales import Scales, scales_of
from cli.framework.suggestions import name_hint
from cli.framework.times import MOMENT
from cli.framework.units import RAW
from cli.framework.verb import App, Verb, member_option, noun, with_app
from exchange.model.orders.forced import forced_cause

if TYPE_CHECKING:
    from exchange.client import AsyncClient, MassCancelOutcome, OrderOutcome
    from exchange.client.messages import Order

order = noun("order", "Submit, change and inspect orders.")
order.add_command(mass_quote)
order.add_command(protect)
order.add_command(order_history.history)
order.add_command(order_history.fills)
order.add_command(order_history.trades)
order.add_command(order_history.lost)

OPTION_HINTS = {
    "STOP_PRICE_NOT_ALLOWED": "--stop needs --type stop, stop-limit or if-touched, untriggered",
    "TRAIL_NOT_ALLOWED": "--trail needs --type trailing-stop, not yet triggered",
    "PEG_NOT_ALLOWED": "--peg, --offset and --cap need --type pegged",
}

cl_ord_id_option = click.option(
    "--cl-ord-id",
    metavar="ID",
    help="Client order id, which makes a retry safe. Default: a new UUID.",
)
order_id_option = click.option(
    "--order-id", type=Whole(1), help="Order id assigned by the exchange."
)


@order.command("submit", cls=Verb)
@click.argument("symbol")
@click.argument("side", type=click.Choice(["buy", "sell"], case_sensitive=False))
@click.argument("qty")
@click.argument("price", default="market")
@member_option
@cl_ord_id_option
@click.option(
    "--tif",
    default="DAY",
    show_default=True,
    help="Time in force: DAY, GTC, IOC, FOK, GTD, AT_THE_OPENING or AT_THE_CLOSE.",
)
@click.option("--account", default="", help="Account; the member's first if none is given.")
@click.option("--route", is_flag=True, help="Also trade at outside venues; see `exctl algo`.")
@new_order_options
@click.option(
    "--expire",
    "expire_ns",
    type=MOMENT,
    help="With --tif GTD: +1h, or 2026-03-09T16:00:00-04:00.",
)
@with_app
def submit(
    app: App,
    /,
    symbol: str,
    side: str,
    qty: str,
    price: str,
    member: str | None,
    cl_ord_id: str | None,
    tif: str,
    account: str,
    expire_ns: int | None,
    route: bool,
    **special: Any,
) -> None:
    """Submit an order and print its execution reports.

    QTY and PRICE are always in displayed units: shares or coins, and currency. Omit PRICE, or write
    "market", for a market order. Exits with 1 if the order is rejected. A retry with the same
    --cl-ord-id changes nothing and prints the original result (poss_dup).

    \b
    Examples:
      exctl order submit --member alice ABC buy 10 100.25
      exctl order submit --member bob --cl-ord-id b1 ABC sell 10 market
      exctl order submit --member mm1 BTC-USD buy 0.5 60000 --tif IOC
      exctl order submit --member alice ABC buy 10 99 --tif GTD --expire "2026-03-09 16:00 UTC"
      exctl order submit --member alice ABC sell 10 --type stop --stop 95.00
      exctl order submit --member alice ABC sell 10 --type market-if-touched --stop 110
      exctl order submit --member alice ABC sell 10 --type trailing-stop --trail 50bp
      exctl order submit --member alice ABC buy 500 100.25 --display 50
      exctl order submit --member alice ABC buy 20000 --dark --min-qty 5000
      exctl order submit --member alice ABC buy 10 --type pegged --peg primary --offset -0.05
      exctl order submit --member alice BTC-USD buy 0 --cash-qty 100
      exctl order submit --member alice ABC sell 10 105 --parent entry1
      exctl order submit --member alice CLK0 buy 1 -- -37.63
    """
    if route:
        side = "sell_short" if side == "sell" and special.pop("short") else side
        if expire_ns or any(special.values()):
            raise click.UsageError("--route takes a plain market or limit order, DAY or IOC")
        fields = {"symbol": symbol, "side": side, "qty": qty, "account": account}
        submit_routed(app, member, tif, price, request_id=cl_ord_id, **fields)
        return
    terms, instructions = terms_of(special), instructions_of(special)

    async def work(client: AsyncClient) -> tuple[Scales, OrderOutcome]:
        outcome = await client.submit_order(
            symbol,
            side,
            await _base_units(app, client, symbol, qty),
            price,
            cl_ord_id=cl_ord_id,
            tif=tif,
            account=account,
            expire_ns=expire_ns or 0,
            terms=terms,
            **instructions,
        )
        await _explain(app, client, outcome, member)
        return await _scales(app, client, outcome.reports), outcome

    _tell(app, *app.run(work, member=member))


@order.command("submit-list", cls=Verb)
@click.argument("symbol")
@click.argument("orders", nargs=-1, required=True)
@member_option
@click.option("--account", default="", help="Account; the member's first if none is given.")
@with_app
def submit_list(
    app: App, symbol: str, orders: tuple[str, ...], member: str | None, account: str
) -> None:
    """Submit an OCO pair, or an entry and its exits: all are accepted, or none.

    Each of the two or three ORDERS is what follows the symbol in `order submit`, in quotes. A
    retry is safe if each has a --cl-ord-id; a corrected list needs new ids. Each exit names the
    entry with --parent, and a second exit names the first with --oco.

    \b
    Examples:
      exctl order submit-list --member alice ABC "buy 10 99 --cl-ord-id e" "sell 10 105 --parent e"
      exctl order submit-list --member alice ABC "buy 10 98 --cl-ord-id o" "sell 10 106 --oco o"
      exctl order submit-list --member alice ABC "buy 10 99 --cl-ord-id in" \\
        "sell 10 --type stop --stop 95 --parent in --cl-ord-id loss" \\
        "sell 10 105 --parent in --oco loss --cl-ord-id profit"
    """
    parsed = [_listed_order(symbol, text) for text in orders]

    async def work(client: AsyncClient) -> tuple[Scales, OrderOutcome]:
        listed = [await client.prepare_order(account=account, **one) for one in parsed]
        check_links(listed)
        check_prices(listed, (await client.price_scale(symbol)).text)
        outcome = await client.submit_order_list(listed)
        await _explain(app, client, outcome, member)
        return await _scales(app, client, outcome.reports), outcome

    _tell(app, *app.run(work, member=member))


def _listed_order(symbol: str, text: str) -> dict[str, Any]:
    """The arguments of `prepare_order`."""
    own = [
        x for x in submit.params if x.expose_value and x.name not in {"member", "account", "route"}
    ]
    try:
        given = click.Command("", params=own).make_context("", [symbol, *shlex.split(text)]).params
    except (click.UsageError, ValueError) as error:
        raise click.UsageError(f"order {text!r}: {error}") from None
    plain = {key: given[key] for key in ("symbol", "side", "qty", "price", "cl_ord_id", "tif")}
    return (
        plain
        | instructions_of(given)
        | {"terms": terms_of(given), "expire_ns": given["expire_ns"] or 0}
    )


owner_option = click.option(
    "--account", default="", help="The order's account, if several use its client order id."
)
symbol_option = click.option(
    "--symbol", default="", help="The order's symbol, if several shards have its client order id."
)


@order.command("cancel", cls=Verb)
@owner_option
@symbol_option
@click.argument("orig_cl_ord_id", default="")
@member_option
@order_id_option
@cl_ord_id_option
@with_app
def cancel(
    app: App,
    orig_cl_ord_id: str,
    member: str | None,
    order_id: int | None,
    cl_ord_id: str | None,
    account: str,
    symbol: str,
) -> None:
    """Cancel an order by its client order id or --order-id.

    \b
    Examples:
      exctl order cancel --member alice a1
      exctl order cancel --member alice --order-id 17
    """
    _named(orig_cl_ord_id, order_id)

    async def work(client: AsyncClient) -> tuple[Scales, OrderOutcome]:
        outcome = await client.cancel_order(
            orig_cl_ord_id,
            order_id=order_id or 0,
            cl_ord_id=cl_ord_id,
            account=account,
            symbol=symbol,
        )
        if orig_cl_ord_id.isdecimal() and not any(row.order_id for row in outcome.reports):
            warn(f"{orig_cl_ord_id} was read as a client order id; for an order id, use --order-id")
        return await _scales(app, client, outcome.reports), outcome

    _tell(app, *app.run(work, member=member))


@order.command("replace", cls=Verb)
@owner_option
@symbol_option
@click.argument("orig_cl_ord_id", default="")
@click.option("--qty", help="New total quantity.")
@click.option("--price", help="New limit price.")
@member_option
@order_id_option
@cl_ord_id_option
@changed_terms_options
@with_app
def replace(
    app: App,
    /,
    orig_cl_ord_id: str,
    qty: str | None,
    price: str | None,
    member: str | None,
    order_id: int | None,
    cl_ord_id: str | None,
    account: str,
    symbol: str,
    **changed: Any,
) -> None:
    """Change an order's total quantity, price or terms. Reducing the quantity keeps priority.

    \b
    Examples:
      exctl order replace --member alice a1 --qty 5
      exctl order replace --member alice a1 --price 100.10 --cl-ord-id a2
      exctl order replace --member alice s1 --stop 96.00
      exctl order replace --member alice a1 --tif GTD --expire +1h
      exctl order replace --member alice s1 --type market
    """
    from exchange.client import NotFoundError

    _named(orig_cl_ord_id, order_id)
    terms = terms_of(changed)
    conversion = {key: changed[key] for key in ("ord_type", "tif", "expire_ns") if changed[key]}
    if qty is None and price is None and terms is None and not conversion:
        raise click.UsageError("give --qty, --price or terms to change, such as --type or --tif")

    async def work(client: AsyncClient) -> tuple[Scales, OrderOutcome]:
        with suppress(NotFoundError):  # the exchange rejects an unknown order with a report
            found = await client.get_order(
                orig_cl_ord_id, order_id=order_id or 0, account=account, symbol=symbol
            )
            await client.price_scale(found.symbol)
        outcome = await client.replace_order(
            orig_cl_ord_id,
            order_id=order_id or 0,
            qty=qty or 0,
            price=price or 0,
            account=account,
            symbol=symbol,
            cl_ord_id=cl_ord_id,
            terms=terms,
            **conversion,
        )
        await _explain(app, client, outcome, member)
        return await _scales(app, client, outcome.reports), outcome

    _tell(app, *app.run(work, member=member))


@order.command("mass-cancel", cls=Verb)
@member_option
@click.option("--symbol", default="", help="Only this instrument.")
@click.option("--account", default="", help="Only this account.")
@click.option("--side", type=click.Choice(["buy", "sell"], case_sensitive=False))
@click.option("--quotes", is_flag=True, help="Only quotes.")
@cl_ord_id_option
@with_app
def mass_cancel(
    app: App,
    member: str | None,
    symbol: str,
    account: str,
    side: str | None,
    quotes: bool,
    cl_ord_id: str | None,
) -> None:
    """Cancel your open orders that match the filters.

    \b
    Example:
      exctl order mass-cancel --member mm1 --symbol ABC
    """
    from exchange.client import as_dict
    from exchange.client.orders.skipped_cancels import skipped_orders, skipped_text
    from exchange.model.enums import Side

    async def work(client: AsyncClient) -> MassCancelOutcome:
        outcome = await client.mass_cancel(
            symbol=symbol, account=account, side=side, cl_ord_id=cl_ord_id, quotes_only=quotes
        )
        if not (quotes or outcome.is_rejected):
            left = await skipped_orders(
                client, symbol=symbol, account=account, side=Side[side.upper()] if side else 0
            )
            if left:
                warn(skipped_text(left))
        return outcome

    outcome = app.run(work, member=member)
    told = {
        "cl_ord_id": outcome.cl_ord_id,
        "poss_dup": outcome.poss_dup,
        "report": as_dict(outcome.report),
        "reports": [as_dict(report) for report in outcome.reports],
        "omitted_count": outcome.omitted_count,
    }
    text = outcome.report.text
    app.output.record(told, {"canceled": canceled_by(outcome.report), "text": text})
    sys.exit(exit_codes.REFUSED if outcome.is_rejected else exit_codes.OK)


@order.command("show", cls=Verb)
@owner_option
@click.argument("cl_ord_id", default="")
@member_option
@symbol_option
@order_id_option
@with_app
def show(
    app: App, cl_ord_id: str, member: str | None, order_id: int | None, account: str, symbol: str
) -> None:
    """Show an order by any of its client order ids or order ids, with the reason for its end.

    Without the orders service it finds only today's orders, and only recent reasons.

    \b
    Examples:
      exctl order show --member alice a1
      exctl -o json order show --member alice --order-id 17
    """
    _named(cl_ord_id, order_id)

    from exchange.client import as_dict

    record = app.run(
        lambda client: order_history.find_order(
            client, cl_ord_id, order_id or 0, member or "", account, symbol=symbol
        ),
        member=member,
    )
    cells, more = order_history.order_cells(record), as_dict(record)
    terms = term_cells(record.order, order_history.scale_of(record))
    if "stop" in terms:  # its CSV column is before first_order
        cells["stop"] = terms["stop"]
    if record.first_order_id not in {0, record.order.order_id}:
        cells["first_order"] = record.first_order_id
    if cause := forced_cause(record.order):
        terms["forced"] = cause
    app.output.record(more.pop("order") | more, cells | terms)


@order.command("list", cls=Verb)
@member_option
@click.option("--symbol", default="", help="Only this instrument.")
@click.option("--account", default="", help="Only this account of the member.")
@click.option("--live", is_flag=True, help="Only open orders.")
@click.option("--limit", type=Whole(0), default=0, help="Maximum rows; 0 = all.")
@with_app
def list_orders(
    app: App, member: str | None, symbol: str, account: str, live: bool, limit: int
) -> None:
    """List today's orders: your own, or all members' for an operator.

    \b
    Examples:
      exctl order list --live
      exctl -o jsonl order list --member alice --symbol ABC
    """

    async def work(client: AsyncClient) -> tuple[Scales, list[Order]]:
        from exchange.client.shards.moved_symbols import newest_rows

        found = await client.list_orders(
            symbol=symbol, live_only=live, limit=limit, member=member or "", account=account
        )
        found = newest_rows(found)
        return await _scales(app, client, found), found

    scales, found = app.run(work, member=member)
    app.output.rows("orders", found, _order_columns(scales))


def _named(cl_ord_id: str, order_id: int | None) -> None:
    if bool(cl_ord_id) == (order_id is not None):
        raise click.UsageError("name the order by its cl_ord_id or by --order-id")


# An unknown symbol has no scale; the exchange shall refuse it, so that the refusal is in the log.
async def _base_units(app: App, client: AsyncClient, symbol: str, qty: str) -> str | int:
    from exchange.client import NotFoundError, quantity_units

    try:
        decimals = await client.qty_decimals(symbol)
    except NotFoundError:
        if not qty.isdecimal():
            raise
        return quantity_units(qty, 0)
    if decimals and app.units.setting == RAW and qty.isdecimal():
        warn(f"warning: orders are in displayed units even with --units raw: {qty} {symbol}")
    return qty


async def _explain(
    app: App, client: AsyncClient, outcome: OrderOutcome, member: str | None
) -> None:
    """Print the figures behind a rejection, or the name that was probably meant."""
    from exchange.client.rejections import explain_rejection

    if not outcome.is_rejected or outcome.poss_dup:
        return
    report = outcome.reports[0]
    reason = enum_name(report, "reject_reason").upper()
    typed = {**click.get_current_context().params, "caller": member or app.connection.member}
    hint = await name_hint(app.connection, reason, typed)
    if (
        reason == "REDUCE_ONLY_WOULD_INCREASE"
        and (await client.get_instrument(report.symbol)).base_asset
    ):
        hint = f"{report.symbol} is a spot pair, which takes no --reduce-only; leave it out"
    text = hint or OPTION_HINTS.get(reason) or await explain_rejection(client, report)
    warn(f"{reason}: {text}")


async def _scales(app: App, client: AsyncClient, rows: Iterable[Any]) -> Scales:
    symbols = {row.symbol for row in rows if row.symbol} if app.output.is_table else set()
    if len(symbols) > 1:
        return scales_of(await client.list_instruments())
    return scales_of([await client.get_instrument(symbol) for symbol in symbols])


def _tell(app: App, scales: Scales, outcome: OrderOutcome) -> None:
    from exchange.client import as_dict

    output = app.output
    if output.form == "json":
        told: dict[str, Any] = {
            "cl_ord_id": outcome.cl_ord_id,
            "poss_dup": outcome.poss_dup,
            "attempts": outcome.attempts,
            "reports": [as_dict(report) for report in outcome.reports],
            "omitted_count": outcome.omitted_count,
        }
        output.record(told, {})
    else:
        is_explained = outcome.is_rejected and not outcome.poss_dup
        explained = [outcome.reports[0].exec_id] if is_explained else []
        output.rows("reports", outcome.reports, report_columns(scales, explained))
        if outcome.omitted_count:
            from_seq = outcome.reports[0].exec_id
            warn(
                f"{outcome.omitted_count} more reports: "
                f"`exctl watch executions --from-seq {from_seq}` shows all"
            )
    sys.exit(exit_codes.REFUSED if outcome.is_rejected else exit_codes.OK)


def _order_columns(scales: Scales) -> Any:

    def qty(row: Order, units: int) -> object:
        return scales[row.symbol].at(row).qty(units)

    return {
        "order": lambda row: row.order_id,
        "cl_ord_id": lambda row: row.cl_ord_id,
        "member": lambda row: row.member,
        "symbol": lambda row: row.symbol,
        "side": lambda row: enum_name(row, "side"),
        "type": lambda row: enum_name(row, "ord_type"),
        "book": lambda row: enum_name(row, "book"),
        "tif": lambda row: enum_name(row, "time_in_force"),
        "qty": lambda row: qty(row, row.order_qty),
        "price": lambda row: scales[row.symbol].price(row.price) if row.price else "",
        "status": lambda row: enum_name(row, "ord_status"),
        "cum": lambda row: qty(row, row.cum_qty),
        "leaves": lambda row: qty(row, row.leaves_qty),
        "avg_px": lambda row: scales[row.symbol].price(row.avg_px) if row.avg_px else "",
        "reason": lambda row: enum_name(row, "reject_reason"),
    }
