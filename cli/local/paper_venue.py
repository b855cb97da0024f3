"""`exchange up --replay` and `--follow`: a local venue whose books mirror a real market."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from decimal import Decimal
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING

import click

from cli.framework.strategies import Refusal, refusing_bad_input
from cli.local.own_clients import own_client
from exchange.errors import OperatorFault
from exchange.model.store.namespaces import SETTINGS
from exchange.model.venue.editions import default_of
from storage.durable import write_durably
from storage.presence import exists

if TYPE_CHECKING:
    from exchange.backtest import Contract, Recording
    from exchange.backtest.live.binance_profile import ProfileBuilder
    from exchange.client import AsyncClient

MARK_FILE = "paper"
TRADERS = ("alice", "bob")
TIMEOUT_S = 60.0


@dataclass(frozen=True)
class PaperVenue:
    """The paper trading options of `exchange up`, which fill the books from a real market's data.

    It is false if none is given.
    """

    replay: tuple[Path, ...]
    follow: Path | None
    symbol: tuple[str, ...]
    speed: float | None
    tick: str | None
    lot: str | None
    binance_profile: bool | None = None
    exchange_info: tuple[Path, ...] = ()
    without: tuple[str, ...] = ()

    def __bool__(self) -> bool:
        return bool(self.arguments())

    def arguments(self) -> list[str]:
        """These options as a command line, for a process in the background."""
        given = {name: getattr(self, name) for name in self.__dataclass_fields__}
        flags = {True: ["--binance-profile"], False: ["--no-binance-profile"]}
        flag = flags.get(given.pop("binance_profile"), [])
        lists = {k: v if isinstance(v, tuple) else [v] for k, v in given.items() if v is not None}
        return flag + [
            f"--{k.replace('_', '-')}={x}" for k, values in lists.items() for x in values
        ]

    def check(self, data: Path, *, is_new: bool, is_plain: bool) -> None:
        """Refuse bad options and files before anything starts."""
        if self._asks_for_profile and not (self.replay or self.follow):
            raise click.UsageError(
                "the Binance profile is only for paper and test venues, because a repeated order "
                "trades twice under it; add --replay or --follow, or run `exchange test-venue`"
            )
        if self._asks_for_profile and self.binance_profile is False:
            raise click.UsageError("--exchange-info and --without need the Binance profile")
        if bool(self.replay) == bool(self.follow):
            raise click.UsageError("a paper venue needs either --replay or --follow")
        if not is_plain:
            raise click.UsageError("a paper venue runs without --demo and --shards")
        if not (is_new or exists(data / MARK_FILE)):
            raise Refusal(f"{data} holds an exchange that is no paper venue; choose another --data")
        with refusing_bad_input():
            if not self._listings:
                raise Refusal(f"{self.follow} has no [[consolidator.feeds]] with such symbols")
            if self._asks_for_profile:
                self._planned()
            for one in self._recordings:
                click.echo(f"{one.contract.symbol}: {one.describe()}{_listed_as(one)}", err=True)

    async def set_up(self, data: Path, endpoints: str, edition: str | None = None) -> None:
        """List the instruments. The first start adds the traders and their funds.

        `edition` is the one that the venue is about to get if it names none.
        """
        from exchange.backtest.live.binance_profile import set_paper_profile
        from exchange.backtest.live.paper import list_contracts
        from exchange.backtest.live.traders import add_trader
        from exchange.model.venue.venue_settings import BINANCE_STRICT

        write_durably(data / MARK_FILE, b"")
        async with own_client(endpoints, timeout=TIMEOUT_S) as client:
            is_wanted = self._wants_profile(await _edition(client, edition))
            plan, listings = self._planned() if is_wanted else (None, self._listings)
            await list_contracts(client, listings)
            await set_paper_profile(client, plan, listings)
            if plan:
                click.echo("the Binance dialect has the Binance profile", err=True)
            members = {one.name for one in await client.list_members()}
            if not members:
                await client.put_record(SETTINGS, BINANCE_STRICT, b"true")
            for name in TRADERS:
                await add_trader(client, name, self._listings)
            await self._list_companions(client, edition, is_new=members.isdisjoint(TRADERS))

    @property
    def _asks_for_profile(self) -> bool:
        return bool(self.binance_profile or self.exchange_info or self.without)

    def _wants_profile(self, edition: str) -> bool:
        from exchange.backtest.live.binance_profile import is_crypto

        is_default = self.binance_profile is None and default_of(edition, "paper_binance_profile")
        return self._asks_for_profile or bool(is_default and any(map(is_crypto, self._listings)))

    def _planned(self) -> tuple[ProfileBuilder, dict[Contract, Decimal]]:
        """The Binance profile, and the listings with the steps that its filters need."""
        from exchange.backtest.live.binance_profile import ProfileBuilder

        plan = ProfileBuilder(self.exchange_info, self.without)
        stated = {name: step for name, step in (("tick", self.tick), ("lot", self.lot)) if step}
        return plan, {plan.add(one, stated): price for one, price in self._listings.items()}

    async def _list_companions(
        self, client: AsyncClient, edition: str | None, *, is_new: bool
    ) -> None:
        from exchange.backtest.live.paper import list_contracts
        from exchange.backtest.live.traders import fund_companions
        from exchange.model.venue.venue_settings import BINANCE_STRICT

        companions = await self._companions(client, edition)
        if not companions:
            return
        # Release 0.4.0 did not make the spot API strict beside a perpetual. That stays so where
        # its bots may already trade another instrument.
        has_spot = len(await client.list_instruments()) > len(await client.perpetuals())
        is_chosen = BINANCE_STRICT in (await client.get_edition()).overrides
        if not is_chosen and (is_new or not has_spot):
            await client.put_record(SETTINGS, BINANCE_STRICT, b"true")
        listings = {companion.contract: companion.first_price for companion in companions}
        await list_contracts(client, listings)
        for name in TRADERS:
            await fund_companions(client, name, listings)
        for contract in listings:
            click.echo(
                f"{contract.symbol}: the same recording as a {contract.kind} market", err=True
            )

    async def _companions(self, client: AsyncClient, edition: str | None = None) -> list[Recording]:
        if not self.replay:
            return []
        from exchange.backtest.live.companions import companions_of

        return await companions_of(client, self._recordings, await _edition(client, edition))

    async def run(self, endpoints: str) -> None:
        """Fill the books until the data ends."""
        from exchange.backtest import DataError
        from exchange.backtest.live.paper import PaperMarket
        from exchange.backtest.mirror import MAKER

        async with (
            own_client(endpoints, timeout=TIMEOUT_S) as operator,
            own_client(endpoints, MAKER, timeout=TIMEOUT_S) as member,
        ):
            market = PaperMarket(operator, member)
            listed = {row.symbol for row in await operator.list_instruments()}
            companions = [
                companion
                for companion in await self._companions(operator)
                if companion.contract.symbol in listed
            ]
            recordings = self._recordings + companions
            symbols = self.symbols + [companion.contract.symbol for companion in companions]
            await market.open(symbols, [recording.contract for recording in recordings])
            if default_of((await operator.get_edition()).edition, "paper_quotes"):
                await market.quote([one.contract.symbol for one in recordings if not one.has_book])
            if self.follow:
                await market.follow()
            try:
                await market.replay(recordings, self.speed or 1)
            except DataError as error:
                click.echo(f"the replay has stopped: {error}", err=True)
                await asyncio.gather(*(member.mass_cancel(symbol=one) for one in symbols))
            else:
                click.echo("the replay has ended; its last book stays")

    @property
    def symbols(self) -> list[str]:
        """The symbols of the mirrored instruments."""
        return [one.symbol for one in self._listings]

    @cached_property
    def _recordings(self) -> list[Recording]:
        from exchange.backtest import open_recordings

        if not self.replay:
            return []
        return open_recordings(*self.replay, symbols=self.symbol, tick=self.tick, lot=self.lot)

    @cached_property
    def _listings(self) -> dict[Contract, Decimal]:
        """Each instrument with its reference price."""
        if self.follow is None:
            return {one.contract: one.first_price for one in self._recordings}
        from exchange.backtest import Contract
        from exchange.files import documents
        from exchange.services.consolidator.config import Config, our_symbol

        try:
            table = documents.load(self.follow, dict).get("consolidator", {})
            config = documents.convert(table, Config)
        except OperatorFault as error:
            raise ValueError(str(error)) from error
        if config.home:
            raise ValueError(f"{self.follow} needs home = false under [consolidator]")
        listings = {}
        for symbol in config.symbols():
            base, _, quote = symbol.partition("-")
            steps = Decimal(self.tick or "0.01"), Decimal(self.lot or ("0.00001" if quote else 1))
            if not self.symbol or symbol in map(our_symbol, self.symbol):
                contract = Contract(symbol, *steps, quote or "USD", base_asset=quote and base)
                listings[contract] = Decimal(0)
        return listings


async def _edition(client: AsyncClient, coming: str | None) -> str:
    """The venue's edition, or else the one that it is about to get."""
    present = await client.get_edition()
    return coming if coming and not present.is_named else present.edition


def _listed_as(recording: Recording) -> str:
    """Refuses an inverse contract, except from Tardis's files, which release 0.3.0 replayed."""
    from exchange.backtest.live.paper import refuse_inverse

    one, source = recording.contract, recording.description
    if one.inverse and "local_timestamp" in source.layout and "inverse" not in source.stated:
        return (
            f"\nwarning: {one.symbol} is inverse, but is listed as linear in {one.currency}. Its "
            "P&L, fees and margin here are not the real contract's; `exchange backtest` has its P&L"
        )
    refuse_inverse(one)
    return f"; one contract is a quantity of {one.unit} here" * (one.unit != 1)
