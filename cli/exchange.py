"""`exchange`: runs nodes on this machine.

Room: the group and its table; each verb is in `cli/commands`.
"""

from __future__ import annotations

import click

from cli.framework.lazy_group import Lazy, LazyGroup

TABLE = {
    "up": Lazy("cli.commands.local.up", "up_command", "Start the exchange on this machine."),
    "down": Lazy("cli.commands.local.down", "down_command", "Stop it; the data stays."),
    "serve": Lazy("cli.commands.local.serve", "serve_command", "Run one node as configured."),
    "service": Lazy("cli.commands.local.service", "service", "Run services: web, FIX and more."),
    "scenario": Lazy("cli.commands.local.scenario", "scenario", "Run market scenarios offline."),
}


@click.group(cls=LazyGroup, table=TABLE, context_settings={"help_option_names": ["-h", "--help"]})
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
