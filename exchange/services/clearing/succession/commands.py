"""The commands of a default that depend on the engines' state. Each public method is an action."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping
from itertools import chain

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.api.v1.asset_service_pb2 import TransferLeg
from exchange.api.v1.perpetual_service_pb2 import MARGIN_MODE_ISOLATED
from exchange.model.enums import AssetClass
from exchange.model.money.risk import AccountType
from exchange.model.money.transfer import LEGS_MAX
from exchange.model.versions.rules_version import RULES_11
from exchange.rpc.translate.api_enum import api_enum
from exchange.services.clearing.amounts import text
from exchange.services.clearing.bookkeeper import Bookkeeper
from exchange.services.clearing.books.records import Leg, QueuedCommand
from exchange.services.clearing.books.views import owner
from exchange.services.clearing.requests import fingerprint
from exchange.services.clearing.shortfalls import cover_debits, cover_overdraft
from exchange.services.clearing.succession import access, fence
from exchange.services.clearing.succession.account_view import (
    AccountView,
    gain,
    perpetual_terms,
    read,
    units,
)
from exchange.services.clearing.succession.pool_parts import PoolPart, pool_parts
from exchange.services.clearing.succession.preview import preview
from exchange.services.clearing.succession.sale_parts import sale_parts
from exchange.services.runtime import Shard


class DefaultCommands:
    """The steps of a member's default that must read the engines' state before they send.

    Each can be repeated, as it reads first what is left to do. It ends with a logged outcome.

    The books learn of their transfers from the engine's events.
    """

    def __init__(
        self, keeper: Bookkeeper, effect: QueuedCommand, outcome: pb.ClearingCommandOutcome
    ) -> None:
        self._keeper, self._ctx, self._market = keeper, keeper.ctx, keeper.market
        self._id, self._reason = f"{outcome.command_id}.{effect.attempt}", effect.reason
        self._outcome = outcome

    async def stop_payouts(self, member: str) -> None:
        """Keep a defaulter's money in the venue, whatever becomes of its kill switch."""
        await fence.stop_payouts(self._keeper, member)

    async def allow_payouts(self, member: str) -> None:
        await fence.allow_payouts(self._keeper, member)

    async def find_investors(self, member: int) -> None:
        """Report the accounts that have one."""
        self._outcome.investor_accounts[:] = await access.with_investor(self._keeper, member)

    async def check_successor(self, member: int, *, fences: bool = False) -> None:
        """Report what the successor lacks. With `fences`, what it has stays for the close-out."""
        keeper, name = self._keeper, self._market.members[member]
        found = await preview(keeper, name)
        if fences and not found.answer.shortfall:
            successor = await keeper.look(lambda books: books.defaulted[member][1])
            async with keeper.fencing:
                await fence.put_up(keeper, member, successor, found)
            found = await preview(keeper, name)
            self._outcome.margins.update(found.margins)
        self._outcome.shortfall = found.answer.shortfall

    async def find_cash(self, account: int, shard: int) -> None:
        """Report an account's balances on a shard."""
        (where,) = (one for one in self._ctx.shards if one.number == shard)
        for unit, amount in (await read(where, self._market, account)).cash().items():
            self._outcome.cash[unit] = str(amount)

    async def spread_margin(self, account: int) -> None:
        """Bring an account's cash to the shards where it lacks initial margin, or is overdrawn."""
        is_cash = self._market.account_types.get(account) == AccountType.CASH
        for shard in self._ctx.shards:
            view = await read(shard, self._market, account)
            for row in view.portfolio.balances:
                if is_cash:
                    balance = account, row.currency
                    await cover_overdraft(self._ctx, self._market, shard, balance, self._reason)
                    continue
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
            sales, refunds = defaultdict[int, list[tuple[int, int]]](list), []
            for key, view in views.items():
                for listed, held in view.positions(market):
                    if at.get(listed.instrument_id):
                        sales[listed.instrument_id].append((key, held.qty))
                wallets = self._closed_wallets(view, at)
                refunds += [self._margin(key, symbol, -n) for symbol, n in wallets.items()]
            view, terms = await read(shard, market, successor), await perpetual_terms(shard, market)
            debits, groups = [], []
            for part in sale_parts(market, view, terms, sales, at, size=(LEGS_MAX - 1) // 2):
                symbol, price = part.listed.symbol, at[part.listed.instrument_id]
                legs = (self._position(key, successor, symbol, n, price) for key, n in part.sellers)
                groups.append([*chain(*legs), *self._margin(successor, symbol, part.margin)])
                debits.append(Leg(successor, part.listed.currency, -part.margin))
            await cover_debits(self._ctx, market, shard, debits, self._reason)
            await self._transfer(shard, groups + refunds)

    async def port_balances(self, old: int, new: int, prices: list[tuple[int, int]]) -> None:
        """Move all that a customer has, shard by shard. Perpetuals keep entry price and margin."""
        market = self._market
        for shard in self._ctx.shards:
            view = await read(shard, market, old)
            groups = [self._payment(old, new, unit, n) for unit, n in view.cash().items()]
            perpetuals = []
            for listed, held in view.positions(market):
                key, price, variation = listed.instrument_id, max(held.average_px, 0), 0
                if key in market.perpetuals:
                    perpetuals.append(held)
                    continue
                if listed.asset_class == AssetClass.FUTURE:
                    price = dict(prices).get(key) or held.mark_px
                    variation = gain(listed, held, price)
                legs = self._position(old, new, held.symbol, held.qty, price)
                groups.append(self._payment(old, new, listed.currency, variation) + legs)
            moves_perpetuals = await self._moves_perpetuals(shard)
            if moves_perpetuals:
                parts = pool_parts(market, view, perpetuals)
                target = await read(shard, market, new) if perpetuals else view
                groups += [self._port_part(old, new, x, target.side_for(x.qty)) for x in parts]
            await self._transfer(shard, groups)
            if not (moves_perpetuals or perpetuals):
                await self._empty_wallets(shard, old, view)

    def _port_part(self, old: int, new: int, part: PoolPart, side: int) -> list[TransferLeg]:
        """The order matters: a margin leg reaches an isolated pool only while it has a position.

        `side` is the part's position side in the new account.
        """
        symbol, currency = part.symbol, self._market.instrument(part.symbol).currency
        moved = self._position(old, new, symbol, part.qty, part.price) if part.qty else []
        moved += self._margin(new, symbol, part.isolated)
        for leg in moved[1:]:  # the first only closes
            leg.position_side = api_enum(side)
        return [
            *self._payment(old, new, currency, part.wallet + part.isolated),
            *self._margin(new, symbol, part.wallet),
            *moved,
            *self._margin(old, symbol, -part.wallet),
        ]

    async def _moves_perpetuals(self, shard: Shard) -> bool:
        return await self._keeper.look(lambda b: b.engine_rules.get(shard.number, 0) >= RULES_11)

    async def _empty_wallets(self, shard: Shard, account: int, view: AccountView) -> None:
        member, name = owner(self._market, account).values()
        for wallet in view.pools.wallets:
            if units(wallet.transferable):
                await shard.client.move_margin(
                    wallet.symbols[0], f"-{wallet.transferable}", member=member, account=name
                )

    def _closed_wallets(self, view: AccountView, prices: Mapping[int, int]) -> dict[str, int]:
        """What wallets hold once positions are closed, by a symbol of each."""
        symbols = {one.currency: one.symbols[0] for one in view.pools.wallets}
        wallets = {one.symbols[0]: units(one.balance) for one in view.pools.wallets}
        for listed, held in view.positions(self._market):
            price = prices.get(listed.instrument_id)
            if price and view.settings(held.symbol).mode != MARGIN_MODE_ISOLATED:
                wallets[symbols[listed.currency]] += gain(listed, held, price)
        return wallets

    def _payment(self, payer: int, payee: int, unit: str, amount: int) -> list[TransferLeg]:
        return [self._cash(payer, unit, -amount), self._cash(payee, unit, amount)] if amount else []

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
        """Send groups of legs in as few commands as possible.

        A crash can fall between any two groups, so each holds a position together with its margin.
        """
        batches: list[list[TransferLeg]] = [[]]
        for group in groups:
            if len(batches[-1]) + len(group) > LEGS_MAX:
                batches[-1] = _netted(batches[-1])
            if len(batches[-1]) + len(group) > LEGS_MAX:
                batches.append([])
            batches[-1] += group
        for legs in filter(None, map(_netted, batches)):
            key = fingerprint(b"".join([self._id.encode(), *(x.SerializeToString() for x in legs)]))
            await shard.client.transfer(legs, self._reason, allow_overdraft=True, request_id=key)


def _netted(legs: list[TransferLeg]) -> list[TransferLeg]:
    """Net a transfer to one cash leg per balance, so that a coin's tax lots move once."""
    sums = Counter[tuple[str, str, str]]()
    for leg in legs:
        if not leg.symbol:
            sums[leg.member, leg.account, leg.asset] += units(leg.amount)
    cash = [
        TransferLeg(member=member, account=account, asset=asset, amount=text(amount))
        for (member, account, asset), amount in sums.items()
        if amount
    ]
    return cash + [leg for leg in legs if leg.symbol]
