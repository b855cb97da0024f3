"""The setup of a test venue: its markets, traders, funds, recordings and fees."""

from __future__ import annotations

import re
from collections.abc import Iterable
from decimal import Decimal
from functools import cached_property
from typing import TYPE_CHECKING, Annotated, Any

import msgspec

from exchange.backtest.instruments import InstrumentKey, Terms, checked_terms, guess_terms, plain
from exchange.backtest.live.binance_profile import TERMS as PROFILE_TERMS
from exchange.backtest.live.binance_profile import ProfileBuilder, is_crypto
from exchange.backtest.live.paper import list_contracts, refuse_inverse
from exchange.backtest.live.traders import add_trader
from exchange.backtest.messages import Contract
from exchange.backtest.pair_names import USUAL_PAIR
from exchange.client import AsyncClient
from exchange.client.messages import FeeSchedule
from exchange.files.extras import install_hint
from exchange.model.notation.spelling import suggestion
from exchange.model.venue.editions import (
    LIBRARY_RULES,
    chosen_rules,
    default_of,
    library_edition,
    library_rules,
)
from exchange.model.versions.rules_version import RULES_11
from exchange.sim.arguments import check_names

if TYPE_CHECKING:
    from exchange.backtest import Recording

USUAL_MARKETS = ("BTC-USDT", "ETH-USDT")
STOCK = re.compile(r"[A-Z0-9]{1,5}([-./][A-Z]{1,2})?")
_CCXT_PERPETUAL = re.compile(r"([A-Z0-9]+)/([A-Z0-9]+):(\1|\2)")
_SHORT_PERPETUAL = re.compile(r"([A-Z0-9]+)[-_]PERP")
Ppm = Annotated[int, msgspec.Meta(ge=-100_000, le=100_000)]


