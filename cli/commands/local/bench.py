"""`exchange bench`: load a running exchange."""

from __future__ import annotations

from contextlib import AsyncExitStack
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import click

from cli.framework.confirm import confirm
from cli.framework.params import CODE, NUMBER, Seconds, Whole
from cli.framework.verb import App, global_options, member_option, with_app, yes_option
from storage.presence import is_dir

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cli.bench.load import Send
    from cli.bench.targets import BenchTarget
    from exchange.client import AsyncClient

RATE = Whole(1, 200_000)


def _rates(ctx: click.Context, param: click.Parameter, value: str) -> list[int]:
    return sorted({RATE.convert(part, param, ctx) for part in value.split(",")})


def _prepare(
    app: App, target: BenchTarget, mix: str, *, symbol: str, price: str | None, member: str | None
) -> tuple[Callable[..., Awaitable[list[Send]]], str]:
    """The function that opens the sessions of a mix, and the confirmation's remark on that mix."""
    from cli.bench.load import passive_order
    from cli.bench.maker import TRADE_EVERY, empty_market
    from cli.bench.targets import check_makers, open_makers, open_sessions

    if mix == "new":
        order = app.run(lambda client: passive_order(client, symbol, price), member=member)
        return partial(open_sessions, order=order), ""
    check_makers(target)
    market = app.run(lambda client: empty_market(client, symbol, price), member=member)
    effect = f", and one in {TRADE_EVERY} will trade at {market.scale.text(market.middle)}"
    return partial(open_makers, market=market), effect


@click.command("bench", params=list(global_options(with_env=True)))
@click.argument("symbol", type=CODE)
@member_option
@click.option(
    "--rates",
    default="100,300,1000,3000,10000,30000",
    show_default=True,
    callback=_rates,
    help="Orders a second, with commas.",
)
@click.option("--duration", type=Seconds(0.1, 600), default="3s", help="Time per rate; default 3s.")
@click.option(
    "--mix",
    type=click.Choice(["new", "maker"], case_sensitive=False),
    default="new",
    show_default=True,
    help="New orders alone, or a market maker's replaces, cancels and trades.",
)
@click.option(
    "--price",
    type=NUMBER,
    help="Order price. Default: the lowest in the static band; for a maker, the reference price.",
)
@click.option(
    "--plot",
    "path",
    type=click.Path(dir_okay=False, writable=True, path_type=Path),
    default="bench.svg",
    show_default=True,
    help="SVG file to write.",
)
@click.option(
    "--protocol",
    type=click.Choice(["grpc", "ouch", "fix", "rest"], case_sensitive=False),
    help="Send one order per message. Default: gRPC, in batches above 500 orders a second.",
)
@click.option("--sessions", type=Whole(1, 1000), default=1, show_default=True, help="Used in turn.")
@click.option(
    "--keys",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="File with a KEY:SECRET on each line, for the sessions in turn. Default: the caller's.",
)
@click.option("--address", metavar="HOST:PORT", help="The gateway. Default: the registered one.")
@click.option("--comp-id", default="LOCKSTEP", help="The FIX gateway's CompID.")
@click.option(
    "--sustain",
    type=Seconds(0.1, 600),
    help="Then find the highest of the rates that holds this long, such as 30s.",
)
@yes_option
@with_app
def bench_command(
    app: App,
    symbol: str,
    member: str | None,
    rates: list[int],
    duration: float,
    mix: str,
    price: str | None,
    path: Path,
    protocol: str | None,
    sessions: int,
    keys: Path | None,
    address: str | None,
    comp_id: str,
    sustain: float | None,
    yes: bool,
) -> None:
    """Load a running exchange at rising rates and plot latency against rate.

    It sends real immediate-or-cancel buy orders below the market. It stops if one trades, or once
    less than 80 % of a rate is achieved. An operator also sees whether the services keep up.

    With --mix maker, the members of --keys quote in an empty book and really trade with each other.

    \b
    Examples:
      exchange bench ABC --member alice --yes
      exchange bench ABC --member alice --rates 500,5000 --duration 10s --plot abc.svg
      exchange bench ABC --protocol fix --sessions 32 --keys keys.txt --sustain 30s
      exchange bench ABC --mix maker --protocol ouch --sessions 2 --keys keys.txt
    """
    from cli.bench.load import LoadGenerator, RateResult, verdict
    from cli.bench.plot import plot
    from cli.bench.targets import BenchTarget, check_logins, logins_of

    if path.suffix.lower() != ".svg" or not is_dir(path.parent):
        raise click.UsageError(f"--plot {path} must be an .svg file in a folder that exists")
    logins = logins_of(keys, app.connection, protocol, member)
    target = BenchTarget(protocol or "grpc", sessions, logins, address, comp_id)
    check_logins(target)
    total = sum(rates) * (duration + (sustain or 0))
    opener, effect = _prepare(app, target, mix, symbol=symbol, price=price, member=member)
    warning = f"up to {total:,.0f} orders in {symbol} will enter the log and audit trail{effect}"
    confirm(warning, symbol, yes=yes)
    steps: list[RateResult] = []

    async def load(client: AsyncClient) -> None:
        async with AsyncExitStack() as stack:
            senders = await opener(stack, client, app.connection, target)
            observer = await stack.enter_async_context(app.connection.client(routed=False))
            run = LoadGenerator(observer, senders, batches=protocol is None and mix == "new")
            async for step in run.measure(rates, duration, sustain):
                click.echo(f"{step.rate:,} orders/s: median {step.p50_us:,} us", err=True)
                steps.append(step)
            if run.first_refusal:
                click.echo(f"the first refusal: {run.first_refusal}", err=True)

    app.run(load, member=member)
    app.output.items("steps", [step._asdict() for step in steps])
    if sustain:
        app.output.note(verdict(steps[-1], sustain))
    try:
        last = list({step.rate: step for step in steps}.values())
        path.write_text(plot(f"Order latency in {symbol}", last), "utf-8")
    except OSError as error:
        raise click.FileError(str(path), error.strerror) from error
    app.output.note(f"wrote {path}; `exctl latency` shows where the node spent its time")
