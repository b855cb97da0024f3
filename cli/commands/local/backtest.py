"""`exchange backtest`: run a strategy against recorded data or simulated traders."""

from __future__ import annotations

import json
import os
import sys
from decimal import Decimal
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from cli.framework.params import EDITION, NUMBER, RULES, Whole
from cli.framework.strategies import refusing_bad_input, settings_option
from cli.framework.times import DATE, LENGTH, PAST, ZONE
from exchange.files.safe_text import printable
from exchange.model.units import TIMESTAMP_MAX_NS

if TYPE_CHECKING:
    from exchange.backtest import Backtest, Recording, Results

OUTPUT = click.Path(dir_okay=False, writable=True, path_type=Path)
SIMULATED_PRICE = Decimal(100)
STEPS = 1000


def _word(*choices: str) -> click.ParamType[str]:
    return click.Choice(choices, case_sensitive=False)


@click.command("backtest")
@click.argument("source", metavar="STRATEGY")
@click.argument("data", nargs=-1, type=click.Path(exists=True, path_type=Path))
@settings_option
@click.option(
    "--edition",
    type=EDITION,
    help="Selects defaults and rules; 0.6 is newest. Else the defaults of 0.4 on version 12.",
)
@click.option("--rules", type=RULES, help="Run this rules version instead of the edition's.")
@click.option("--report", type=OUTPUT, help="Write an HTML report.")
@click.option("--fills", type=OUTPUT, help="Write all fills as CSV.")
@click.option("--save-events", type=OUTPUT, help="Keep the converted DATA as a Parquet file.")
@click.option(
    "--sweep", multiple=True, metavar="NAME=A,B", help="Run each combination; repeatable."
)
@click.option("--workers", type=Whole(1), help="Processes of a sweep; one per core by default.")
@click.option("--column", multiple=True, metavar="OURS=YOURS", help="Map a column; repeatable.")
@click.option("--json", "as_json", is_flag=True, help="Print the summary as JSON.")
@click.option("--symbol", multiple=True, help="An instrument of the data; repeatable.")
@click.option("--start", type=PAST, help="Earlier messages only build the book.")
@click.option("--end", type=PAST, help="Ignore later messages.")
@click.option("--duration", type=LENGTH, help="Run this long; needed without DATA.")
@click.option("--date", type=DATE, help="Of a LOBSTER or ITCH file without one in its name.")
@click.option(
    "--dividends",
    type=_word("reinvest", "cash", "ignore"),
    help="Those that the data lists; reinvest since edition 0.5, and cash before.",
)
@click.option(
    "--adjusted",
    type=_word("none", "splits", "all"),
    help="The actions that the bars' prices already contain; inferred by default.",
)
@click.option("--stamp", type=_word("start", "end"), help="Which end of its bar a time is.")
@click.option("--zone", type=ZONE, help="Of bars' times that state none; UTC by default.")
@click.option("--date-order", type=_word("dmy", "mdy", "ymd"), help="Of dates such as 03/04/24.")
@click.option("--decimal", type=_word("point", "comma"), help="The decimal mark in a file of bars.")
@click.option("--bar-length", type=LENGTH, help="By default the usual distance between rows.")
@click.option(
    "--bad-bars",
    type=_word("refuse", "repair", "skip"),
    help="For bars that contradict themselves or their order; refuse by default.",
)
@click.option("--tick", type=NUMBER, help="Price step; inferred by default.")
@click.option("--lot", type=NUMBER, help="Quantity step; inferred by default.")
@click.option("--multiplier", type=NUMBER, help="Size of a contract, such as 50 for ES.")
@click.option("--inverse/--linear", default=None, help="Whether P&L is in the coin.")
@click.option("--feed-latency", help="Such as 2ms, 1ms..3ms or recorded; else the edition's.")
@click.option("--order-latency", default="1ms", show_default=True, help="Each way.")
@click.option("--maker-ppm", type=int, default=0, help="Fee in millionths; negative is a rebate.")
@click.option("--taker-ppm", type=int, default=0, help="Fee in millionths.")
@click.option("--capital", type=NUMBER, help="Money at the start, and the base of the return.")
@click.option("--leverage", type=Whole(1), help="Trade perpetuals on margin, with liquidation.")
@click.option("--agents", default="", help="Background traders: noise=10,value=2,momentum,maker.")
@click.option("--seed", type=int, default=1, show_default=True, help="Seeds agents and latencies.")
def backtest_command(
    source: str,
    data: tuple[Path, ...],
    report: Path | None,
    fills: Path | None,
    as_json: bool,
    **options: Any,
) -> None:
    """Run the strategy in a Python file on the real matching engine.

    STRATEGY is FILE or FILE:CLASS. DATA are LOBSTER, ITCH 5.0, DBN, CSV, Parquet, Feather or
    JSON files, the folder of a history store, files of splits and dividends, and TOML files with
    the instruments' terms.
    Without DATA, the agents trade ABC from 100.

    \b
    Examples:
      exchange backtest examples/strategies/maker.py data.dbn.zst --edition 0.6 --report maker.html
      exchange backtest examples/strategies/maker.py --agents noise=10,value,maker --duration 1m
    """
    if not (data or (options["agents"] and options["duration"])):
        raise click.UsageError("name DATA, or give --agents and --duration")
    if options["sweep"] and (report or fills):
        raise click.UsageError("--report and --fills are for one run; leave out --sweep")
    for path in filter(None, (report, fills, options["save_events"])):
        if not os.access(path.parent, os.W_OK):
            raise click.UsageError(f"cannot write {path}: its folder is missing or read-only")
        if path.resolve() in {one.resolve() for one in (Path(source.partition(":")[0]), *data)}:
            raise click.UsageError(f"{path} is an input; choose another name for the output")
    with refusing_bad_input(source):
        from exchange.backtest.loading import load_strategy
        from exchange.backtest.report import figures, fills_csv, html_report

        strategy, recordings = load_strategy(source, options["settings"]), _open(data, options)
        if options["sweep"]:
            click.echo(_sweep(source, recordings, options, as_json))
            return
        backtest = _set_up(recordings, options)
        with click.progressbar(
            length=STEPS, file=sys.stderr, hidden=not sys.stderr.isatty()
        ) as bar:
            results = backtest.run(
                strategy,
                start_ns=options["start"] or 0,
                duration=options["duration"],
                progress=lambda share: bar.update(int(share * STEPS) - bar.pos),
            )
            bar.update(STEPS - bar.pos)
    lines = (f"{name:<15} {printable(text)}" for name, text in figures(results))
    click.echo(json.dumps(results.summary()) if as_json else "\n".join(lines))
    if report:
        report.write_text(html_report(results), "utf-8")
    if fills:
        fills.write_text(fills_csv(results), "utf-8")


