"""A perpetual at 100 with 10x leverage and 5 % maintenance margin. mm2 holds its insurance fund."""

from __future__ import annotations

from tests import perpetual_rig
from tests.perpetual_rig import PERP, set_terms
from tests.waiting import eventually


async def list_perpetual(admin, symbol=PERP, **terms):
    """Without funding, unless the terms give an interest rate."""
    await perpetual_rig.list_perpetual(admin, symbol, fund="mm2")
    tier = {"notional_cap": "1000000", "max_leverage": 10, "maintenance_rate": "0.05"}
    terms = {"funding_cap": terms.get("interest_rate", "0"), "basis_cap": "0", **terms}
    await set_terms(admin, symbol, tiers=[tier], **terms)


async def fund(admin, member, amount, symbol=PERP, account=""):
    await admin.adjust_cash(member, account or member, "USD", amount, reason="wire")
    await admin.move_margin(symbol, amount, member=member, account=account)


async def closed(admin, member):
    async def is_flat():
        return all(x.qty == "0" for x in (await admin.perpetual_account(member=member)).positions)

    await eventually(is_flat)
