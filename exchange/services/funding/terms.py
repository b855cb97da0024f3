"""The terms of each asset, kept as replicated records, and the checks of typed values."""

from __future__ import annotations

from collections.abc import Collection
from difflib import get_close_matches
from typing import Any

import msgspec

from exchange.api.v1 import funding_service_pb2 as pb
from exchange.errors import invalid
from exchange.feeds.refdata.records import Records
from exchange.files.safe_text import cell_text
from exchange.model.market.instrument import CURRENCY_PATTERN
from exchange.model.money.payments import AssetTerms
from exchange.model.notation.currencies import MINOR_DECIMALS
from exchange.model.notation.spelling import one_of
from exchange.model.store.namespaces import ASSETS
from exchange.model.units import CASH_DECIMALS
from exchange.rpc.translate import field_checks as check
from exchange.rpc.translate.money import cash_bound, cash_text
from exchange.services.funding.config import MANUAL
from exchange.services.runtime import Context

ASSETS_MAX = 2000
COIN_DECIMALS = 8
DELAY_HOURS, DELAY_HOURS_MAX = 24, 720
AMOUNTS = (
    "deposit_fee",
    "deposit_min",
    "withdrawal_fee",
    "withdrawal_min",
    "daily_limit",
    "auto_limit",
)


class Terms(AssetTerms, frozen=True):
    """The terms of one asset."""

    def message(self) -> pb.FundingAsset:
        """As the API shows them."""
        fields = msgspec.structs.asdict(self)
        return pb.FundingAsset(**fields | {name: cash_text(fields[name]) for name in AMOUNTS})

    def changes(self, old: Terms) -> str:
        """What differs from earlier terms, in words."""
        return ", ".join(
            f"{name.replace('_', ' ')} from {old.shown(name)} to {self.shown(name)}"
            for name in self.__struct_fields__
            if getattr(old, name) != getattr(self, name)
        )

    def shown(self, name: str) -> str:
        """One term, in words."""
        value = getattr(self, name)
        if name in AMOUNTS:
            return self.text(value) if value else "none"
        return cell_text(value) or "none"

    def text(self, amount: int) -> str:
        """An amount with its unit."""
        return f"{cash_text(amount)} {self.asset}"

    def checked_amount(self, text: str, field: str) -> int:
        """The cash units of a field. Raises ClientFault."""
        return _amount(text, self.decimals, field)

    def amount(self, text: str, least: int, fee: int) -> int:
        """The cash units of a request. Raises ClientFault."""
        amount = self.checked_amount(text, "amount")
        if amount < least:
            raise invalid("amount", f"{cash_text(amount)} is below the minimum, {self.text(least)}")
        if amount <= fee:
            bound = f"the fee, {self.text(fee)}" if fee else "0"
            raise invalid("amount", f"{cash_text(amount)} must be above {bound}")
        return amount


def checked_terms(given: pb.FundingAsset, custodians: Collection[str]) -> Terms:
    """Terms with their defaults. Raises ClientFault."""
    asset = given.asset.strip().upper()
    if not CURRENCY_PATTERN.fullmatch(asset):
        raise invalid("asset", f"{asset[:40]!r} must be 1 to 16 letters and digits, such as BTC")
    usual = MINOR_DECIMALS.get(asset, COIN_DECIMALS)
    decimals = given.decimals if given.HasField("decimals") else usual
    delay = given.address_delay_hours if given.HasField("address_delay_hours") else DELAY_HOURS
    fields = {name: getattr(given, name) for name in Terms.__struct_fields__} | {
        "asset": asset,
        "custodian": one_of(given.custodian or MANUAL, custodians, "custodian"),
        "network": check.name(given.network.strip().upper(), "network") or asset,
        "decimals": check.at_most(decimals, CASH_DECIMALS, "decimals"),
        "deposit_address": line(given.deposit_address, "deposit_address"),
        "address_delay_hours": check.at_most(delay, DELAY_HOURS_MAX, "address_delay_hours"),
    }
    terms = Terms(**fields | {name: _amount(fields[name], decimals, name) for name in AMOUNTS})
    if terms.custodian == MANUAL and not (terms.deposit_address or terms.deposits_paused):
        raise invalid("deposit_address", "is required for the manual custodian")
    if 0 < terms.daily_limit < terms.withdrawal_min:
        raise invalid("daily_limit", f"{given.daily_limit} is below the smallest withdrawal")
    return terms


def terms_of(records: Records, asset: str) -> Terms:
    """The terms of an asset in any case. Raises ClientFault."""
    if terms := records.decoded(ASSETS, asset.strip().upper(), Terms):
        return terms
    known = ", ".join(key for key, _ in records.items(ASSETS)) or "none yet"
    raise invalid("asset", f"{asset[:40]!r} is not open for payments; these are: {known:.300}")


def untraded(ctx: Context[Any], asset: str) -> str:
    """A warning if no instrument is priced in an asset or delivers it; else ""."""
    listed = (one for shard in ctx.shards for one in shard.directory.instruments())
    traded = {name for one in listed for name in (one.currency, one.base_asset) if name}
    if asset in traded:
        return ""
    close = get_close_matches(asset, sorted(traded), 2)
    return f"no instrument trades {asset}" + (
        f"; did you mean {' or '.join(close)}?" if close else ""
    )


def line(text: str, field: str, *, required: bool = False) -> str:
    """One line of up to 200 bytes, without hidden characters. Raises ClientFault."""
    text = check.text(" ".join(text.split()), field)
    if hidden := [char for char in text if not char.isprintable()]:
        raise invalid(field, f"has the invisible character {hidden[0]!a}; remove it")
    if required and not text:
        raise invalid(field, "is required")
    return text


def _amount(text: str, decimals: int, field: str) -> int:
    amount = cash_bound(text, field)
    if amount % 10 ** (CASH_DECIMALS - decimals):
        raise invalid(field, f"{cash_text(amount)} has more than {decimals} decimals")
    return amount
