"""`exctl instrument`: list instruments and change their terms."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from decimal import Decimal
from typing import TYPE_CHECKING, Any

import click

from cli.commands.market.instrument_terms import optional_cells, optional_term_options, with_times
from cli.commands.market.venue import import_instruments, write_instruments
from cli.framework.confirm import confirm
from cli.framework.manual_price import ask_about_price, preview_by
from cli.framework.output import CSV, enum_name, warn
from cli.framework.params import CODE, NUMBER, Whole
from cli.framework.verb import (
    App,
    Verb,
    noun,
    reason_option,
    request_id_option,
    with_app,
    yes_option,
)
from cli.security.weak_settings import warn_of_margin
from exchange.model.notation.price_scale import PriceScale

if TYPE_CHECKING:
    from exchange.client import AsyncClient
    from exchange.client.messages import Instrument
    from exchange.client.transport.shard_directory import ShardDirectory

instrument = noun("instrument", "Manage instruments.")
instrument.add_command(import_instruments)

CLASSES = ("equity", "bond", "future", "option", "crypto")
STP_MODES = (
    "allow",
    "cancel_incoming",
    "cancel_resting",
    "cancel_both",
    "decrement_and_cancel",
)
QUANTITIES = ("lot_size", "min_order_qty", "max_order_qty")


def term_options(function: Callable[..., Any]) -> Callable[..., Any]:
    """Add the options for the terms of an instrument that can be changed later."""
    function = optional_term_options(function)
    for option in reversed(
        (
            click.option(
                "--tick-size",
                "--tick",
                "tick_size",
                help="Smallest price step, in the quote currency.",
            ),
            click.option(
                "--lot-size", "--lot", "lot_size", type=NUMBER, help="Quantity step [units]."
            ),
            click.option(
                "--qty-decimals",
                type=Whole(0, 9),
                help="Decimals of quantities. Default: those of --lot-size.",
            ),
            click.option("--min-order-qty", type=NUMBER, help="Minimum order quantity [units]."),
            click.option("--max-order-qty", type=NUMBER, help="Maximum order quantity [units]."),
            click.option(
                "--max-order-notional", type=NUMBER, help="Maximum order value [units]; 0 = none."
            ),
            click.option("--reference-price", help="Previous close, in the quote currency."),
            click.option(
                "--static-band-bp",
                type=Whole(0),
                help="Hard daily limit around the reference price; 0 = none.",
            ),
            click.option(
                "--contract-multiplier", type=Whole(1), help="Value of one point per contract."
            ),
            click.option(
                "--stp-default", type=click.Choice(STP_MODES), help="Self-trade prevention."
            ),
        )
    ):
        function = option(function)
    return function


@instrument.command("add", cls=Verb)
@click.argument("symbol")
@click.option("--asset-class", type=click.Choice(CLASSES), default="equity", show_default=True)
@click.option("--currency", type=CODE, default="USD", show_default=True, help="Quote currency.")
@click.option(
    "--mic",
    type=CODE,
    default="XXXX",
    show_default=True,
    help='Market identifier code, 4 characters; XXXX is ISO 10383\'s "no market".',
)
@click.option("--price-decimals", type=Whole(0, 18), help="Default: 9, or what the prices need.")
@click.option("--min-price", type=NUMBER, help="Lets a future trade down to this price, 0 or less.")
@term_options
@request_id_option
@with_app
def add(
    app: App,
    /,
    symbol: str,
    asset_class: str,
    currency: str,
    mic: str,
    request_id: str | None,
    **terms: Any,
) -> None:
    """Add an instrument. It is closed at first: open it with `exctl session open SYMBOL`.

    \b
    Examples:
      exctl instrument add ABC --tick-size 0.01
      exctl instrument add ABC --asset-class equity --currency EUR --mic XLOC --tick-size 0.01
      exctl instrument add BTC-USD --asset-class crypto --currency USD --mic XLOC \\
          --tick-size 0.01 --lot-size 0.00001 --qty-decimals 8 --base-asset BTC
      exctl instrument add CLZ0 --asset-class future --tick 0.01 --min-price -100 --expiry +90d
    """
    from exchange.client import instrument as new_instrument
    from exchange.client.decimals import decimal_places
    from exchange.model.market.instrument import default_max_qty

    if terms["tick_size"] is None:
        raise click.UsageError("--tick-size is required")
    shard = app.take_shard()
    given = with_times(_given(terms), is_bond=asset_class == "bond")
    given.setdefault("qty_decimals", decimal_places(given.get("lot_size", "1")))
    scale = PriceScale.fitting(
        terms["tick_size"], terms["reference_price"], terms["min_price"], terms["price_decimals"]
    )
    given |= _in_units(app, given, symbol, currency, given["qty_decimals"], scale)
    new = new_instrument(symbol, asset_class, currency=currency, mic=mic, **given)
    if "max_order_qty" not in given:
        most = default_max_qty(
            is_crypto=asset_class == "crypto",
            qty_decimals=new.qty_decimals,
            rules_version=app.run(lambda client: client.rules_version()),
        )
        new.max_order_qty = max(new.max_order_qty, most)
    told = app.run(lambda client: client.create_instrument(new, request_id=request_id, shard=shard))
    _show(app, told.instrument)
    if asset_class == "crypto" and not new.base_asset:
        warn(
            f"warning: without --base-asset, coins bought on {symbol} are a position that cannot "
            "be spent on other pairs or withdrawn as a balance"
        )
    _judge_band(app, told.instrument)


@instrument.command("update", cls=Verb)
@click.argument("symbol")
@click.option("--currency", type=CODE, help="Quote currency.")
@click.option("--mic", type=CODE, help="Market identifier code.")
@click.option("--status", type=click.Choice(["active", "retired"]), help="Retired is final.")
@term_options
@yes_option
@request_id_option
@with_app
def update(app: App, /, symbol: str, yes: bool, request_id: str | None, **terms: Any) -> None:
    """Change an instrument's terms. Lot size and decimals need an empty book.

    Retiring is permanent, cancels open orders and asks for confirmation. It settles a future at
    --reference-price, or else at the closing price.

    A reference price set between the close and the end of the day becomes the closing price.
    One more than 5 % from the valuation price shows what it would cause, and needs confirmation.

    \b
    Examples:
      exctl instrument update ABC --reference-price 101.50
      exctl instrument update ABC --static-band-bp 1000
      exctl instrument update ABC --status retired
      exctl instrument update FUT --status retired --reference-price 4650.25
    """
    from exchange.client.calls.instrument_terms import InstrumentTerms, set_terms

    given = _given(terms)
    if not given:
        raise click.UsageError("nothing to change; see --help for the options")
    optional = {name: given.pop(name) for name in InstrumentTerms.__annotations__ if name in given}
    current = app.run(lambda client: client.get_instrument(symbol))
    optional = with_times(optional, is_bond=current.HasField("bond") or "face_value" in optional)
    decimals = given.get("qty_decimals", current.qty_decimals)
    scale = PriceScale.of(current)
    given |= _in_units(app, given, symbol, given.get("currency", current.currency), decimals, scale)
    prices = {"tick_size": scale.steps, "reference_price": scale}
    given |= {name: of.units(given[name]) for name, of in prices.items() if name in given}
    if "max_order_notional" in given:
        given["max_order_notional"] = str(given["max_order_notional"])
    if "status" in given:
        given["status"] = f"INSTRUMENT_STATUS_{given['status'].upper()}"
    if "stp_default" in given:
        given["stp_default"] = given["stp_default"].value
    retires = terms["status"] == "retired"
    if price := given.get("reference_price"):
        asked = {"symbol": symbol, "price": scale.text(price), "retires": retires}
        ask_about_price(app, preview_by("PreviewReferencePrice", **asked), symbol, yes=yes)
    if retires:
        _confirm_retirement(app, current, given.get("reference_price"), yes=yes)
    # Start from the current terms, because option and bond terms are replaced as a whole.
    changed = type(current)(symbol=symbol, **given)
    for field, value in current.ListFields():
        if field.name in {"option", "bond", "price_decimals", "price_offset"}:
            changed.MergeFrom(type(current)(**{field.name: value}))
    fields = sorted([*given, *set_terms(changed, optional)])
    told = app.run(
        lambda client: client.update_instrument(
            changed, fields, request_id=request_id, confirm_far_price=bool(price)
        )
    )
    _show(app, told.instrument)
    if "static_band_bp" in given:
        _judge_band(app, told.instrument)


@instrument.command("rename", cls=Verb)
@click.argument("symbol")
@click.argument("new_symbol")
@request_id_option
@with_app
def rename(app: App, symbol: str, new_symbol: str, request_id: str | None) -> None:
    """Change a symbol. Orders and positions stay.

    \b
    Example:
      exctl instrument rename FB META
    """
    told = app.run(
        lambda client: client.rename_instrument(symbol, new_symbol, request_id=request_id)
    )
    _show(app, told.instrument)


@instrument.command("split", cls=Verb)
@click.argument("symbol")
@click.argument("ratio")
@reason_option
@yes_option
@request_id_option
@with_app
def split(
    app: App, symbol: str, ratio: str, reason: str, yes: bool, request_id: str | None
) -> None:
    """Split a closed instrument. RATIO is new:old, so 2:1 doubles the shares.

    Open orders are canceled, positions and prices are adjusted, and fractions are paid in cash.

    \b
    Examples:
      exctl instrument split ABC 2:1 --reason "stock split"
      exctl instrument split ABC 1:10 --reason "reverse split" --yes
    """
    num, colon, den = ratio.partition(":")
    if not colon or not num.isdecimal() or not den.isdecimal():
        raise click.UsageError(f"a ratio is written 2:1, not {ratio!r}")
    terms = (symbol, int(num), int(den), reason)
    would = app.run(
        lambda client: client.split_instrument(*terms, validate_only=True, request_id=request_id)
    )
    confirm(f"splits {symbol} {ratio}; {would.canceled_count} orders are canceled", symbol, yes=yes)
    told = app.run(lambda client: client.split_instrument(*terms, request_id=request_id))
    _show(app, told.instrument)


@instrument.command("list", cls=Verb)
@with_app
def list_instruments(app: App) -> None:
    """List instruments.

    \b
    Example:
      exctl -o json instrument list
    """

    async def ask(client: AsyncClient) -> tuple[list[Instrument], ShardDirectory]:
        found = await client.list_instruments()
        app.unconfirmed |= client.shard_directory.unlisted
        return found, client.shard_directory

    found, shards = app.run(ask)
    if app.output.form == CSV:
        write_instruments(app, found)
        return
    app.output.rows(
        "instruments",
        found,
        {
            "symbol": lambda row: row.symbol,
            "class": lambda row: enum_name(row, "asset_class"),
            "currency": lambda row: row.currency,
            "phase": lambda row: enum_name(row, "phase"),
            "tick": lambda row: PriceScale.of(row).steps.decimal(row.tick_size),
            "lot": lambda row: _qty(row, row.lot_size),
            "reference": lambda row: _price(row, row.reference_price),
            "last": lambda row: _price(row, row.last_px),
            "status": lambda row: enum_name(row, "status"),
            **({"shard": lambda row: shards.owner(row.symbol)} if shards.shards else {}),
        },
    )


@instrument.command("show", cls=Verb)
@click.argument("symbol")
@with_app
def show(app: App, symbol: str) -> None:
    """Show one instrument in full.

    \b
    Example:
      exctl instrument show ABC
    """
    _show(app, app.run(lambda client: client.get_instrument(symbol)))


def _confirm_retirement(app: App, listed: Instrument, price: int | None, *, yes: bool) -> None:
    from exchange.client.errors import ClientError

    symbol = listed.symbol

    async def fate(client: AsyncClient) -> str:
        if enum_name(listed, "asset_class") == "future":
            with suppress(ClientError):  # no perpetual, or a node that knows of none
                for row in await client.perpetuals([symbol]):
                    at = _price(listed, price) if price else f"the mark, now {row.mark_price or 0}"
                    return f"have their positions closed at {at}"
        return "cannot trade it any more"

    async def impact(client: AsyncClient) -> tuple[int, int]:
        open_orders = await client.list_orders(symbol=symbol, live_only=True)
        return len(open_orders), sum(row.symbol == symbol for row in await client.positions())

    orders, holders = app.run(impact)
    confirm(
        f"permanently retires {symbol}; {orders} orders are canceled, {holders} accounts that "
        f"hold it {app.run(fate)}",
        symbol,
        yes=yes,
    )


def _judge_band(app: App, changed: Instrument) -> None:
    settings = app.run(lambda client: client.risk_settings())
    warn_of_margin([changed], settings.account_limits)


def _in_units(
    app: App,
    given: dict[str, Any],
    symbol: str,
    currency: str,
    qty_decimals: int,
    scale: PriceScale,
) -> dict[str, int]:
    """The options that depend on --units, as the API counts them."""
    scales = dict.fromkeys(QUANTITIES, (qty_decimals, symbol))
    scales["max_order_notional"] = (scale.decimals + qty_decimals, currency)
    return {
        name: app.units.read(given[name], decimals, "--" + name.replace("_", "-"), unit)
        for name, (decimals, unit) in scales.items()
        if name in given
    }


def _given(terms: dict[str, Any]) -> dict[str, Any]:
    from exchange.model.enums import StpMode

    given = {name: value for name, value in terms.items() if value is not None}
    if "stp_default" in given:
        given["stp_default"] = StpMode[given["stp_default"].upper()]
    return given


def _price(row: Instrument, units: int) -> Decimal | str:

    return PriceScale.of(row).decimal(units) if units else ""


def _qty(row: Instrument, units: int) -> Decimal:
    from exchange.client import decimal_of

    return decimal_of(units, row.qty_decimals)


def _show(app: App, row: Instrument) -> None:
    from exchange.client.decimals import max_order_value

    cells: dict[str, object] = {
        "symbol": row.symbol,
        "id": row.instrument_id,
        "class": enum_name(row, "asset_class"),
        "currency": row.currency,
        "mic": row.mic,
        "status": enum_name(row, "status"),
        "phase": enum_name(row, "phase"),
        "tick size": PriceScale.of(row).steps.decimal(row.tick_size),
        "lot size": _qty(row, row.lot_size),
        "qty decimals": row.qty_decimals,
        "min order qty": _qty(row, row.min_order_qty),
        "max order qty": _qty(row, row.max_order_qty),
        "max order notional": max_order_value(row),
        "reference price": _price(row, row.reference_price),
        "static band bp": row.static_band_bp,
        "multiplier": row.contract_multiplier,
        "stp default": enum_name(row, "stp_default"),
        "last": _price(row, row.last_px),
    }
    app.output.record(row, cells | optional_cells(row))
