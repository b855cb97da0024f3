"""Fake shards that answer what a default reads from the engines. Every mark is 100."""

from __future__ import annotations

from decimal import Decimal
from functools import partial

from exchange.api.v1 import perpetual_service_pb2 as perp
from exchange.api.v1 import risk_service_pb2 as risk
from exchange.model.enums import AssetClass
from exchange.model.market.instrument import Account
from exchange.model.versions.rules_version import RULES_12
from exchange.services.clearing.amounts import ONE
from exchange.services.clearing.books.records import Leg
from exchange.services.clearing.succession.account_view import AccountView
from tests.exchange.services.clearing.service_fakes import PX, FakeVenue

BTC, ETH, FUT = 3, 4, 5
"""Two perpetuals and a dated future."""
HEIR = 22
"""The account bob/heir, to which alice's client is ported."""
ISOLATED = perp.MARGIN_MODE_ISOLATED
TIERS = [
    perp.MarginTier(notional_cap=cap, max_leverage=leverage)
    for cap, leverage in (("1000", 20), ("5000", 10), ("20000", 5))
]
TERMS = {
    symbol: perp.PerpetualTerms(symbol=symbol, default_leverage=10, tiers=TIERS)
    for symbol in ("BTC", "ETH")
}


def _with_amounts(message, names, **fields):
    """The engines give every amount, also if it is 0."""
    amounts = {name: str(fields.get(name, 0)) for name in names.split()}
    return message(**{"currency": "USD"} | fields | amounts)


def balance(cash, **fields):
    names = "cash equity initial_margin withdrawable in_perpetuals"
    return _with_amounts(risk.Balance, names, cash=cash, **fields)


def wallet(amount, symbols=("BTC", "ETH"), **fields):
    names = "balance isolated_margin available transferable"
    return _with_amounts(perp.PerpetualWallet, names, balance=amount, symbols=symbols, **fields)


def pool(symbol, **fields):
    names = "notional unrealised isolated_margin maintenance_margin"
    return _with_amounts(perp.PerpetualPosition, names, symbol=symbol, **fields)


def holding(symbol, qty, price, **fields):
    usual = {"cost": str(Decimal(qty) * price), "average_px": price * PX, "mark_px": 100 * PX}
    return risk.Holding(symbol=symbol, qty=qty, **usual | fields)


def view(*rows, is_hedge=False, **limits):
    """An account with these balances, holdings, wallets and pools."""

    def of(kind):
        return [row for row in rows if isinstance(row, kind)]

    return AccountView(
        risk.Portfolio(
            balances=of(risk.Balance),
            holdings=of(risk.Holding),
            limits=risk.AccountLimits(**limits),
        ),
        perp.GetPerpetualAccountResponse(
            wallets=of(perp.PerpetualWallet),
            positions=of(perp.PerpetualPosition),
            position_mode=perp.POSITION_MODE_HEDGE if is_hedge else perp.POSITION_MODE_ONE_WAY,
        ),
    )


class VenueWithEngines(FakeVenue):
    """`views` has the accounts by shard and id. The others are empty."""

    def __init__(self, shards=1, rules=RULES_12):
        super().__init__(shards)
        self.market.put_account(Account(HEIR, 2, "heir", independent=1))
        for symbol in TERMS:
            self.market.perpetuals.put(self.add(symbol, AssetClass.FUTURE), 100 * PX)
        self.add_future("FUT")
        self.views = {}
        for number, label in enumerate(("home", "east", "west")[:shards]):
            self.books.note_rules(number, rules)
            self.answers |= {
                f"{label}.portfolios": partial(self._portfolios, number),
                f"{label}.perpetual_account": partial(self._pools, number),
                f"{label}.perpetuals": [perp.Perpetual(terms=one) for one in TERMS.values()],
                f"{label}.list_orders": [],
            }

    def _view(self, shard, member, name):
        return self.views.get((shard, self.market.account(member, name)), view())

    def _portfolios(self, shard, member, name):
        return [self._view(shard, member, name).portfolio]

    def _pools(self, shard, name, *, member):
        return self._view(shard, member, name).pools

    def give(self, account, amount, asset="USD"):
        """Add to a settled balance in the books. `asset` is a currency or an instrument's id."""
        if isinstance(asset, int):
            self.books.record("deposit", "", Leg(account, f"#{asset}", amount))
        else:
            self.books.record("deposit", "", Leg(account, asset, amount * ONE))
