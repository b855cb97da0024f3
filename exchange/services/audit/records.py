"""Events as audit records, with names and displayed units."""

from __future__ import annotations

from collections.abc import Iterator
from enum import IntEnum
from typing import Any

import msgspec

from exchange.api.v1.audit_service_pb2 import AuditRecord
from exchange.api.v1.runtime_service_pb2 import AccessEvent
from exchange.feeds.refdata.directory import Directory
from exchange.files.safe_text import key_values
from exchange.model import enums
from exchange.model.command import CommandKind
from exchange.model.event import Event, EventKind, KillSwitchChanged
from exchange.model.market.corporate_action import OptionExercised, PositionLimitAdjusted
from exchange.model.market.matching_rules import PriceBandChanged
from exchange.model.market.runaway import RunawayAlert, RunawayLimitsChanged, RunawayMeasure
from exchange.model.money import perpetual
from exchange.model.money.margin import MarkChanged
from exchange.model.money.risk import FIXED_FEE_DECIMALS
from exchange.model.money.risk_event import VariationSettled
from exchange.model.money.valuation import ValuationChanged
from exchange.model.notation.price_scale import PriceScale
from exchange.model.orders.term_table import TERMS, TermUnit
from exchange.model.reject import RejectReason
from exchange.model.units import CASH_DECIMALS
from exchange.model.wire.records import EVENT_KIND
from exchange.services.runtime import lookups

_ORIGIN = ("principal", "role", "credential", "address", "gateway", "action")
_CASH = frozenset(
    {"amount", "balance", "equity", "requirement", "credit_limit", "target", "max_loss"}
    | {"maintenance", "open_interest_cap", "fund_budget"}
)
_CASH_ENDINGS = ("_fee", "_amount", "max_notional")
_RATES = (
    *("interest_rate", "interest_clamp", "funding_cap"),
    *("basis_cap", "price_band", "liquidation_fee"),
)
_TERM_UNITS = {term.name: term.unit for term in TERMS}
_HIDDEN = frozenset({"value", "trades", "cum_notional"})  # a record's value may be a credential
_SHOWN_IF_ZERO = frozenset({"engaged", "is_open", "restricted", "tripped", "collecting"})
_ENUMS: dict[str, tuple[type[IntEnum], ...]] = {
    "side": (enums.Side,),
    "aggressor": (enums.Side,),
    "ord_type": (enums.OrdType,),
    "ord_status": (enums.OrdStatus,),
    "time_in_force": (enums.TimeInForce,),
    "stp": (enums.StpMode,),
    "phase": (enums.Phase,),
    "standing": (enums.Standing,),
    "command_kind": (CommandKind,),
    "reason": (enums.CancelReason, RejectReason),
}
WORDS = {
    field: {one.value: one.name for enum in kinds for one in enum}
    for field, kinds in _ENUMS.items()
}
"""By field, the names of its numbers. A rejected order may hold a number without a name."""


def algo_id(cl_ord_id: str) -> str:
    """The ID of a client order id of the form algo:ID:SUFFIX; otherwise ""."""
    return cl_ord_id.split(":")[1] if cl_ord_id.lower().startswith("algo:") else ""


def access_record(event: AccessEvent) -> AuditRecord:
    """A login, refusal, clock reading or the like."""
    copied = {name: getattr(event, name) for name in ("kind", "member", "detail", *_ORIGIN)}
    return AuditRecord(time=lookups.timestamp(event.ts_ns), **copied)


def event_records(
    event: Event, origin: AccessEvent | None, directory: Directory
) -> Iterator[AuditRecord]:
    """One record, or one for each side of a trade."""
    values = msgspec.structs.asdict(event)
    if isinstance(event, RunawayLimitsChanged):
        values = msgspec.structs.asdict(event.limits)
    if isinstance(event, KillSwitchChanged | RunawayLimitsChanged | RunawayAlert):
        scope = values["scope"] = enums.KillScope(values["scope"]).name
        values[f"{scope.lower()}_id"] = values.pop("target_id")
    values |= _in_words(event, directory)
    sides = [{"order": values.pop(side)} for side in ("buy", "sell") if side in values]
    for side in sides or [{}]:
        record = _record(_flat(values | side), directory)
        record.kind = EventKind(EVENT_KIND[type(event)]).name.lower()
        is_counterparty = origin and record.order_id and origin.member not in {"", record.member}
        if origin and (record.principal or not is_counterparty):
            for name in _ORIGIN:
                setattr(record, name, getattr(origin, name))
            if origin.arrival_ts_ns:
                record.arrival_time.FromNanoseconds(origin.arrival_ts_ns)
        yield record


