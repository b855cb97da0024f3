"""Plan the `[[members]]`, `[[accounts]]` and `[[restrictions]]` of a venue file."""

from __future__ import annotations

import uuid
from collections.abc import Iterator
from decimal import Decimal
from functools import partial

from exchange.client import decimal_of
from exchange.client import messages as pb
from exchange.model.market.instrument import CURRENCY_PATTERN, NAME_PATTERN
from exchange.model.notation.identifiers import is_lei
from exchange.model.notation.spelling import suggestion
from exchange.model.store.namespaces import FUNDING
from exchange.model.units import CASH_DECIMALS
from exchange.model.venue.venue_settings import CASH_ACCOUNTS, TEMPLATE_ACCOUNT
from exchange.model.versions.rules_version import RULES_10, RULES_11
from exchange.rpc.translate.risk import account_limits_of, member_limits_of
from exchange.venue.changes import REASON, ApplyStage, VenuePlan, check, existing, merged, table
from exchange.venue.fields import FieldError, Values, dump, keys_of, units

ACTIVE = "STANDING_ACTIVE"
RESUMED = "opening balances that an earlier attempt or its approval booked are not booked again"


def _add_account(changes: VenuePlan, member: str, name: str) -> None:
    state = changes.state
    state.accounts[member, name] = pb.Account(member=member, name=name, standing=ACTIVE)
    if state.setting(CASH_ACCOUNTS):
        state.account_limits[member, name] = pb.AccountLimits(account_type="ACCOUNT_TYPE_CASH")


def plan_member(changes: VenuePlan, entry: Values) -> None:
    """Create or update a member with its order rates and fee tier. Raises FieldError."""
    state, client, entry = changes.state, changes.client, dict(entry)
    name = _name(entry.pop("name", ""), "name")
    changes.once("name", f"member {name}")
    own = {key: entry.pop(key) for key in keys_of(pb.Member.DESCRIPTOR) if key in entry}
    if name not in state.members:
        state.members[name] = pb.Member(name=name, standing=ACTIVE)
        _add_account(changes, name, name)
        changes.create(ApplyStage.CREATE, "member", name, {}, partial(client.create_member, name))
    old = state.members[name]
    if "lei" in own:
        named = merged(old, {"lei": own.pop("lei")})
        if not is_lei(named.lei):
            raise FieldError(
                {"lei": f"{named.lei!r} must be 20 characters with valid check digits"}
            )
        changes.update("member", name, old, named, partial(client.set_member_lei, name, named.lei))
    new = merged(old, own)
    changes.update("member", name, old, new, partial(client.update_member, name, new.standing))
    was = state.member_limits.get(name, pb.MemberLimits())
    now = merged(was, entry, others=("name", *keys_of(old.DESCRIPTOR)))
    check(lambda: member_limits_of(now, 0), entry)
    changes.update("limits", name, was, now, partial(client.set_member_limits, name, now))


def plan_account(changes: VenuePlan, entry: Values) -> None:
    """Create or update an account with its limits and opening balances. Raises FieldError."""
    state, client, entry = changes.state, changes.client, dict(entry)
    member = existing("member", _name(entry.pop("member", ""), "member"), state.members)
    key = (member, _name(entry.pop("name", member), "account"))
    name = "/".join(key)
    changes.once("name", f"account {name}")
    if key not in state.accounts:
        _add_account(changes, *key)
        changes.create(
            ApplyStage.DEPENDENTS, "account", name, {}, partial(client.create_account, *key)
        )
    old = state.accounts[key]
    for switch, version, send in (
        ("independent", RULES_10, client.set_independent),
        ("reduce_only", RULES_11, client.set_reduce_only),
    ):
        if switch in entry:
            own = merged(old, {switch: entry.pop(switch)})
            if own != old:
                changes.needs_rules(version, switch)
            changes.update("account", name, old, own, partial(send, *key, getattr(own, switch)))
    new = merged(old, {k: entry.pop(k) for k in keys_of(old.DESCRIPTOR) if k in entry})
    changes.update("account", name, old, new, partial(client.update_account, *key, new.standing))
    for kind in ("deposits", "positions"):
        for asset, amount in table(entry, kind).items():
            try:
                _plan_funding(changes, old, kind, asset.upper(), amount)
            except ValueError as error:
                raise FieldError({f"{kind}.{asset}": str(error)}) from error
    for limit in ("max_position", "max_order_qty"):  # one form of a limit replaces the other
        if limit in entry and f"{limit}_raw" in entry:
            raise FieldError({limit: f"cannot be combined with {limit}_raw"})
        if limit in entry or f"{limit}_raw" in entry:
            entry = {limit: 0, f"{limit}_raw": 0} | entry
    was = state.account_limits.get(key, pb.AccountLimits())
    others = ("member", "name", "standing", "independent", "reduce_only", "deposits", "positions")
    now = state.account_limits[key] = merged(was, entry, others=others)
    check(lambda: account_limits_of(now, 0), entry)
    for flag in dump(now, only=("house_add_on", "portfolio_margin")):
        changes.needs_rules_10(flag)
    # An approver reads this request, and would take a "0" for a limit of zero.
    given = {field.name: value for field, value in now.ListFields() if value != "0"}
    given.update(member="", account="")
    plain = pb.AccountLimits(**given)
    changes.update("limits", name, was, now, partial(client.set_account_limits, *key, plain))


