"""Explain a rejected order with the figures behind it.

The server gives an instrument's tick, lot and limits, from rules version 10 the figures of funds
and margin, and from version 13 an account's limits. What it leaves out is read afterwards, from the
instrument and the account as they are then.
"""

from __future__ import annotations

from decimal import Decimal

from exchange.client.aio import AsyncClient
from exchange.client.decimals import decimal_of, max_order_value
from exchange.client.display.methods import twin
from exchange.client.errors import ClientError
from exchange.client.messages import AccountLimits, ExecutionReport, Instrument, Portfolio
from exchange.model.enums import ExecType
from exchange.model.market.instrument import TickBand
from exchange.model.market.order_limits import OrderLimits, limit_text, without_wire_units
from exchange.model.money.risk import AccountType
from exchange.model.notation.decimals import parse_units
from exchange.model.notation.price_scale import PriceScale
from exchange.model.reject import TEXT
from exchange.model.reject import RejectReason as R
from exchange.model.units import CASH_DECIMALS

_WITH_FIGURES = tuple(f"{text}: " for text in TEXT.values())


async def explain_rejection(client: AsyncClient, report: ExecutionReport) -> str:
    """The reason for a rejection with its numbers in displayed units, where they can be read."""
    client, report = twin(client, AsyncClient), getattr(report, "raw", report)
    text = without_wire_units(report.text)
    if text.startswith(_WITH_FIGURES):
        return text
    try:
        instrument = await client.get_instrument(report.symbol)
        portfolio, *_ = await _shard(client, report.symbol).portfolios(account=report.account)
    except ClientError:
        return text
    # The report of a rejected replace describes the order as it was, not the request.
    qty = value = None
    if report.exec_type == ExecType.REJECTED.value:
        qty = decimal_of(report.order_qty, instrument.qty_decimals)
        if report.price:
            value = (
                qty
                * PriceScale.of(instrument).decimal(report.price)
                * instrument.contract_multiplier
            )
    if text in TEXT.values():  # an older server, an old report or a duplicate
        limit = limit_text(_limits(instrument), report.symbol, report.reject_reason, report.price)
        text += without_wire_units(limit)
    figures = _of_band(instrument) | _of_account(portfolio, instrument, value)
    figures |= _maximums(instrument, portfolio.limits, qty, value)
    return figures.get(report.reject_reason, "{}").format(text)


def lacks_figures(error: ClientError) -> bool:
    """Whether a debit was refused for its balance, and the engine gave no cause of its own."""
    is_short = error.reason == R.INSUFFICIENT_BALANCE.name
    return is_short and not error.message.startswith(_WITH_FIGURES)


async def explain_shortfall(
    client: AsyncClient, member: str, account: str, asset: str, amount: Decimal
) -> str:
    """Explain an insufficient balance for a withdrawal or transfer. Raises ClientError."""
    portfolio, *_ = await _shard(twin(client, AsyncClient), asset).portfolios(member, account)
    has = "has none"
    for balance in (row for row in portfolio.balances if row.currency == asset):
        has = f"can withdraw {balance.withdrawable or 0} of {balance.cash}"
        if Decimal(balance.withdrawal_hold or 0):
            has += f", with {balance.withdrawal_hold} on hold"
        if Decimal(balance.payable or 0):
            has += f", and owes {balance.payable}"
        is_margin = portfolio.limits.account_type == AccountType.MARGIN.value
        if is_margin and portfolio.holdings and amount <= Decimal(balance.cash):
            has += (
                "; initial margin counts each position at the worse of its valuation price"
                " and its latest trades, quotes or auction price"
            )
    for held in (row for row in portfolio.holdings if row.symbol == asset):
        decimals = await client.qty_decimals(asset)
        qty, offered = (decimal_of(n, decimals) for n in (held.qty, held.open_sell_qty))
        has = f"holds {qty:f} with {offered:f} on offer"
        if amount <= qty - offered:
            has += f", and must keep {_kept(portfolio)}"
    return f"insufficient balance: needs {amount:f} {asset}, {member}/{portfolio.account} {has}"


def _kept(portfolio: Portfolio) -> str:
    """What keeps an account from delivering securities that it has not offered."""
    if portfolio.limits.account_type != AccountType.CASH.value:
        return "its margin"
    for row in portfolio.balances:
        if (debt := Decimal(row.payable or 0) - Decimal(row.cash or 0)) > 0:
            return f"them until it has deposited the {debt:f} {row.currency} that it owes"
    return "those that cover its written calls"