class Setup(msgspec.Struct, frozen=True, forbid_unknown_fields=True, dict=True):
    """The markets, traders, funds, recordings and fees that a test venue starts with.

    `markets` are symbols, or terms by symbol. `symbols` chooses among those of `replay`.

    Attributes:
        maker_ppm, taker_ppm: by default Binance's under the Binance profile, and else 0.
        binance_profile: by default it is on from edition 0.5, or if a setting of it is given.
        exchange_info: saved answers of Binance, from which it takes filters and limits.
        without: the rules of it that are off.
        rules: a rules version to run instead of the edition's.
    """

    markets: dict[str, dict[str, Any]] | list[str] = []
    traders: Annotated[tuple[str, ...], msgspec.Meta(min_length=1, max_length=100)] = (
        "alice",
        "bob",
    )
    funds: dict[str, Decimal] | None = None
    replay: tuple[str, ...] = ()
    symbols: tuple[str, ...] = ()
    maker_ppm: Ppm | None = None
    taker_ppm: Ppm | None = None
    edition: str | float | None = None
    binance_profile: bool | None = None
    exchange_info: tuple[str, ...] | str = ()
    without: tuple[str, ...] | str = ()
    rules: int | str | None = None

    def rules_version(self) -> int:
        """The rules version that the venue runs. Raises ValueError."""
        if self.rules is not None and (chosen := chosen_rules(self.rules)) < RULES_11:
            raise ValueError(
                f"rules: a test venue needs rules version {RULES_11} or later, not {chosen}; "
                "a simulation or backtest can run older ones"
            )
        version = library_rules(self.edition, self.rules)
        # Release 0.5.0 first gave a test venue the editions of older rules.
        return version if version >= RULES_11 else LIBRARY_RULES

    def recordings(self) -> list[Recording]:
        """Open the recordings of `replay`. Raises ValueError."""
        if not self.replay:
            return []
        try:
            from exchange.backtest import open_recordings  # noqa: PLC0415 - loads NumPy and Arrow
        except ModuleNotFoundError as error:
            raise ValueError(f"a replay needs: {install_hint('data')}") from error
        return open_recordings(*self.replay, symbols=self.symbols)

    def listings(self, recordings: list[Recording]) -> dict[Contract, Decimal]:
        """Each instrument with its first price, or 0. Raises ValueError."""
        plan, stated = self._plan, self._stated()
        found = {one.contract: one.first_price for one in recordings}
        if not (found or stated):
            stated = {x: {} for x in (plan.usual_markets(USUAL_MARKETS) if plan else USUAL_MARKETS)}
        terms = {}
        for name, given in stated.items():
            own = {key: value for key, value in given.items() if key not in PROFILE_TERMS}
            same = [x.contract for x in recordings if plain(x.contract.symbol) == plain(name)]
            if self._plan or self._is_strict:
                same += [x.contract for x in recordings if is_named(x.contract, name)]
            contract = same[0] if same and not own else self._contract(name, checked_terms(own))
            found.setdefault(contract, Decimal(0))
            terms[contract] = given
        for contract in found:
            refuse_inverse(contract)
        self._check_funds(found)
        return {plan.add(x, terms.get(x)) if plan else x: price for x, price in found.items()}

    def _stated(self) -> dict[str, Terms]:
        """The terms of each market, in one spelling."""
        given = self.markets if isinstance(self.markets, dict) else {x: {} for x in self.markets}
        stated = {
            name: {key.strip().lower().replace("-", "_"): value for key, value in terms.items()}
            for name, terms in given.items()
        }
        for terms in stated.values():
            check_names("term", terms, (*Contract.__struct_fields__, *PROFILE_TERMS))
        return stated

    @cached_property
    def _plan(self) -> ProfileBuilder | None:
        """The plan of the Binance profile, unless that is off."""
        files, without = (
            [x] if isinstance(x, str) else x for x in (self.exchange_info, self.without)
        )
        asking = ["exchange_info"] * bool(files) + ["without"] * bool(without)
        asking += [
            key for terms in self._stated().values() for key in terms if key in PROFILE_TERMS
        ]
        if self.binance_profile is False and asking:
            raise ValueError(f"{asking[0]} needs the Binance profile; leave binance_profile out")
        is_default = self.binance_profile is None and self._is_strict
        return (
            ProfileBuilder(files, without) if self.binance_profile or asking or is_default else None
        )

    @property
    def _is_strict(self) -> bool:
        return bool(default_of(library_edition(self.edition), "paper_binance_profile"))

    def _contract(self, name: str, stated: Terms) -> Contract:
        name, stated = self._as_perpetual(name, stated)
        guessed = guess_terms(InstrumentKey("", name))
        if not (self._plan or USUAL_PAIR.match(name.upper())) and self._stays_a_stock(
            guessed, stated
        ):
            guessed = {}
        if self._plan:
            is_suffixed = guessed.get("kind", "spot") != "spot"
            kind = stated.get("kind") or (guessed["kind"] if is_suffixed else "")
            short = guessed["base_asset"] + guessed["currency"] if is_suffixed else name
            guessed |= self._plan.saved_terms(short, kind)
            if guessed and not is_suffixed:
                guessed["symbol"] = f"{guessed['base_asset']}-{guessed['currency']}"
            if kind == "equity":
                guessed = {key: guessed[key] for key in guessed.keys() & {"currency"}}
        if (self._plan or self._is_strict) and not (guessed or STOCK.fullmatch(name.upper())):
            _require_terms(name, stated)
        terms: Terms = {"symbol": name.upper()} | guessed | stated
        lot = Decimal("0.00001" if terms.get("base_asset") else 1)
        steps: Terms = {"tick": Decimal("0.01"), "lot": lot}
        return Contract(**steps | terms)

    def _as_perpetual(self, name: str, stated: Terms) -> tuple[str, Terms]:
        """ETH/USDT:USDT and ETH-PERP as ETH-USDT-PERP. The second keeps its symbol."""
        upper, terms = name.upper(), dict[str, Any](kind="perpetual")
        if stated.get("kind", "perpetual") != "perpetual" or not (self._plan or self._is_strict):
            return name, stated
        if found := _CCXT_PERPETUAL.fullmatch(upper):
            base, quote, settled_in = found.groups()
            terms |= {"symbol": upper, "inverse": True} if settled_in == base else {}
        elif (found := _SHORT_PERPETUAL.fullmatch(upper)) and not guess_terms(
            InstrumentKey("", name)
        ):
            if not self._plan:
                return name, stated
            base, quote, terms["symbol"] = found[1], stated.get("currency", "USDT"), upper
        else:
            return name, stated
        return f"{base}-{quote}-PERP", terms | {"base_asset": base, "currency": quote} | stated

    def _stays_a_stock(self, guessed: Terms, stated: Terms) -> bool:
        """Release 0.4.0 took a pair with a rarer quote for a stock in USD. Setups rely on that."""
        assets = {guessed.get("base_asset"), guessed.get("currency")}
        held = {asset.upper() for asset in self.funds or ()}
        is_in_usd = "USD" in held and held.isdisjoint(assets)
        return is_in_usd or stated.get("kind") in {"equity", "future", "option"}

    def _check_funds(self, contracts: Iterable[Contract]) -> None:
        assets = {x for one in contracts for x in (one.currency, one.base_asset) if x}
        for asset, amount in (self.funds or {}).items():
            if not amount.is_finite() or amount < 0:
                raise ValueError(f"funds: {amount} {asset} must be 0 or more")
        if self.funds and assets.isdisjoint(map(str.upper, self.funds)):
            given, used = ", ".join(self.funds), ", ".join(sorted(assets))
            raise ValueError(f"funds: no market uses {given}; name at least one of {used}")
        named = {asset.upper() for asset in self.funds or ()}
        for asset in sorted(named - assets) if self._is_strict else ():
            if hint := suggestion(asset, sorted(assets - named)):
                raise ValueError(f"funds: no market uses {asset}{hint}")

    async def apply(
        self, operator: AsyncClient, listings: dict[Contract, Decimal]
    ) -> dict[str, dict[str, str]]:
        """Fill an empty venue, and return each trader's key."""
        await list_contracts(operator, listings)
        rates = self.maker_ppm, self.taker_ppm
        fees = [FeeSchedule(maker_ppm=rates[0], taker_ppm=rates[1])] * any(rates)
        if self._plan and (self.binance_profile or any(map(is_crypto, listings))):
            await self._plan.store(operator)
            fees = self._plan.fees(listings, *rates)
        for schedule in fees:
            await operator.set_fee_schedule(schedule)
        keys, funds = {}, {k.upper(): f"{v:f}" for k, v in (self.funds or {}).items() if v}
        for name in self.traders:
            await add_trader(operator, name, listings, None if self.funds is None else funds)
            made = await operator.create_api_key(member=name)
            keys[name] = {"key": made.key, "secret": made.secret}
        return keys


def is_named(contract: Contract, name: str) -> bool:
    """Whether a contract is the perpetual that has this name in ccxt, such as ETH/USDT:USDT."""
    own = f"{contract.base_asset}/{contract.currency}:{contract.currency}"
    return contract.kind == "perpetual" and name.upper() == own


def _require_terms(name: str, stated: Terms) -> None:
    """Refuse a name that is neither a pair nor a stock's, unless its terms say what it is."""
    is_pair = stated.get("kind", "spot") == "spot" and (
        "kind" in stated or "currency" not in stated
    )
    if is_pair and not {"base_asset", "currency"} <= stated.keys():
        raise ValueError(
            f"markets: {name!r:.50} cannot be split into base and quote. Write it like BTC-USDT, "
            "or BTC-USDT-PERP for a perpetual, or state its base_asset and currency, or kind = "
            '"equity"'
        )
