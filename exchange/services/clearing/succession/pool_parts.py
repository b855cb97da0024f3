"""Divide an account's margin pools into parts that can move to another account one by one."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from exchange.api.v1.perpetual_service_pb2 import MARGIN_MODE_ISOLATED
from exchange.api.v1.risk_service_pb2 import Holding
from exchange.services.clearing.books.market import ClearingMarket
from exchange.services.clearing.succession.account_view import AccountView, gain, units


class PoolPart(NamedTuple):
    """A perpetual position with its margin, as one piece that can move to another account.

    It has its entry price, its share of the wallet and its isolated margin.
    """

    symbol: str
    qty: int = 0
    price: int = 0
    wallet: int = 0
    isolated: int = 0


def pool_parts(
    market: ClearingMarket, view: AccountView, positions: Sequence[Holding]
) -> Iterator[PoolPart]:
    """The parts of an account that has these `positions` in perpetuals."""
    shares = _wallet_shares(view, positions)
    for held in positions:
        symbol, price = held.symbol, max(held.average_px, 1)
        settings, rounding = (
            view.settings(symbol, held.qty),
            gain(market.instrument(symbol), held, price),
        )
        share = shares.pop((symbol, settings.position_side), 0)
        if settings.mode == MARGIN_MODE_ISOLATED:
            margin = units(settings.isolated_margin) + rounding
            yield PoolPart(symbol, held.qty, price, share, margin)
        else:
            yield PoolPart(symbol, held.qty, price, share + rounding)
    for (symbol, _), share in shares.items():
        yield PoolPart(symbol, wallet=share)


def _wallet_shares(view: AccountView, positions: Sequence[Holding]) -> dict[tuple[str, int], int]:
    """Cross positions share the equity by maintenance margin, so none gets nearer liquidation."""
    rows = (view.settings(held.symbol, held.qty) for held in positions)
    cross = [row for row in rows if row.mode != MARGIN_MODE_ISOLATED]
    shares: dict[tuple[str, int], int] = {}
    for wallet in view.pools.wallets:
        backed = [row for row in cross if row.currency == wallet.currency]
        left = units(wallet.balance)
        equity = left + sum(units(row.unrealised) for row in backed)
        required = max(sum(units(row.maintenance_margin) for row in backed), 1)
        for row in backed[1:]:
            own_equity = equity * units(row.maintenance_margin) // required
            share = shares[row.symbol, row.position_side] = own_equity - units(row.unrealised)
            left -= share
        first = (backed[0].symbol, backed[0].position_side) if backed else (wallet.symbols[0], 0)
        shares[first] = left
    return shares
