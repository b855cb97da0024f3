"""The profile of a running web service: its settings, and what each client has used."""

from __future__ import annotations

from collections import OrderedDict

from msgspec.structs import replace

from exchange.model.store.namespaces import SETTINGS
from exchange.model.venue.venue_settings import PAPER_MIC
from exchange.services.web.binance.endpoints import BinanceCall
from exchange.services.web.binance.exchange_info import size_filters
from exchange.services.web.binance.gateway import DialectGateway
from exchange.services.web.binance.pairs import Pair
from exchange.services.web.binance.profile.accounts import AccountUsage
from exchange.services.web.binance.profile.limits import AddressUsage
from exchange.services.web.binance.profile.settings import (
    KEY,
    MarketRules,
    ProfileSettings,
    RateLimitRule,
    market_key,
)
from exchange.services.web.rate_limit import CALLERS_MAX
from exchange.services.web.trading.account import own_account


class BinanceProfile:
    """The running Binance profile: its settings, and each client's use of its rate limits.

    The counts are those of this process, and end with it.
    """

    def __init__(self, gateway: DialectGateway, settings: ProfileSettings) -> None:
        self.settings, self.has, self._ctx = settings, settings.has, gateway.ctx
        self._addresses: OrderedDict[tuple[str, bool], AddressUsage] = OrderedDict()
        self._accounts: dict[tuple[int, bool], AccountUsage] = {}
        gateway.takes_no_retries = settings.has("client_ids")
        if settings.has("fee_asset"):
            gateway.spellings.show_coin_fees()

    @classmethod
    def of(cls, gateway: DialectGateway) -> BinanceProfile | None:
        """That which the venue has when the service starts. A real venue has none."""
        ctx = gateway.ctx
        if not ctx.records.version(SETTINGS, KEY):
            return None
        if all(row.mic != PAPER_MIC for row in ctx.directory.instruments()):
            ctx.log.error(
                "the Binance profile is refused: it is only for paper and test venues, because a "
                "repeated order trades twice under it; delete the record %s of %s",
                KEY,
                SETTINGS,
            )
            return None
        settings = ctx.records.decoded(SETTINGS, KEY, ProfileSettings)
        return cls(gateway, settings) if settings else None

    def limits(self, call: BinanceCall) -> tuple[RateLimitRule, ...]:
        """The rate limits of the caller's API."""
        return self.settings.futures_limits if call.style.is_futures else self.settings.spot_limits

    def address(self, call: BinanceCall) -> AddressUsage:
        """What the caller's IP address has used."""
        if (key := (call.address, call.style.is_futures)) not in self._addresses:
            refuses, bans = self.has("weights"), self.has("bans")
            self._addresses[key] = AddressUsage(self.limits(call), refuses=refuses, bans=bans)
            if len(self._addresses) > CALLERS_MAX:
                self._addresses.popitem(last=False)
        return self._addresses[key]

    def account(self, call: BinanceCall) -> AccountUsage:
        """What the caller's account has used."""
        if (key := (own_account(call).account_id, call.style.is_futures)) not in self._accounts:
            self._accounts[key] = AccountUsage(self.limits(call), refuses=self.has("order_counts"))
        return self._accounts[key]

    def rules(self, pair: Pair) -> MarketRules | None:
        """A market's filters, with the instrument's steps unless it has others. None of a stock."""
        found = self._ctx.records.decoded(SETTINGS, market_key(pair.symbol), MarketRules)
        if found is None:
            return None
        sizes = {
            kind: own | found.filters.get(kind, {}) for kind, own in size_filters(pair).items()
        }
        return replace(found, filters=sizes | found.filters | sizes)
