"""Render the events and the state of perpetual futures (R18)."""

from __future__ import annotations

from exchange.engine.perpetual_views import PerpetualView, WalletView
from exchange.engine.port import Engine
from exchange.model.event import Event
from exchange.model.market.instrument import Instrument
from exchange.model.money.perpetual import (
    FundingFixed,
    LeverageChanged,
    MarginMode,
    MarginMoved,
    PaymentCause,
    PerpetualChanged,
)
from exchange.model.money.risk_event import VariationSettled
from exchange.model.notation.decimals import decimal_text
from exchange.model.units import CASH_DECIMALS
from exchange.scenario.decimals import rate_text
from exchange.scenario.faults import StatementFault
from exchange.scenario.parties import ScenarioParties
from exchange.scenario.render_money import Formats
from exchange.scenario.statement import LineTokens


def perpetual_words(event: Event, parties: ScenarioParties, formats: Formats) -> LineTokens | None:
    """The words of an event that only perpetuals have; None for any other."""
    match event:
        case PerpetualChanged(terms=terms):
            fund, _ = parties.account_name(terms.insurance_account_id)
            return LineTokens("perpetual", (formats.symbol(terms.instrument_id),), {"fund": fund})
        case FundingFixed(instrument_id=number):
            keys = {
                "mark": formats.price(event.mark, number),
                "open_interest": formats.qty(event.open_interest, number),
            }
            return LineTokens("funding", (formats.symbol(number), rate_text(event.rate)), keys)
        case LeverageChanged():
            word, value = "leverage", str(event.leverage)
            keys = {"mode": MarginMode(event.mode).name.lower()}
        case MarginMoved():
            word, value = "margin_moved", _cash(event.amount)
            keys = {"isolated": "yes" if event.isolated else "no"}
        case VariationSettled() if event.cause:
            word, value = "payment", _cash(event.amount)
            keys = {"cause": PaymentCause(event.cause).name}
        case _:
            return None
    member, keys["account"] = parties.account_name(event.account_id)
    return LineTokens(word, (member, formats.symbol(event.instrument_id), value), keys)


def contract_keys(engine: Engine, instrument: Instrument, formats: Formats) -> dict[str, str]:
    """What `contract` can compare."""
    view, number = _view(engine, instrument), instrument.instrument_id
    return {
        "mark": formats.price(view.mark, number),
        "index": formats.price(view.index_price, number),
        "stale": "no" if view.valid_until_ns else "yes",
        "rate": rate_text(view.funding_rate),
        "open_interest": formats.qty(view.open_interest, number),
        "fund": _cash(view.insurance_fund),
    }


def wallet_keys(engine: Engine, account_id: int, currency: str) -> dict[str, str]:
    """What `wallet` can compare."""
    found = (x for x in engine.perpetual_account(account_id).wallets if x.currency == currency)
    wallet = next(found, WalletView(0, 0, 0, 0, 0, 0, 0, 0, currency))
    return {
        name.removesuffix("_margin"): _cash(getattr(wallet, name))
        for name in wallet.__struct_fields__
        if name != "currency"
    }


def exposure_keys(
    engine: Engine, account_id: int, instrument: Instrument, formats: Formats, side: int = 0
) -> dict[str, str]:
    """What `exposure` can compare."""
    terms, number = _view(engine, instrument).terms, instrument.instrument_id
    held = engine.perpetual_account(account_id, ranked=True)
    sides = {x.position_side: x for x in held.positions if x.instrument_id == number}
    if not sides:
        return {"qty": "0"}
    if (position := sides.get(side)) is None:
        raise StatementFault("position_side=long|short is needed in hedge mode, and only there")
    scale = instrument.cash_scale
    liquidation = position.liquidation_price(terms, scale, held.pooled_with(position))
    return {
        "qty": formats.qty(position.qty, number),
        "leverage": str(position.leverage),
        "mode": MarginMode(position.mode).name.lower(),
        "entry": formats.price(position.entry_price(scale), number),
        "unrealised": _cash(position.unrealised),
        "margin": _cash(position.isolated_margin),
        "liquidation": formats.price(liquidation, number) if liquidation else "none",
        "rank": str(position.adl_rank),
    }


def _view(engine: Engine, instrument: Instrument) -> PerpetualView:
    if (view := engine.perpetual(instrument.instrument_id)) is None:
        raise StatementFault(f"{instrument.symbol} is not a perpetual; write: > perpetual ...")
    return view


def _cash(amount: int) -> str:
    return decimal_text(amount, CASH_DECIMALS)
