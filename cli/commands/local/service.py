"""`exchange service`: run the services around a cluster."""

from __future__ import annotations

import json
import logging
import os
import sys
from importlib.util import find_spec
from pathlib import Path

import click

from cli.framework import exit_codes
from cli.framework.logs import start_logging
from cli.framework.verb import noun
from cli.local.local_exchange import DEFAULT_DATA, home_endpoint, running
from cli.local.up.service_process import SERVICES_FILE

RESOLVER = "native"
"""The system's, in place of gRPC's own. That one merges the lines of /etc/hosts that share a name,
so a connection that is meant for one node could reach another."""

service = noun("service", "Services around the cluster: run, list, move-stores.")


@service.command("list")
def list_command() -> None:
    """List the services of this installation.

    \b
    Examples:
      exchange service list
    """
    from exchange.services.runtime.definition import load_service, service_names

    for name in service_names():
        found = load_service(name)
        notes = filter(None, ["default" if found.default else "", found.missing()])
        click.echo(f"{name:<14}{found.summary}" + "".join(f" ({note})" for note in notes))


@service.command("run")
@click.argument("names", nargs=-1)
@click.option("--config", type=click.Path(path_type=Path), help="TOML file of the services.")
@click.option("--endpoints", metavar="HOST:PORT,...", help="All data nodes of the cluster.")
@click.option("--data", type=click.Path(path_type=Path), help="Directory of the services' state.")
@click.option("--token-file", type=click.Path(path_type=Path), help="Token for the cluster.")
@click.option("--set", "overrides", multiple=True, metavar="KEY=VALUE", help="Override a setting.")
@click.option(
    "--per-shard", is_flag=True, help="Without NAMES, only those that run on every shard."
)
@click.option("--split", is_flag=True, help="Run one process per role, as `exchange up` does.")
@click.option("--supervised", type=click.Path(path_type=Path), hidden=True)
def run_command(
    *,
    names: tuple[str, ...],
    config: Path | None,
    endpoints: str | None,
    data: Path | None,
    token_file: Path | None,
    overrides: tuple[str, ...],
    supervised: Path | None,
    per_shard: bool,
    split: bool,
) -> None:
    """Run services until Ctrl-C; without NAMES, the default ones.

    The process waits for the cluster and follows its failovers. Endpoints are printed and written
    to services.json in the data directory. `web` and `fix` bring `orders` with them, unless the
    setting `companions` is false. With --split, the gateways, feeds and event consumers get
    processes of their own, which this one restarts if they die.

    \b
    Examples:
      exchange service run web fix --endpoints 127.0.0.1:7001,127.0.0.1:7002
      exchange service run web --config services.toml --set web.listen=127.0.0.1:9090
    """
    os.environ.setdefault("GRPC_DNS_RESOLVER", RESOLVER)

    from exchange.client import ClientError
    from exchange.config.start_faults import exit_status
    from exchange.config.watched_files import reload_on_hangup
    from exchange.errors import OperatorFault
    from exchange.files.documents import load
    from exchange.services.runtime.definition import choose_services, companions_of
    from exchange.services.runtime.hosting.process import serve
    from exchange.services.runtime.hosting.supervisor import supervise
    from exchange.services.runtime.settings import apply_overrides, make_plan

    reload_on_hangup()
    start_logging(logging.WARNING)
    logging.getLogger("lockstep").setLevel(logging.INFO)

    def on_ready(lines: list[str]) -> None:
        click.echo(json.dumps(lines + skipped) if supervised else "\n".join(lines + skipped))

    try:
        table = load(config, dict) if config else {}
        if "endpoints" not in table and not endpoints and (local := running(DEFAULT_DATA)):
            endpoints = home_endpoint(DEFAULT_DATA) or local.endpoint
        flags = {
            "endpoints": endpoints,
            "split": "true" if split or (supervised and "split" not in table) else "",
            "data_dir": data and data.resolve(),
            "cluster.token_file": token_file and token_file.resolve(),
        }
        given = [f"{key}={value}" for key, value in flags.items() if value]
        apply_overrides(table, [*given, *overrides])
        services, skipped = choose_services(names, per_shard=per_shard, tables=table)
        if names and table.get("companions", True):
            companions, absent = companions_of(services)
            services, skipped = services | companions, skipped + absent
        plan = make_plan(services, table, (config or Path()).parent, str(config or "--set"))
        endpoints_file = supervised or Path(plan.settings.data_dir) / SERVICES_FILE
        run = supervise if plan.settings.split or plan.web_processes > 1 else serve
        run(plan, endpoints_file, on_ready, supervised=supervised is not None)
    except (OperatorFault, ClientError) as error:
        click.echo(f"exchange: {error}", err=True)
        sys.exit(exit_status(error))


@service.command("check-databases", hidden=True)
@click.argument("config", type=click.Path(path_type=Path))
@click.argument("previous", type=click.Path(path_type=Path))
def check_databases_command(config: Path, previous: Path) -> None:
    """For `exchange install`: try the databases that CONFIG names, and PREVIOUS did not."""
    from cli.deployment.database_change import check_changed_databases

    for setting in check_changed_databases(config, previous):
        click.echo(f"{setting}: ok")


@service.command("move-stores")
@click.argument("url")
@click.option(
    "--config", type=click.Path(path_type=Path), required=True, help="TOML file of the services."
)
@click.option("--data", type=click.Path(path_type=Path), help="Directory of the services' state.")
@click.option("--join", is_flag=True, help="The database has this venue's other stores already.")
@click.option("--dry-run", is_flag=True, help="Only try the database; the services may run.")
def move_stores_command(
    *, url: str, config: Path, data: Path | None, join: bool, dry_run: bool
) -> None:
    """Move the SQLite stores of stopped services into an empty PostgreSQL database.

    It copies and verifies every row, sets the SQLite files aside, and writes `database` into the
    configuration. If it is interrupted, run it again.

    \b
    Examples:
      exchange service move-stores postgresql://lockstep@db/lockstep --config services.toml
    """
    from exchange.errors import OperatorFault
    from exchange.files.extras import install_hint

    try:
        if not all(map(find_spec, ("sqlalchemy", "alembic", "psycopg"))):
            raise OperatorFault(f"moving the stores needs: {install_hint('sql,postgres')}")
        from cli.recovery.move_stores import check_move, move_stores

        if dry_run:
            names = check_move(url, config, data, joins=join)
            click.echo(f"the database can take the stores of {', '.join(names)}")
        else:
            move_stores(url, config, data, click.echo, joins=join)
    except OperatorFault as error:
        click.echo(f"exchange: {error}", err=True)
        sys.exit(exit_codes.REFUSED)
