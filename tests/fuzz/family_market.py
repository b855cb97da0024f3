"""Random commands for sub-accounts, reduce-only accounts and limits that shards divide."""

from __future__ import annotations

import msgspec
from msgspec.structs import replace

from exchange.model import command as c
from exchange.model.enums import KillScope, OrderFlag, OrdType
from exchange.model.money import risk_command as rc
from exchange.model.money.risk import AccountLimits, MemberLimits, Restriction
from exchange.model.orders.terms import OrderTerms
from exchange.model.store.namespaces import INHERITED, MAP, SUB_ACCOUNTS
from exchange.model.store.record_store import ANY_VERSION, DeleteRecord, PutRecord
from exchange.model.units import CASH_SCALE
from tests.fuzz.asset_market import MEMBERS, SECOND
from tests.fuzz.margin_market import MarginMarket
from tests.fuzz.perpetual_market import PerpetualMarket

NAMES = ("m1", "m1.a", "m1.b", "m1.c", "m1.a.x")


def of_one_member(command):
    """The other markets give each account a member of its own."""
    if isinstance(command, tuple):
        return tuple(map(of_one_member, command))
    if not isinstance(command, msgspec.Struct):
        return command
    fields = msgspec.structs.asdict(command).items()
    return replace(
        command, **{k: min(v, 1) if k == "member_id" else of_one_member(v) for k, v in fields}
    )


class FamilyMarket(MarginMarket):
    """The five accounts belong to one member, and records link some of them."""

    def opening(self):
        first, *rest = super().opening()
        subs = [c.CreateAccount(1, name, *self.by(), 1) for name in NAMES[1:]]
        return [first, self.listing(), *subs, *rest[MEMBERS - 1 :]]

    def commands(self):
        found = super().commands()
        if self.chance.random() < 0.4:
            draws = self.listing, self.shard, self.rates, self.stop_account, self.mark_copy
            found.append(self.pick(*draws, *(self.standing, self.bounds) * 3)())
        return [of_one_member(command) for command in (*found, *self.closing())]

    def closing(self):
        """Orders against a position, and another account's that may meet them."""
        if not (positions := self.engine().positions(0)):
            return
        held = self.pick(*positions)
        side, qty = 1 + (held.qty > 0), min(abs(held.qty) // 5 * 5, self.qty())
        last = ""
        for _ in range(3):
            price, waits = self.price() // 20 * 20, self.pick(0, 0, 1)
            kind = OrdType.STOP_LIMIT if waits else OrdType.LIMIT
            head = 1, held.account_id, held.instrument_id, side, int(kind), 2, 1
            flags = OrderFlag.PRICE_SCALED | self.pick(0, OrderFlag.REDUCE_ONLY)
            order = c.NewOrder(*head, int(flags), qty, price, 0, self.name())
            yield c.with_terms(order, OrderTerms(stop_price=price * waits, oco_cl_ord_id=last))
            last = self.pick("", order.cl_ord_id)
        head = 1, self.account(), held.instrument_id, 3 - side, int(OrdType.LIMIT), 2, 1
        yield c.NewOrder(*head, int(OrderFlag.PRICE_SCALED), self.qty(), price, 0, self.name())

    def put(self, *record):
        return PutRecord(ANY_VERSION, *record, *self.by())

    def listing(self):
        value = msgspec.json.encode(self.chance.sample(NAMES, 3)) + self.pick(b"", b'\xff"')
        return self.put(SUB_ACCOUNTS, self.pick(*["m1/m1"] * 6, "m1/m1.a", "m1", "x/m1"), value)

    def shard(self):
        name = self.pick("s1", "s2", "s3")
        return self.pick(
            self.put(MAP, name, b"{}"), DeleteRecord(ANY_VERSION, MAP, name, *self.by())
        )

    def mark_copy(self):
        name, number = f"m1/{self.pick(*NAMES)}", self.account()
        keys = (
            f"killed/{name}",
            f"disabled/{name}",
            f"runaway/{number}/USD",
            f"restricted/{number}/1",
        )
        return self.put(INHERITED, self.pick(*keys), b"true")

    def rates(self):
        return rc.SetMemberLimits(MemberLimits(1, 0, self.pick(0, 0, 0, 2, 20)), *self.by())

    def stop_account(self):
        return self.pick(
            c.EngageKillSwitch(KillScope.ACCOUNT, self.account(), *self.by(), "why"),
            rc.Restrict(Restriction(0, self.account(), 1), *self.by(), "why"),
            rc.Unrestrict(Restriction(0, 1, 1), *self.by(), "why"),
        )

    def standing(self):
        standing, independent = self.pick(0, *[1] * 15, 2), self.pick(0, 0, 1, 1, 2, 3)
        change = self.pick(0, 1, 1, 2, 2, 2, 2, 2, 3)
        return c.UpdateAccount(self.account(), standing, *self.by(), independent, change)

    def bounds(self):
        flags, qty = self.pick(0, 0, 1, 512), self.pick(0, 0, 50 * self.size)
        limits = AccountLimits(
            self.pick(1, self.account()),
            self.pick(0, 1, 2),
            flags,
            credit_limit=self.pick(0, 300, 1_500) * self.size * CASH_SCALE,
            max_position=self.pick(0, 200 * self.size),
            max_order_qty=min(qty * 800_000, 1 << 62) if flags == 512 else qty,
            max_order_notional=self.pick(0, 0, 55) * self.size * CASH_SCALE,
            collar_bp=self.pick(0, 0, 1_500),
            concentration_bp=self.pick(0, 0, 20_000),
            call_grace_ns=SECOND,
        )
        return rc.SetAccountLimits(limits, *self.by())


class PerpetualFamilyMarket(FamilyMarket, PerpetualMarket):
    """The same with perpetuals."""