def _in_words(event: Event, directory: Directory) -> dict[str, Any]:
    """Fields whose unit does not follow from their name, as text."""
    match event:
        case RunawayAlert(measure=measure):
            is_cash = measure in {RunawayMeasure.LOSS, RunawayMeasure.NOTIONAL}
            scale = PriceScale(CASH_DECIMALS if is_cash else 0)
            figures = {"reached": scale.text(event.value), "limit": scale.text(event.limit)}
            return {"measure": RunawayMeasure(measure).name, **figures}
        case PriceBandChanged(instrument_id=number) | ValuationChanged(instrument_id=number):
            bands = {"low": event.low, "high": event.high}
            return {k: v and lookups.price_text(directory, number, v) for k, v in bands.items()}
        case MarkChanged(mark=mark):
            number = mark.instrument_id
            prices = (lookups.price_text(directory, number, x.price) for x in mark.scenarios)
            return {"scenarios": ",".join(price or "0" for price in prices)}
        case PositionLimitAdjusted(instrument_id=number):
            return {"max_position": lookups.qty_text(directory, number, event.max_position)}
        case OptionExercised(instrument_id=number):
            option = directory.instrument(number)
            under = option.option.underlying_id if option else 0
            qty = lookups.qty_text(directory, under, event.underlying_qty)
            price = lookups.price_text(directory, under, event.underlying_price)
            delivery = event.underlying_qty and f"{qty} {directory.symbol(under)} at {price}"
            return {"underlying_qty": 0, "underlying_price": 0, "delivery": delivery}
    return _perpetual_words(event, directory)


def _perpetual_words(event: Event, directory: Directory) -> dict[str, Any]:
    rate, cash = PriceScale(perpetual.RATE_DECIMALS).text, PriceScale(CASH_DECIMALS).text
    match event:
        case VariationSettled(cause=cause) if cause:
            return {"cause": perpetual.PaymentCause(cause).name}
        case perpetual.LeverageChanged(mode=mode):
            return {"mode": perpetual.MarginMode(mode).name}
        case perpetual.FundingFixed(instrument_id=number):
            return {
                "rate": rate(event.rate),
                "mark": lookups.price_text(directory, number, event.mark),
                "open_interest": lookups.qty_text(directory, number, event.open_interest),
            }
        case perpetual.PerpetualChanged(terms=terms):
            fund = lookups.account_names(directory, terms.insurance_account_id)
            tiers = (
                f"{cash(x.notional_cap)}:{x.max_leverage}x:{rate(x.maintenance_rate)}"
                for x in terms.tiers
            )
            return {name: rate(getattr(terms, name)) for name in _RATES} | {
                "insurance_account_id": 0,
                "insurance_account": "/".join(fund),
                "impact_notional": cash(terms.impact_notional),
                "tiers": ",".join(tiers),
            }
    return {}


def _flat(values: dict[str, Any]) -> dict[str, Any]:
    flat = {name: one for name, one in values.items() if not isinstance(one, msgspec.Struct)}
    for value in values.values():
        if isinstance(value, msgspec.Struct):
            flat = flat | _flat(msgspec.structs.asdict(value)) | flat
    return flat


def _record(values: dict[str, Any], directory: Directory) -> AuditRecord:
    instrument = values.pop("instrument_id", 0)
    owner, account = lookups.account_names(directory, values.pop("account_id", 0))
    member = lookups.member_name(directory, values.pop("member_id", 0)) or owner

    def shown(name: str, value: Any) -> Any:
        if name in WORDS:
            return WORDS[name].get(value, str(value))
        if name in {"flags", "more_flags"} and "order_id" in values:
            return enums.OrderFlag(value).name or value
        if name == "previous" and "phase" in values:
            return shown("phase", value)
        if name.endswith("price") or _TERM_UNITS.get(name) is TermUnit.PRICE:
            return lookups.price_text(directory, instrument, value)
        if name.endswith("qty") or _TERM_UNITS.get(name) is TermUnit.QUANTITY:
            return lookups.qty_text(directory, instrument, value)
        if name.endswith(("_per_unit", "per_order")):
            return PriceScale(FIXED_FEE_DECIMALS).text(value)
        is_cash = name in _CASH or name.endswith(_CASH_ENDINGS)
        return (
            PriceScale(CASH_DECIMALS).text(value) if is_cash and isinstance(value, int) else value
        )

    rest = {
        name: shown(name, value)
        for name, value in values.items()
        if (value or name in _SHOWN_IF_ZERO) and name not in _HIDDEN
    }
    own = ("order_id", "cl_ord_id", "trade_id", "side", "price")
    return AuditRecord(
        member=member,
        account=account,
        symbol=directory.symbol(instrument),
        algo_id=algo_id(rest.get("cl_ord_id", "")),
        principal=rest.pop("operator", ""),
        qty=rest.pop("qty", "") or rest.pop("order_qty", ""),
        **{name: rest.pop(name) for name in own if name in rest},
        detail=key_values(rest),
    )