def _plan_funding(
    changes: VenuePlan, account: pb.Account, kind: str, asset: str, value: object
) -> None:
    """Book an opening balance once, however often the file is applied and whatever is traded."""
    state, client, owner = changes.state, changes.client, (account.member, account.name)
    listed = None
    if kind == "positions":
        listed = state.instruments[existing("symbol", asset, state.instruments)]
    elif not CURRENCY_PATTERN.fullmatch(asset):
        raise ValueError(f"{asset!r} is not a currency code")
    decimals = listed.qty_decimals if listed else CASH_DECIMALS
    amount = decimal_of(units(value, decimals), decimals)
    if amount < 0:
        raise ValueError(f"{value} must not be negative")
    key = "/".join((*owner, kind, asset))
    changes.once(kind, key)
    booked = state.funding.get(key)
    if booked and Decimal(booked) != amount:
        raise ValueError(f"{booked} was booked already; use `exctl cash` for later changes")
    if booked or not amount:
        return
    if listed and listed.base_asset:
        raise ValueError(f"a spot pair has no positions; put {listed.base_asset} under deposits")
    if booked is not None and RESUMED not in changes.warnings:
        changes.warnings.append(RESUMED)
    reason = f"{REASON}: opening {kind} of {asset}"
    request_id = str(uuid.uuid5(uuid.NAMESPACE_URL, f"{key}={amount}"))

    async def send() -> None:
        if booked is None:
            await client.put_record(FUNDING, key, b"", expected_version=0)
        earlier = [] if booked is None else await client.ledger_entries(*owner)  # was interrupted
        if all(row.reason != reason for row in earlier):
            cost = listed.reference_price if listed else 0
            book = partial(client.adjust_position, price=cost) if listed else client.adjust_cash
            await book(*owner, asset, amount, reason=reason, request_id=request_id)
        await client.put_record(FUNDING, key, f"{amount:f}".encode())

    changes.create(ApplyStage.FUNDING, kind, "/".join(owner), {asset: f"{amount:f}"}, send)


def plan_restriction(changes: VenuePlan, entry: Values) -> None:
    """Add a row to the restricted list. Raises FieldError."""
    state, keys = changes.state, ("member", "account", "symbol")
    member, account, symbol = (str(entry.get(key, "")) for key in keys)
    row = (member, account, symbol.upper())
    accounts = [name for owner, name in state.accounts if owner == member]
    for key in entry or ["member"]:
        index = keys.index(existing("key", key, keys))
        existing(key, row[index], (state.members, accounts, state.instruments)[index])
    if row not in state.restrictions:
        state.restrictions.add(row)
        new = pb.Restriction(member=member, account=account, symbol=row[2])
        send = partial(changes.client.add_restriction, new, REASON)
        changes.create(ApplyStage.SETTINGS, "restriction", " ".join(filter(None, row)), {}, send)


def warn_of_mistakes(changes: VenuePlan) -> None:
    """Point out unlimited new accounts, near-duplicate members and unused currencies."""
    state = changes.state
    unlimited = [
        "/".join(key)
        for key, account in state.accounts.items()
        if not account.account_id and not dump(state.account_limits.get(key, pb.AccountLimits()))
    ]
    if unlimited:
        others = f" and {len(unlimited) - 1} more" if unlimited[1:] else ""
        changes.warnings.append(f"without limits, {unlimited[0]}{others} can trade any amount")
    if changes.unpaired:
        others = f" and {len(changes.unpaired) - 1} more" if changes.unpaired[1:] else ""
        changes.warnings.append(
            f"without base_asset, coins bought on {changes.unpaired[0]}{others} are a position "
            "that cannot be spent on other pairs or withdrawn as a balance"
        )
    spelled: dict[str, str] = {}
    for name, member in state.members.items():
        if (first := spelled.setdefault(name.lower(), name)) != name and not member.member_id:
            changes.warnings.append(f"{name} is a new member, distinct from {first}")
    traded = {code for row in state.instruments.values() for code in (row.currency, row.base_asset)}
    deposited = {asset for one in changes.items if one.kind == "deposits" for asset in one.after}
    for asset in sorted(deposited - traded):
        changes.warnings.append(f"no instrument is quoted in {asset}{suggestion(asset, traded)}")
    changes.warnings += _misspelt_names(changes)


def _misspelt_names(changes: VenuePlan) -> Iterator[str]:
    for row in changes.state.instruments.values():
        named = row.symbol.split("-")
        is_new_pair = row.base_asset and not row.instrument_id and row.symbol.count("-") == 1
        if is_new_pair and named != [row.base_asset, row.currency]:
            yield f"{row.symbol} trades {row.base_asset} for {row.currency}, unlike its name"
    for (member, name), account in changes.state.accounts.items():
        if not account.account_id and name != TEMPLATE_ACCOUNT and "templ" in name.lower():
            yield f"sign-ups copy the account {TEMPLATE_ACCOUNT} by default, not {member}/{name}"


def _name(value: object, key: str) -> str:
    if not NAME_PATTERN.fullmatch(str(value)):
        raise FieldError({key: f"{value!r} must be 1 to 32 characters of A-Z a-z 0-9 . _ -"})
    return str(value)
