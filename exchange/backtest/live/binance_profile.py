"""Choose the Binance profile of a paper or test venue, and store it for the web service."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Mapping
from decimal import Decimal
from pathlib import Path
from typing import Any

import msgspec
from msgspec.structs import replace

from exchange.backtest import messages as m
from exchange.backtest.instruments import plain
from exchange.backtest.live.exchange_info import ExchangeInfo, SavedSymbol, amount, checked_filters
from exchange.client import AsyncClient
from exchange.client.messages import FeeSchedule
from exchange.model.market.instrument import SYMBOL_PATTERN
from exchange.model.notation.decimals import decimal_places
from exchange.model.notation.spelling import choose, suggestion
from exchange.model.store.namespaces import SETTINGS
from exchange.model.venue.venue_settings import BINANCE_STRICT
from exchange.services.web.binance.profile.settings import (
    FUTURES_FILTERS,
    KEY,
    RULES,
    SPOT_FILTERS,
    Filters,
    MarketRules,
    ProfileSettings,
    RateLimitRule,
    market_key,
)

SPOT_PPM, FUTURES_PPM = (1000, 1000), (200, 500)
"""Maker and taker fees without a discount."""
LIMITS = {
    False: (
        RateLimitRule("REQUEST_WEIGHT", "MINUTE", 1, 6000),
        RateLimitRule("ORDERS", "SECOND", 10, 50),
        RateLimitRule("ORDERS", "DAY", 1, 160_000),
        RateLimitRule("RAW_REQUESTS", "MINUTE", 5, 300_000),
        RateLimitRule("CONNECTIONS", "MINUTE", 5, 300),
    ),
    True: (
        RateLimitRule("REQUEST_WEIGHT", "MINUTE", 1, 2400),
        RateLimitRule("ORDERS", "MINUTE", 1, 1200),
        RateLimitRule("ORDERS", "SECOND", 10, 300),
    ),
}
"""By whether they are of futures."""
MIN_NOTIONALS = {"BTC": "0.0001", "ETH": "0.001", "BNB": "0.01", "SOL": "0.01", "JPY": "100"}
"""By quote asset; 5 of any other."""
FILTER_TERMS = {
    "min_notional": ("NOTIONAL.minNotional MIN_NOTIONAL.minNotional", "MIN_NOTIONAL.notional"),
    "max_notional": ("NOTIONAL.maxNotional", ""),
    "min_qty": ("LOT_SIZE.minQty MARKET_LOT_SIZE.minQty",) * 2,
    "max_qty": ("LOT_SIZE.maxQty MARKET_LOT_SIZE.maxQty",) * 2,
    "max_position": ("MAX_POSITION.maxPosition", ""),
    "max_orders": ("MAX_NUM_ORDERS.maxNumOrders", "MAX_NUM_ORDERS.limit"),
    "max_algo_orders": ("MAX_NUM_ALGO_ORDERS.maxNumAlgoOrders", "MAX_NUM_ALGO_ORDERS.limit"),
}
"""A market's terms that set a filter's field: in spot, and in futures."""
TERMS = (*FILTER_TERMS, "filters")
_STEPS = {
    "tick": ("PRICE_FILTER", "minPrice", "tickSize"),
    "lot": ("LOT_SIZE", "minQty", "stepSize"),
}
_NO_NOTIONAL = {"minNotional": "0", "maxNotional": "0", "applyMinToMarket": True}
_ALL_LISTED_MAX = 20


def is_crypto(contract: m.Contract) -> bool:
    """Whether Binance has markets of its kind. Only those get filters and fees."""
    return contract.kind == "perpetual" or bool(contract.base_asset and contract.kind != "future")


def _default_rules(contract: m.Contract) -> MarketRules:
    least = MIN_NOTIONALS.get(contract.currency, "5")
    if contract.kind == "perpetual":
        band = {"multiplierUp": "1.05", "multiplierDown": "0.95", "multiplierDecimal": "4"}
        counts = {"MAX_NUM_ORDERS": {"limit": 200}, "MAX_NUM_ALGO_ORDERS": {"limit": 100}}
        return MarketRules({"MIN_NOTIONAL": {"notional": least}, "PERCENT_PRICE": band, **counts})
    filters: Filters = {
        "NOTIONAL": {"minNotional": least, "maxNotional": "9000000", "avgPriceMins": 5}
        | {"applyMinToMarket": True, "applyMaxToMarket": False},
        **{
            kind: dict(zip(SPOT_FILTERS[kind].split(), values, strict=True))
            for kind, values in (
                ("PERCENT_PRICE_BY_SIDE", ("5", "0.2", "5", "0.2")),
                ("ICEBERG_PARTS", (10,)),
                ("TRAILING_DELTA", (10, 2000, 10, 2000)),
                ("MAX_NUM_ORDERS", (200,)),
                ("MAX_NUM_ALGO_ORDERS", (5,)),
                ("MAX_NUM_ORDER_LISTS", (20,)),
                ("MAX_NUM_ORDER_AMENDS", (10,)),
            )
        },
    }
    filters["PERCENT_PRICE_BY_SIDE"]["avgPriceMins"] = 5
    places = max(8, decimal_places(contract.tick), decimal_places(contract.lot))
    return MarketRules(
        filters, dict.fromkeys(("baseAssetPrecision", "quoteAssetPrecision"), places)
    )


class ProfileBuilder:
    """Builds the Binance profile (filters and fees) of a paper or test venue at its set-up.

    Bad input raises ValueError.
    """

    def __init__(self, paths: Iterable[str | Path] = (), without: Iterable[str] = ()) -> None:
        try:
            self._without = tuple(sorted({choose(name.strip(), RULES) for name in without}))
        except ValueError as error:
            raise ValueError(f"without: {error}") from None
        self._info = ExchangeInfo(paths)
        self._rules: dict[str, MarketRules] = {}

    def usual_markets(self, usual: Collection[str]) -> list[str]:
        """Where none is chosen: all of small files, else those of `usual` that the files have."""
        if not (markets := self._info.markets):
            return list(usual)
        is_mixed = len({is_futures for is_futures, _ in markets}) > 1
        names = [
            "-".join(one.assets) + "-PERP" * (one.is_futures and is_mixed)
            for one in markets.values()
        ]
        is_small = len(names) <= _ALL_LISTED_MAX
        names = [x for x in names if (SYMBOL_PATTERN.fullmatch(x) if is_small else x in usual)]
        if not names:
            raise ValueError(f"markets: choose among the {len(markets)} of exchange_info")
        return names

    def saved_terms(self, name: str, kind: str) -> dict[str, Any]:
        """What the files say about a market. Without a `kind`, a spot market comes first."""
        apis = {is_futures for is_futures, _ in self._info.markets}
        is_futures = kind == "perpetual" or (not kind and apis == {True})
        found = self._info.markets.get((is_futures, plain(name)))
        if found is None or kind in {"equity", "future", "option"}:
            return {}
        terms = dict(zip(("base_asset", "currency"), found.assets, strict=True))
        return terms | _steps(found.rules()) | {"kind": "perpetual" if is_futures else "spot"}

    def _saved(self, contract: m.Contract) -> SavedSymbol | None:
        """None if the files have nothing of its API."""
        is_futures, markets = contract.kind == "perpetual", self._info.markets
        if not (names := [name for api, name in markets if api == is_futures]):
            return None
        name = (contract.base_asset or contract.symbol.removesuffix("-PERP")) + contract.currency
        if (found := markets.get((is_futures, plain(name)))) is None:
            raise ValueError(
                f"exchange_info has no {'perpetual' if is_futures else 'spot market'} "
                f"{plain(name)}{suggestion(name, names) or '; save a file that has it'}"
            )
        return found

    def add(self, contract: m.Contract, terms: Mapping[str, Any] | None = None) -> m.Contract:
        """Take a market with the terms that a user has stated for it.

        Returns its contract, with steps that are fine enough for both its data and its filters.
        """
        terms = terms or {}
        if not is_crypto(contract):
            if given := terms.keys() & TERMS:
                raise ValueError(f"{contract.symbol}: {min(given)} needs a pair or a perpetual")
            return contract
        saved = self._saved(contract)
        rules = saved.rules() if saved else _default_rules(contract)
        try:
            self._state(rules, contract, terms)
        except ValueError as error:
            raise ValueError(f"{contract.symbol}: {error}") from None
        self._rules[contract.symbol] = rules
        finer = {x: _divisor(getattr(contract, x), step) for x, step in _steps(rules).items()}
        if contract.kind == "perpetual":
            steps = {"tick": contract.tick, "lot": contract.lot * contract.unit} | _steps(rules)
            rules.fields.setdefault("pricePrecision", decimal_places(steps["tick"]))
            rules.fields.setdefault("quantityPrecision", decimal_places(steps["lot"]))
        return replace(contract, **finer)

    def _state(self, rules: MarketRules, contract: m.Contract, terms: Mapping[str, Any]) -> None:
        is_futures, filters = contract.kind == "perpetual", rules.filters
        for term, (kind, least, step) in _STEPS.items():
            if term in terms and kind in filters:  # then the instrument's own hold
                del filters[kind][least], filters[kind][step]
                if term == "lot":
                    filters.pop("MARKET_LOT_SIZE", None)
                rules.fields.pop("pricePrecision" if term == "tick" else "quantityPrecision", None)
        if not isinstance(rows := terms.get("filters", []), list):
            raise ValueError("filters must be a list, as in exchangeInfo")  # noqa: TRY004
        for row in rows:
            if not (found := checked_filters([row], is_futures=is_futures)):
                choose(row["filterType"], FUTURES_FILTERS if is_futures else SPOT_FILTERS)
                raise ValueError(f"write the filterType {row['filterType']} as Binance does")
            if row["filterType"].startswith(("EXCHANGE_", "MAX_ASSET")):
                self._info.account_filters.append(row)
            else:
                filters.update(found)
        for term in (name for name in FILTER_TERMS if terms.get(name) is not None):
            if not (places := FILTER_TERMS[term][is_futures]):
                raise ValueError(f"{term}: a perpetual has no such filter")
            is_whole = term.endswith("orders")
            value = amount(term, terms[term], is_whole=is_whole)
            targets = dict(place.split(".") for place in places.split())
            for kind in [x for x in targets if x in filters or "LOT" in x] or [*targets][:1]:
                own = filters.setdefault(kind, dict(_NO_NOTIONAL) if kind == "NOTIONAL" else {})
                own[targets[kind]] = int(value) if is_whole else value

    def settings(self) -> ProfileSettings:
        """What holds for all markets."""
        limits, rows = LIMITS | self._info.limits, self._info.account_filters
        filters = checked_filters(rows, is_futures=False)
        assets = {
            str(row["asset"]).upper(): amount("limit", row["limit"])
            for row in rows
            if row["filterType"] == "MAX_ASSET"
        }
        filters = {kind: own for kind, own in filters.items() if kind.startswith("EXCHANGE_")}
        return ProfileSettings(limits[False], limits[True], filters, assets, self._without)

    async def store(self, operator: AsyncClient) -> None:
        """Write the records that the web service reads when it starts."""
        records = {market_key(symbol): rules for symbol, rules in self._rules.items()}
        for key, value in (records | {BINANCE_STRICT: True, KEY: self.settings()}).items():
            await operator.put_record(SETTINGS, key, msgspec.json.encode(value))

    def fees(
        self, contracts: Collection[m.Contract], maker_ppm: int | None, taker_ppm: int | None
    ) -> list[FeeSchedule]:
        """Binance's, unless a rate is given. The venue's default is that of its spot pairs."""
        has = self.settings().has

        def schedule(symbol: str, usual: tuple[int, int], *, is_spot: bool = False) -> FeeSchedule:
            maker, taker = usual if has("fees") else (0, 0)
            return FeeSchedule(
                symbol=symbol,
                maker_ppm=maker if maker_ppm is None else maker_ppm,
                taker_ppm=taker if taker_ppm is None else taker_ppm,
                in_received_asset=is_spot and has("fee_asset"),
            )

        return [schedule("", SPOT_PPM, is_spot=True)] + [
            schedule(one.symbol, FUTURES_PPM if is_crypto(one) else (0, 0))
            for one in contracts
            if one.kind == "perpetual" or not is_crypto(one)
        ]


async def set_paper_profile(
    operator: AsyncClient, plan: ProfileBuilder | None, contracts: Collection[m.Contract]
) -> None:
    """Store a profile, or remove it. Fees are set only if its fees differ from the last start's."""
    record = await operator.get_record(SETTINGS, KEY)
    before = msgspec.json.decode(record.value, type=ProfileSettings) if record else None
    after = plan.settings() if plan else None
    was, now = (one and (one.has("fees"), one.has("fee_asset")) for one in (before, after))
    if plan or before:
        own = {row.symbol for row in (await operator.risk_settings()).fee_schedules}
        for fees in (plan or ProfileBuilder(without=("fees", "fee_asset"))).fees(
            contracts, None, None
        ):
            if was != now or (fees.symbol and fees.symbol not in own):
                await operator.set_fee_schedule(fees)
    if plan:
        await plan.store(operator)
    elif before:
        await operator.delete_record(SETTINGS, KEY)


def _steps(rules: MarketRules) -> dict[str, Decimal]:
    """The tick and lot of its filters, where they have one."""
    found = {x: Decimal(rules.filters.get(row[0], {}).get(row[2], 0)) for x, row in _STEPS.items()}
    for term, step in found.items():
        if step * m.ONE % 1:
            raise ValueError(f"the {term} {step:f} has more than {m.DECIMALS} decimals")
    return {term: m.displayed(int(step * m.ONE)) for term, step in found.items() if step}


def _divisor(one: Decimal, other: Decimal) -> Decimal:
    return m.displayed(math.gcd(int(one * m.ONE), int(other * m.ONE)))
