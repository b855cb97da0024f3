"""The commands of a default that depend on the engines' state. Each public method is an action."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.api.v1.asset_service_pb2 import TransferLeg
from exchange.api.v1.perpetual_service_pb2 import MARGIN_MODE_ISOLATED
from exchange.client.errors import ignoring
from exchange.model.enums import AssetClass
from exchange.model.money.transfer import LEGS_MAX
from exchange.model.store.namespaces import DEFAULTERS
from exchange.model.versions.rules_version import RULES_11
from exchange.services.clearing.amounts import text
from exchange.services.clearing.bookkeeper import Bookkeeper
from exchange.services.clearing.books.records import Effect, Leg
from exchange.services.clearing.books.views import owner
from exchange.services.clearing.requests import fingerprint
from exchange.services.clearing.shortfalls import cover_debits
from exchange.services.clearing.succession import access
from exchange.services.clearing.succession.account_view import (
    AccountView,
    gain,
    margins,
    perpetual_terms,
    read,
    units,
)
from exchange.services.clearing.succession.preview import preview
from exchange.services.runtime import Shard


class DefaultCommands:
    """Each can be repeated, as it reads first what is left to do. It ends with a logged outcome.

    The books learn of their transfers from the engine's events.
    """

    def __init__(
        self, keeper: Bookkeeper, effect: Effect, outcome: pb.ClearingCommandOutcome
    ) -> None:
        self._keeper, self._ctx, self._market = keeper, keeper.ctx, keeper.market
        self._id, self._reason = f"{outcome.command_id}.{effect.attempt}", effect.reason
        self._outcome = outcome

    async def stop_payouts(self, member: str) -> None:
        """Keep a defaulter's money in the venue, whatever becomes of its kill switch."""
        await self._ctx.home.client.put_record(DEFAULTERS, member, b"1")

    async def allow_payouts(self, member: str) -> None:
        """End that."""
        with ignoring("UNKNOWN_RECORD"):
            await self._ctx.home.client.delete_record(DEFAULTERS, member)

    async def find_investors(self, member: int) -> None:
        """Report the accounts that have one."""
        self._outcome.investor_accounts[:] = await access.with_investor(self._keeper, member)

    async def check_successor(self, member: int) -> None:
        """Report what the successor lacks."""
        found = await preview(self._keeper, self._market.members[member])
        self._outcome.shortfall = found.shortfall

    async def find_cash(self, account: int, shard: int) -> None:
        """Report an account's balances on a shard."""
        (where,) = (one for one in self._ctx.shards if one.number == shard)
        for unit, amount in (await read(where, self._market, account)).cash().items():
            self._outcome.cash[unit] = str(amount)

    async def spread_margin(self, account: int) -> None:
        """Bring an account's cash to the shards where it lacks initial margin."""
        for shard in self._ctx.shards:
            view = await read(shard, self._market, account)
            for row in view.portfolio.balances:
                needed, cash = units(row.initial_margin), max(view.cash().get(row.currency, 0), 0)
                if needed and (lack := needed - units(row.equity)) > 0:
                    debit = Leg(account, row.currency, -cash - lack)
                    await cover_debits(self._ctx, self._market, shard, [debit], self._reason)

    async def copy_controls(self, old: int, new: int) -> None:
        """Set up a customer's new account like the old one."""
        await access.copy_controls(self._keeper, old, new, self._reason)

    async def link_accounts(self, old: int, new: int) -> None:
        """Make identity and funding treat both accounts as one customer's."""
        await access.link_accounts(self._keeper, old, new)

    async def move_users(self, moves: list[tuple[int, int]]) -> None:
        """Let customers into their new accounts, and close the old ones."""
        await access.move_users(self._keeper, dict(moves))

    async def hand_over_perpetuals(
        self, accounts: list[int], successor: int, prices: list[tuple[int, int]]
    ) -> None:
        """Sell positions to the successor, fund its pools, and empty those of the sellers."""
        market, at = self._market, dict(prices)
        for shard in self._ctx.shards:
            views = {key: await read(shard, market, key) for key in accounts}
            if not await self._moves_perpetuals(shard):
                for key, view in views.items():
                    await self._empty_wallets(shard, key, view)
                continue
            groups, bought = [], Counter[int]()
            for key, view in views.items():
                for listed, held in view.positions(market):
                    if price := at.get(listed.instrument_id):
                        groups.append(self._position(key, successor, held.symbol, held.qty, price))
                        bought[listed.instrument_id] += held.qty
                wallets, _ = self._pools(view, at)
                groups += [self._margin(key, symbol, -n) for symbol, n in wallets.items()]
            view, terms = await read(shard, market, successor), await perpetual_terms(shard, market)
            needs = margins(market, view, terms, {key: (n, at[key]) for key, n in bought.items()})
            debits = []
            for key, (cash, _) in needs.items():
                groups.append(self._margin(successor, market.instruments[key].symbol, cash))
                debits.append(Leg(successor, market.instruments[key].currency, -cash))
            await cover_debits(self._ctx, market, shard, debits, self._reason)
            await self._transfer(shard, groups)

    async def port_balances(self, old: int, new: int, prices: list[tuple[int, int]]) -> None:
        """Move all that a customer has, shard by shard. Perpetuals keep entry price and margin."""
        market = self._market
        for shard in self._ctx.shards:
            view = await read(shard, market, old)
            cash, perpetuals, others, entries = Counter(view.cash()), [], [], {}
            moves_perpetuals = await self._moves_perpetuals(shard)
            for listed, held in view.positions(market):
                key, price = listed.instrument_id, max(held.average_px, 0)
                if key in market.perpetuals:
                    price = entries[key] = max(price, 1)
                elif listed.asset_class == AssetClass.FUTURE:
                    price = dict(prices).get(key) or held.mark_px
                    cash[listed.currency] += gain(listed, held, price)
                legs = self._position(old, new, held.symbol, held.qty, price)
                if key not in entries:
                    others.append(legs)
                elif moves_perpetuals:
                    perpetuals.append(legs)
            wallets, isolated = self._pools(view, entries) if moves_perpetuals else ({}, {})
            for symbol, amount in (*wallets.items(), *isolated.items()):
                cash[market.instrument(symbol).currency] += amount
            groups = [
                [self._cash(old, unit, -n), self._cash(new, unit, n)]
                for unit, n in cash.items()
                if n
            ]
            groups += [self._margin(new, symbol, n) for symbol, n in wallets.items()] + perpetuals
            groups += [self._margin(new, symbol, n) for symbol, n in isolated.items()]
            groups += [self._margin(old, symbol, -n) for symbol, n in wallets.items()]
            await self._transfer(shard, groups + others)  # the pools move in one command
            if not (moves_perpetuals or entries):
                await self._empty_wallets(shard, old, view)

    async def _moves_perpetuals(self, shard: Shard) -> bool:
        return await self._keeper.look(lambda b: b.engine_rules.get(shard.number, 0) >= RULES_11)

    async def _empty_wallets(self, shard: Shard, account: int, view: AccountView) -> None:
        member, name = owner(self._market, account).values()
        for wallet in view.pools.wallets:
            if units(wallet.transferable):
                await shard.client.move_margin(
                    wallet.symbols[0], f"-{wallet.transferable}", member=member, account=name
                )

    def _pools(
        self, view: AccountView, prices: Mapping[int, int]
    ) -> tuple[dict[str, int], dict[str, int]]:
        """What wallets and isolated margins hold once positions are closed, by a symbol of each."""
        symbols = {one.currency: one.symbols[0] for one in view.pools.wallets}
        wallets, isolated = {one.symbols[0]: units(one.balance) for one in view.pools.wallets}, {}
        for listed, held in view.positions(self._market):
            if price := prices.get(listed.instrument_id):
                own, result = view.settings(held.symbol), gain(listed, held, price)
                if own.mode == MARGIN_MODE_ISOLATED:
                    isolated[held.symbol] = units(own.isolated_margin) + result
                else:
                    wallets[symbols[listed.currency]] += result
        return wallets, isolated

    def _cash(self, account: int, unit: str, amount: int, symbol: str = "") -> TransferLeg:
        whose = owner(self._market, account)
        return TransferLeg(asset=unit, amount=text(amount), symbol=symbol, **whose)

    def _margin(self, account: int, symbol: str, amount: int) -> list[TransferLeg]:
        currency = self._market.instrument(symbol).currency
        return [self._cash(account, currency, amount, symbol)] if amount else []

    def _position(
        self, giver: int, taker: int, symbol: str, qty: int, price: int
    ) -> list[TransferLeg]:
        return [
            TransferLeg(symbol=symbol, qty=change, price=price, **owner(self._market, account))
            for account, change in ((giver, -qty), (taker, qty))
        ]

    async def _transfer(self, shard: Shard, groups: Iterable[list[TransferLeg]]) -> None:
        """Send groups of legs that each balance, in as few commands as possible."""
        batches: list[list[TransferLeg]] = [[]]
        for group in groups:
            if len(batches[-1]) + len(group) > LEGS_MAX:
                batches.append([])
            batches[-1] += group
        for legs in filter(None, batches):
            key = fingerprint(b"".join([self._id.encode(), *(x.SerializeToString() for x in legs)]))
            await shard.client.transfer(legs, self._reason, allow_overdraft=True, request_id=key)