def _pairs(option: str, texts: tuple[str, ...]) -> dict[str, str]:
    for text in texts:
        if "=" not in text:
            raise ValueError(f"{option} {text!r} must be NAME=VALUE")
    return {name.strip(): value.strip() for name, _, value in (x.partition("=") for x in texts)}


def _chosen(options: dict[str, Any], *names: str) -> dict[str, Any]:
    return {name: options[name] for name in names if options[name] is not None}


def _sweep(source: str, data: list[Recording], options: dict[str, Any], as_json: bool) -> str:
    from exchange.backtest import sweep
    from exchange.backtest.loading import load_strategy
    from exchange.backtest.report import sweep_text

    def run(**values: str) -> Results:
        strategy = load_strategy(source, [*options["settings"], *map("=".join, values.items())])
        times = {"start_ns": options["start"] or 0, "duration": options["duration"]}
        return _set_up(data, options).run(strategy, **times)

    grid: dict[str, list[str]] = {}
    for text in options["sweep"]:
        [(name, listed)] = _pairs("--sweep", (text,)).items()
        grid.setdefault(name, []).extend(map(str.strip, listed.split(",")))
    runs = sweep(run, grid, workers=options["workers"])
    return json.dumps([one.summary() for one in runs]) if as_json else sweep_text(runs)


def _open(data: tuple[Path, ...], options: dict[str, Any]) -> list[Recording]:
    from exchange.backtest import open_recordings, save_events

    recordings = open_recordings(
        *data,
        symbols=options["symbol"] if data else (),
        day=options["date"],
        start_ns=options["start"] or 0,
        end_ns=options["end"] or TIMESTAMP_MAX_NS,
        columns=_pairs("--column", options["column"]),
        **_chosen(options, "tick", "lot", "multiplier", "inverse", "dividends", "adjusted"),
        **_chosen(options, "stamp", "zone", "date_order", "decimal", "bar_length", "bad_bars"),
    )
    if options["save_events"]:
        save_events(recordings, options["save_events"])
    return recordings


def _set_up(data: list[Recording], options: dict[str, Any]) -> Backtest:
    from exchange.backtest import Backtest
    from exchange.backtest.agents import crowd

    names = "feed_latency", "order_latency", "seed", "capital", "leverage", "edition", "rules"
    backtest = Backtest(data, **_chosen(options, *names))
    for symbol in () if data else options["symbol"] or ["ABC"]:
        multiplier = options["multiplier"]
        backtest.add_instrument(
            symbol, contract_multiplier=multiplier, **_chosen(options, "tick", "lot")
        )
    if options["maker_ppm"] or options["taker_ppm"]:
        taker_ppm = options["taker_ppm"] or max(-options["maker_ppm"], 0)  # it funds the rebate
        backtest.market.set_fees(maker_ppm=options["maker_ppm"], taker_ppm=taker_ppm)
    for agent in crowd(options["agents"], options["seed"], Decimal(0) if data else SIMULATED_PRICE):
        backtest.add_agent(agent)
    return backtest
