"""`exchange`: set up and run nodes."""

from __future__ import annotations

import click

from cli.framework.lazy_group import LazyCommand, LazyGroup

TABLE = {
    "up": LazyCommand("cli.commands.local.up", "up_command", "Start the exchange on this machine."),
    "down": LazyCommand("cli.commands.local.down", "down_command", "Stop it; the data stays."),
    "init": LazyCommand(
        "cli.commands.local.init", "init_command", "Write configs for a TLS cluster."
    ),
    "install": LazyCommand(
        "cli.commands.local.install", "install_command", "Install or upgrade its hosts."
    ),
    "config": LazyCommand("cli.commands.local.init", "config", "Check node configs."),
    "serve": LazyCommand(
        "cli.commands.local.serve", "serve_command", "Run one node as configured."
    ),
    "service": LazyCommand(
        "cli.commands.local.service", "service", "Run services: web, FIX and more."
    ),
    "bench": LazyCommand("cli.commands.local.bench", "bench_command", "Plot latency against load."),
    "certify": LazyCommand(
        "cli.commands.local.certify", "certify_command", "Test a FIX or OUCH client."
    ),
    "backtest": LazyCommand(
        "cli.commands.local.backtest", "backtest_command", "Test a strategy on data."
    ),
    "test-venue": LazyCommand(
        "cli.commands.local.venue_for_tests", "venue_command", "Run a venue for a bot's tests."
    ),
    "scenario": LazyCommand(
        "cli.commands.local.scenario", "scenario", "Run market scenarios offline."
    ),
}


@click.group(
    "exchange", cls=LazyGroup, table=TABLE, context_settings={"help_option_names": ["-h", "--help"]}
)
@click.version_option(package_name="lockstep-exchange", prog_name="exchange")
def main() -> None:
    """Run the exchange on this machine. `exctl` operates it.

    \b
    Examples:
      exchange up
      exchange up --detach --port 0 --data /tmp/exchange
      exchange down --data /tmp/exchange
    """


if __name__ == "__main__":
    main()
