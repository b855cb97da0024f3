"""Report the services that `exchange up` could not start, and choose its exit code."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import click

from cli.framework import exit_codes
from cli.local.local_auth import local_token
from cli.local.local_exchange import home_endpoint, running
from cli.local.shard_files import is_sharded, local_shards
from cli.local.up.service_process import services_error

EDITION_S = 10.0


def service_errors(data: Path, read: Callable[[Path], str] = services_error) -> list[str]:
    """The errors of a venue's services, and of those of each further shard."""
    further = local_shards(data)[1:] if is_sharded(data) else []
    errors = map(read, [data, *(shard.data for shard in further)])
    return [error for error in errors if error]


def print_errors(errors: list[str]) -> None:
    """Print the result of `service_errors` on stderr."""
    for error in errors:
        click.echo(f"exchange: {error}", err=True, nl=False)


async def exit_code_without_services(data: Path) -> int:
    """That of `exchange up` if the market runs and a service does not. Before edition 0.5, 0."""
    from exchange.client import AsyncClient, ClientError
    from exchange.model.venue.editions import default_of

    exchange = running(data)
    if exchange is None or not exchange.endpoint:
        return exit_codes.REFUSED
    endpoints = home_endpoint(data) or exchange.endpoint
    async with AsyncClient(
        endpoints, operator="local", token=local_token(data), timeout=EDITION_S, routed=False
    ) as client:
        try:
            edition = (await client.get_edition()).edition
        except ClientError as error:
            click.echo(f"exchange: the edition is not known: {error.message}", err=True)
            return exit_codes.OK
    return exit_codes.UNHEALTHY if default_of(edition, "up_checks_services") else exit_codes.OK