def _shard(client: AsyncClient, symbol: str) -> AsyncClient:
    """Return the client for the symbol's shard, since only the funds there count."""
    directory = client.shard_directory
    is_sharded = client.is_routed and directory.shards
    return client.pinned(directory.owner(symbol)) if is_sharded else client


def qty_limit(limits: AccountLimits, name: str) -> str:
    """An account's `max_position` or `max_order_qty`, marked if it counts smallest units."""
    raw = getattr(limits, name)
    return f"{raw} (smallest units)" if raw else getattr(limits, f"{name}_display") or "0"


def _limits(instrument: Instrument) -> OrderLimits:
    return OrderLimits(
        instrument.tick_size,
        tuple(TickBand(row.from_price, row.tick_size) for row in instrument.tick_table),
        instrument.lot_size,
        instrument.min_order_qty,
        instrument.max_order_qty,
        parse_units(instrument.min_order_notional or "0", CASH_DECIMALS, most=None),
        int(instrument.max_order_notional or 0),
        PriceScale.of(instrument),
        instrument.qty_decimals,
        instrument.currency,
        instrument.base_asset,
        bool(instrument.bond.face_value),
    )


def _of_band(instrument: Instrument) -> dict[int, str]:
    reference = PriceScale.of(instrument).decimal(instrument.reference_price)
    return {R.PRICE_OUT_OF_BAND: f"{{}} of {instrument.static_band_bp} bp around {reference:f}"}


def _of_account(
    account: Portfolio, instrument: Instrument, value: Decimal | None
) -> dict[int, str]:
    limits, currency = account.limits, instrument.currency
    power = next((row.buying_power for row in account.balances if row.currency == currency), "0")
    held = [row for row in account.holdings if row.symbol == instrument.symbol]
    free = decimal_of(sum(row.qty - row.open_sell_qty for row in held), instrument.qty_decimals)
    for row in account.balances:
        if row.currency == instrument.base_asset:
            free = Decimal(row.cash) - Decimal(row.reserved)
    needs = f"order needs {value:f} {currency} plus fees, " if value else ""
    funds = f"{{}}: {needs}{power} {currency} available"
    mark = PriceScale.of(instrument).decimal(instrument.last_px or instrument.reference_price)
    return {
        R.INSUFFICIENT_CASH: funds,
        R.INSUFFICIENT_MARGIN: funds,
        R.INSUFFICIENT_POSITION: f"{{}}: {free:f} available",
        R.CREDIT_LIMIT_EXCEEDED: f"{{}} of {limits.credit_limit} {currency}",
        R.POSITION_LIMIT_EXCEEDED: f"{{}} of {qty_limit(limits, 'max_position')}",
        R.PRICE_OUTSIDE_COLLAR: f"{{}} of {limits.collar_bp or 500} bp around {mark:f}",
        R.CONCENTRATION_EXCEEDED: f"{{}} of {limits.concentration_bp} bp of equity",
        R.MARKET_IMPACT_TOO_LARGE: f"{{}}; the limit is {limits.adv_bp} bp",
    }


def _maximums(
    instrument: Instrument, limits: AccountLimits, qty: Decimal | None, value: Decimal | None
) -> dict[int, str]:
    """Return messages for size limit rejections, naming the instrument's or account's limit."""

    def exceeded(what: str, asked: Decimal | None, listed: Decimal, own: Decimal, unit: str) -> str:
        bounds = [
            f"the {whose}'s maximum of {bound:f} {unit}"
            for whose, bound in (("instrument", listed), ("account", own))
            if bound and (asked is None or asked > bound)
        ]
        what += f" {asked:f}" if asked else ""
        return f"{what} is above {(' and ' if asked else ' or ').join(bounds)}" if bounds else "{}"

    decimals = instrument.qty_decimals
    most = decimal_of(instrument.max_order_qty, decimals)
    own_qty = Decimal(limits.max_order_qty_display or decimal_of(limits.max_order_qty, decimals))
    asked = "" if qty is None else f"{qty:f} "
    own_value = Decimal(limits.max_order_notional or 0)
    return {
        R.INVALID_QUANTITY: f"quantity {asked}must be above 0 and at most {most:f}",
        R.ABOVE_MAX_ORDER_QTY: exceeded("quantity", qty, most, own_qty, instrument.symbol),
        R.ABOVE_MAX_ORDER_NOTIONAL: exceeded(
            "order value", value, max_order_value(instrument), own_value, instrument.currency
        ),
    }
