"""`exctl order history`, `fills`, `trades` and `lost`: the past, from the orders service."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, cast

import click

from cli.commands.trading.order_reason import last_reason
from cli.framework.output import enum_name
from cli.framework.params import Whole
from cli.framework.scales import InstrumentScale
from cli.framework.times import PAST
from cli.framework.verb import App, Verb, member_option, with_app
from exchange.model.notation.price_scale import PriceScale
from exchange.model.orders.forced import forced_cause

if TYPE_CHECKING:
    from exchange.api.v1.order_history_service_pb2 import FillRecord, LostActivity, OrderRecord
    from exchange.client import AsyncClient

account_option = click.option("--account", default="", help="Only this account of the member.")
symbol_option = click.option("--symbol", default="", help="Only this instrument.")


def period_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add the options that all order history lists share."""
    for option in (
        click.option(
            "--limit", type=Whole(0), default=100, show_default=True, help="Maximum rows; 0 = all."
        ),
        click.option("--oldest-first", is_flag=True, help="The default is newest first."),
        click.option("--until", type=PAST, help="Before this time."),
        click.option("--since", type=PAST, help="From this time on: -1h, or 2026-03-09."),
    ):
        command = option(command)
    return command


def _period(since: int | None, until: int | None, **others: Any) -> dict[str, Any]:
    times = {"start_time": since, "end_time": until}
    return others | {
        name: {"seconds": ns // 10**9, "nanos": ns % 10**9}
        for name, ns in times.items()
        if ns is not None
    }


def scale_of(row: Any) -> InstrumentScale:
    """The units of a stored row."""
    terms = row.display
    return InstrumentScale(terms.qty_decimals, PriceScale(terms.price_decimals, terms.price_offset))


def order_cells(record: OrderRecord) -> dict[str, object]:
    """The table cells of an order."""
    row, scale = record.order, scale_of(record)
    return {
        "order": row.order_id,
        "cl_ord_id": row.cl_ord_id,
        "member": row.member,
        "symbol": row.symbol,
        "side": enum_name(row, "side"),
        "type": enum_name(row, "ord_type"),
        "book": enum_name(row, "book"),
        "tif": enum_name(row, "time_in_force"),
        "qty": scale.qty(row.order_qty),
        "price": scale.price(row.price) if row.price else "",
        "status": enum_name(row, "ord_status"),
        "cum": scale.qty(row.cum_qty),
        "leaves": scale.qty(row.leaves_qty),
        "avg_px": scale.price(row.avg_px) if row.avg_px else "",
        "reason": enum_name(row, "reject_reason") or enum_name(record, "cancel_reason"),
    }


async def find_order(
    client: AsyncClient,
    cl_ord_id: str,
    order_id: int,
    member: str,
    account: str,
    *,
    symbol: str = "",
) -> OrderRecord:
    """An order from the store, or else as much as its node knows."""
    from exchange.api.v1.order_history_service_pb2 import OrderRecord
    from exchange.client import NotFoundError, UnavailableError

    outage = None
    try:
        if any(one.name == "orders" for one in await client.services()):
            return await client.order_record(
                cl_ord_id, order_id=order_id, member=member, account=account, symbol=symbol
            )
    except UnavailableError as error:
        from exchange.services.runtime.peers.order_history import HOME_ONLY

        outage = None if error.message == HOME_ONLY else error
    try:
        record = OrderRecord(
            order=await client.get_order(
                cl_ord_id, order_id=order_id, member=member, account=account, symbol=symbol
            )
        )
    except NotFoundError as error:
        raise (outage or error) from None
    if record.order.order_id:
        record.cancel_reason = cast("Any", await last_reason(client, record.order))
    if record.order.symbol:
        scale = InstrumentScale.of(await client.get_instrument(record.order.symbol)).at(
            record.order
        )
        record.display.qty_decimals = scale.qty_decimals
        record.display.price_decimals, record.display.price_offset = scale.prices
    else:
        record.display.price_decimals = PriceScale().decimals
    return record


def _show(
    app: App, name: str, rows: list[Any], cells: Callable[[Any], dict[str, object]], noun: str = ""
) -> None:
    if app.output.is_table:
        app.output.items(name, list(map(cells, rows)), noun=noun)
    else:
        app.output.rows(name, rows, {})


@click.command("history", cls=Verb)
@member_option
@account_option
@symbol_option
@click.option("--executed", is_flag=True, help="Only orders that have traded.")
@period_options
@with_app
def history(app: App, /, member: str | None, executed: bool, **filters: Any) -> None:
    """List a member's orders of all days and shards, by entry time.

    \b
    Examples:
      exctl order history --member alice
      exctl order history --member alice --symbol ABC --since 2026-03-09 --limit 0
    """

    async def ask(client: AsyncClient) -> list[OrderRecord]:
        fields = _period(**filters)
        return await client.order_history(member=member or "", executed_only=executed, **fields)

    def cells(record: OrderRecord) -> dict[str, object]:
        entered = record.order.entry_time.ToJsonString()
        more = {"entered": entered, "forced": forced_cause(record.order)}
        return order_cells(record) | {"account": record.order.account, **more}

    _show(app, "orders", app.run(ask, member=member), cells)


@click.command("fills", cls=Verb)
@member_option
@account_option
@symbol_option
@click.option("--order-id", type=Whole(0), default=0, help="Only this order, by any id it has had.")
@click.option("--net", is_flag=True, help="Drop busted fills and apply corrections.")
@period_options
@with_app
def fills(app: App, /, member: str | None, **filters: Any) -> None:
    """List a member's fills of all days and shards, with fees, busts and corrections.

    \b
    Examples:
      exctl order fills --member alice
      exctl -o csv order fills --member alice --net --since 2026-03-01 --limit 0
    """

    async def ask(client: AsyncClient) -> list[FillRecord]:
        return await client.fills(member=member or "", **_period(**filters))

    def cells(fill: FillRecord) -> dict[str, object]:
        row, scale = fill.report, scale_of(fill)
        return {
            "trade": row.trade_id,
            "type": enum_name(row, "exec_type"),
            "order": row.order_id,
            "cl_ord_id": row.cl_ord_id,
            "account": row.account,
            "symbol": row.symbol,
            "side": enum_name(row, "side"),
            "qty": scale.qty(row.last_qty),
            "price": scale.price(row.last_px),
            "fee": row.commission,
            "currency": row.commission_currency or fill.display.currency,
            "liquidity": enum_name(row, "liquidity"),
            "time": row.transact_time.ToJsonString(),
            "forced": forced_cause(row),
        }

    _show(app, "fills", app.run(ask, member=member), cells)


@click.command("trades", cls=Verb)
@click.argument("symbol")
@click.option("--net", is_flag=True, help="Drop busted trades.")
@period_options
@with_app
def trades(app: App, /, symbol: str, **filters: Any) -> None:
    """List an instrument's public trades of all days and shards, each as it stands now.

    \b
    Example:
      exctl order trades ABC --since 2026-03-09 --until 2026-03-10 --limit 0
    """

    def cells(row: Any) -> dict[str, object]:
        trade, scale = row.trade, scale_of(row)
        return {
            "trade": trade.trade_id,
            "symbol": trade.symbol,
            "price": scale.price(trade.price),
            "qty": scale.qty(trade.qty),
            "aggressor": enum_name(trade, "aggressor"),
            "type": enum_name(trade, "exec_type"),
            "book": enum_name(trade, "book"),
            "time": trade.transact_time.ToJsonString(),
        }

    found = app.run(lambda client: client.trade_history(symbol, **_period(**filters)))
    _show(app, "trades", found, cells)


@click.command("lost", cls=Verb)
@member_option
@account_option
@with_app
def lost(app: App, member: str | None, account: str) -> None:
    """List the orders and fills that a restore or DR promotion took back.

    An order with a `restored` status went back to that state, and may be open again. Operators see
    all members' by default.

    \b
    Examples:
      exctl order lost
      exctl -o csv order lost --member alice
    """
    found = app.run(
        lambda client: client.lost_activity(member=member or "", account=account), member=member
    )
    _show(app, "lost", found, _lost_cells, noun="lost orders or fills")


def _lost_cells(row: LostActivity) -> dict[str, object]:
    is_fill, back = row.HasField("fill"), order_cells(row.restored)
    own = row.fill.report if is_fill else row.order.order
    scale, report = scale_of(row.fill if is_fill else row.order), row.fill.report
    price = report.last_px if is_fill else own.price
    restored = f"{back['status']}, {back['leaves']} open" + f" at {back['price']}" * bool(
        row.restored.order.price
    )
    return {
        "lost": enum_name(report, "exec_type") if is_fill else "order",
        "member": row.fill.member or row.order.order.member,
        "account": own.account,
        "order": own.order_id,
        "cl_ord_id": own.cl_ord_id,
        "trade": report.trade_id or None,
        "symbol": own.symbol,
        "side": enum_name(own, "side"),
        "qty": scale.qty(report.last_qty if is_fill else own.order_qty),
        "price": scale.price(price) if price else None,
        "status": enum_name(own, "ord_status"),
        "restored": restored if row.HasField("restored") else "",
        "time": own.transact_time.ToJsonString(),
    }
