"""Plan the `[[perpetuals]]` of a venue file."""

from __future__ import annotations

from functools import partial

from msgspec.structs import replace

from exchange.client import AsyncClient
from exchange.client import messages as pb
from exchange.client.errors import ignoring
from exchange.errors import ClientFault
from exchange.model.enums import AssetClass
from exchange.model.money.funding_defaults import SCALED_TERMS, scale_defaults
from exchange.model.money.perpetual import DEFAULT_FUND_BUDGET, RATE_DECIMALS, PerpetualTerms
from exchange.model.notation.decimals import field_units
from exchange.model.versions.rules_version import RULES_11
from exchange.rpc.translate.perpetuals import AMOUNTS, changed_terms, describe_numbers
from exchange.venue.changes import ApplyStage, VenuePlan, existing, merged
from exchange.venue.fields import FieldError, Values, differences, dump
from exchange.venue.risk import instrument_in

_OF_RULES_11 = {"premium_period", "open_interest_cap", "fund_budget", "backstop"}


def plan_perpetual(changes: VenuePlan, entry: Values) -> None:
    """Make a future a perpetual, or change its terms. Raises FieldError."""
    listed, state = instrument_in(changes, entry, "the perpetual"), changes.state
    symbol, old = listed.symbol, state.perpetuals.get(listed.symbol)
    is_dated = listed.HasField("expiry_time") or listed.price_offset
    has_margin = set(dump(state.margins.get(symbol, pb.MarginTerms()))) - {"symbol"}
    if listed.asset_class != AssetClass.FUTURE.value or is_dated or has_margin:
        fix = 'needs asset_class = "future", and no expiry_time, price_offset or [[margins]]'
        raise FieldError({"symbol": f"{symbol} {fix}"})
    if str(entry.get("open_interest_cap")).strip().lower() == "none":
        entry = entry | {"open_interest_cap": 0}
    given = merged(old or pb.PerpetualTerms(), entry)
    for key in (entry.keys() - dump(given).keys()) - {*AMOUNTS, "insurance_account"}:
        raise FieldError({key: "must not be 0 or empty; leave it out to keep its value"})
    for key in SCALED_TERMS:
        if key not in entry:
            setattr(given, key, "")
    try:
        new = describe_numbers(_new_terms(old, given, state.edition))
    except ClientFault as fault:
        why = fault.message.removeprefix(f"{fault.field}: ")
        raise FieldError({fault.field.removesuffix("_ns"): why}) from fault
    if "fund_budget" in entry and new.fund_budget == "0":
        changes.warnings.append(f"{symbol}: fund_budget = 0 means {DEFAULT_FUND_BUDGET}")
    defaults = describe_numbers(PerpetualTerms(0, 0, ()))
    for key in sorted(differences(defaults, new).keys() & _OF_RULES_11):
        changes.needs_rules(RULES_11, key)
    if old and old.insurance_member != given.insurance_member and "insurance_account" not in entry:
        given.insurance_account = ""
    new.symbol = symbol
    new.insurance_member, new.insurance_account = _fund(changes, given, listed)
    state.perpetuals[symbol], send = new, partial(_send, changes.client, new)
    if old is None:
        changes.create(
            ApplyStage.SETTINGS, "perpetual", symbol, dump(new, only={*entry} - {"symbol"}), send
        )
    else:
        changes.update("perpetual", symbol, old, new, send)


def _new_terms(
    old: pb.PerpetualTerms | None, given: pb.PerpetualTerms, edition: str
) -> PerpetualTerms:
    terms = PerpetualTerms(0, 0, ())
    if old:
        rates = {key: field_units(getattr(old, key), RATE_DECIMALS, key) for key in SCALED_TERMS}
        terms = replace(terms, funding_interval_ns=old.funding_interval_ns, **rates)
    terms = scale_defaults(terms, given.funding_interval_ns, edition)
    return changed_terms(terms, given)


def _fund(changes: VenuePlan, terms: pb.PerpetualTerms, listed: pb.Instrument) -> tuple[str, str]:
    if not terms.insurance_member:
        raise FieldError({"insurance_member": "is required: the owner of the insurance fund"})
    member = existing("insurance_member", terms.insurance_member, changes.state.members)
    accounts = {member, *(name for owner, name in changes.state.accounts if owner == member)}
    fund = member, existing("insurance_account", terms.insurance_account or member, accounts)
    shard = changes.shards.get(listed.symbol) or changes.client.shard_directory.owner(listed.symbol)
    if (shared := changes.funds.setdefault((shard, listed.currency), fund)) != fund:
        why = f"the perpetuals in {listed.currency} share one fund; name {'/'.join(shared)} too"
        raise FieldError({"insurance_member": why})
    return fund


async def _send(client: AsyncClient, terms: pb.PerpetualTerms) -> None:
    with ignoring("NO_CHANGE"):  # another perpetual's change has moved their common fund
        await client.set_perpetual(terms)
