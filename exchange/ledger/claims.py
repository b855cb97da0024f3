"""What the proof of liabilities and the balance sheet both read from an engine."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

from exchange.engine.port import Engine
from exchange.model.money.perpetual import MarginMode


class PerpetualPoolClaim(NamedTuple):
    """A margin pool of perpetuals: its money, and its P&L at the mark with the funding due."""

    account_id: int
    currency: str
    money: int
    gain: int

    @property
    def claim(self) -> int:
        """What it adds to its owner's cash. It cannot lose more than its own money."""
        return max(self.gain, -self.money)


def margin_pools(engine: Engine) -> Iterator[PerpetualPoolClaim]:
    """The pools of all accounts."""
    currencies = {one.instrument_id: one.currency for one, *_ in engine.instruments()}
    for account in engine.accounts():
        view = engine.perpetual_account(key := account.account_id)
        cross, wallets = Counter[str](), Counter({x.currency: x.balance for x in view.wallets})
        for position in view.positions:
            currency = currencies[position.instrument_id]
            gain = position.unrealised + position.funding_due
            if position.mode == MarginMode.ISOLATED:
                yield PerpetualPoolClaim(key, currency, position.isolated_margin, gain)
            else:
                cross[currency] += gain
        for currency in {*cross, *wallets}:
            yield PerpetualPoolClaim(key, currency, wallets[currency], cross[currency])


def insurance_accounts(engine: Engine) -> dict[int, int]:
    """The account of each perpetual's insurance fund, by instrument id."""
    views = (engine.perpetual(one.instrument_id) for one, *_ in engine.instruments())
    return {x.terms.instrument_id: x.terms.insurance_account_id for x in views if x}
