"""Format and follow trading status for `book`, `watch` and `auction`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from cli.framework.output import enum_name
from cli.framework.scales import InstrumentScale, scales_of
from cli.framework.verb import App

if TYPE_CHECKING:
    from exchange.client import AsyncClient
    from exchange.client.messages import TradingNotice, TradingStatus


def follow_status(app: App, symbols: Sequence[str], limit: int | None) -> None:
    """Show statuses and notices as they come, a line for each; end after `limit` of them."""

    async def work(client: AsyncClient) -> None:
        scales = scales_of(await client.list_instruments())
        count = 0
        async for message in client.watch_trading_status(*symbols):
            rows: list[TradingStatus | TradingNotice] = [*message.notices, *message.statuses]
            for row in rows:
                scale = scales[row.symbol]
                app.output.item(row, f"{row.seq} {row.symbol} {_words(row, scale)}")
                count += 1
                if count == limit:
                    return

    app.run(work)


def status_words(status: TradingStatus, scale: InstrumentScale) -> str:
    """Phase, and what a call indicates or when a halt ends."""
    words = [enum_name(status, "phase")]
    if status.ipo:
        words.append("ipo")
    if status.limit_up_px:
        low, high = scale.price(status.limit_down_px), scale.price(status.limit_up_px)
        words.append(f"limits {low:f} to {high:f}")
    if status.HasField("limit_pause_time"):
        words.append(f"limit state, pauses {status.limit_pause_time.ToJsonString()}")
    if status.extended:
        words.append("extended")
    if status.indicative_px:
        words.append(_at(status.indicative_volume, status.indicative_px, scale))
    if status.imbalance_side:
        words.append(f"imbalance {_imbalance(status, scale)}")
    if status.HasField("reopen_time"):
        words.append(f"reopens {status.reopen_time.ToJsonString()}")
    if status.halted_for_the_day:
        words.append("halted for the day")
    return " ".join(words)


def _words(row: TradingStatus | TradingNotice, scale: InstrumentScale) -> str:
    from exchange.client.messages import TradingStatus

    if isinstance(row, TradingStatus):
        return status_words(row, scale)
    return f"* {_notice_words(row, scale)}"


def _notice_words(row: TradingNotice, scale: InstrumentScale) -> str:
    """What happened, in a few words."""
    match row.WhichOneof("notice"):
        case "phase":
            previous, phase = enum_name(row.phase, "previous"), enum_name(row.phase, "phase")
            return f"{previous} -> {phase} {row.phase.reason}".rstrip()
        case "uncross":
            return f"uncrossed {_at(row.uncross.volume, row.uncross.price, scale)}"
        case "extension":
            if not row.extension.price:
                return "call extended after a failover"
            return f"call extended, it would uncross at {scale.price(row.extension.price):f}"
        case "volatility":
            return f"volatility interruption at {scale.price(row.volatility.price):f}"
        case "breaker":
            scope = "market" if row.breaker.market_wide else "instrument"
            price = scale.price(row.breaker.price)
            return f"circuit breaker of the {scope}, level {row.breaker.level}, at {price:f}"
        case "closing_price":
            return f"closing price {scale.price(row.closing_price.price):f}"
        case "split":
            return f"split, {row.split.num} for {row.split.den}"
        case "trade_change" if row.trade_change.busted:
            return f"trade {row.trade_change.trade_id} busted"
        case "trade_change":
            now = scale.qty(row.trade_change.qty)
            price = scale.price(row.trade_change.price)
            return f"trade {row.trade_change.trade_id} corrected to {now:f} @ {price:f}"
        case other:
            return str(other)


def _at(volume: str, price: int, scale: InstrumentScale) -> str:

    return f"{scale.qty(int(volume)):f} @ {scale.price(price):f}"


def _imbalance(status: TradingStatus, scale: InstrumentScale) -> str:

    qty = scale.qty(int(status.imbalance_qty))
    return f"{enum_name(status, 'imbalance_side')} {qty:f}"
