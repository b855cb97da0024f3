"""What every `exctl` command shares: global options, a client, and exit codes for errors.

Global options may come before or after the command; the later one wins.
"""

from __future__ import annotations

import asyncio
import re
import sys
from collections.abc import Awaitable, Callable
from dataclasses import replace
from functools import cached_property, wraps
from typing import TYPE_CHECKING, Any, Concatenate, NoReturn

import click
from click.core import ParameterSource

from cli.framework import exit_codes
from cli.framework.connection import ConnectionSettings, resolve
from cli.framework.output import FORMATS, Output, warn
from cli.framework.params import Seconds
from cli.framework.suggestions import name_hint
from cli.framework.units import DISPLAY, RAW, UnitsOption

if TYPE_CHECKING:
    from exchange.client import AsyncClient, ClientError

FLAGS = "exctl.flags"
ENVIRONMENT = "exctl.environment"
NEGATIVE = re.compile(r"-[0-9.]+")

_CODES = {
    "AuthenticationError": exit_codes.NOT_ALLOWED,
    "PermissionDeniedError": exit_codes.NOT_ALLOWED,
    "UnavailableError": exit_codes.UNREACHABLE,
    "ClientBusyError": exit_codes.UNREACHABLE,
    "OutcomeUnknownError": exit_codes.UNREACHABLE,
    "ShardsUnconfirmedError": exit_codes.UNREACHABLE,
}


class App:
    """The context of one `exctl` command: its connection settings, its output and its API calls.

    Attributes:
        is_strict: fail at once if a shard does not answer. Otherwise a command shows what the
            others answered, and fails afterwards.
        unconfirmed: the shards that did not answer, and why.
    """

    def __init__(self, ctx: click.Context) -> None:
        self._meta = ctx.meta
        self._params = ctx.params
        self.is_strict = False
        self.unconfirmed: dict[str, str] = {}

    @cached_property
    def connection(self) -> ConnectionSettings:
        """The resolved connection settings. Raises UsageError."""
        return resolve(self._meta.get(FLAGS, {}), self._meta.get(ENVIRONMENT, {}))

    @cached_property
    def output(self) -> Output:
        """The printer for the chosen output format. Raises UsageError."""
        return Output(self.connection.output)

    @property
    def units(self) -> UnitsOption:
        """How to read the options that depend on `--units`."""
        return UnitsOption(self.connection.units)

    def booked_quantity(self, text: str, decimals: int, option: str, symbol: str) -> int:
        """As `units.read`, but from edition 0.5 a number with two meanings raises UsageError."""
        if self.units.is_ambiguous(text, decimals):
            from exchange.client.decimals import decimal_of
            from exchange.model.venue.editions import EDITIONS, default_of

            edition = self.run(lambda client: client.get_edition()).edition
            if edition in EDITIONS and default_of(edition, "explicit_units"):
                raise click.UsageError(
                    f"{option} {text} is ambiguous. For {text} {symbol}, pass --units display; "
                    f"for {decimal_of(int(text), decimals):f} {symbol}, pass --units raw"
                )
        return self.units.read(text, decimals, option, symbol)

    # One event loop for all calls of a command: grpc's own threads outlive a loop that was closed.
    @cached_property
    def _runner(self) -> asyncio.Runner:
        runner = asyncio.Runner()
        click.get_current_context().call_on_close(runner.close)
        return runner

    def take_shard(self) -> str:
        """Return --shard as the place for new symbols, and stop talking to that shard only."""
        name, self.connection = self.connection.shard, replace(self.connection, shard=None)
        return name or ""

    def run[R](
        self, work: Callable[[AsyncClient], Awaitable[R]], *, member: str | None = None
    ) -> R:
        """Run `work` with a client. An error ends the command with its exit code."""
        from exchange.client import ClientError

        async def with_client() -> R:
            async with self.connection.client(member=member) as client:
                shards = client.shard_directory
                shards.missing = None if self.is_strict else self.unconfirmed
                try:
                    return await work(client)
                except ClientError as error:
                    typed = {**self._params, "caller": member or self.connection.member}
                    if hint := await name_hint(self.connection, error.reason, typed):
                        error.fault = replace(error.fault, message=hint)
                    raise
                finally:
                    for name in shards.unlisted.keys() - self.unconfirmed.keys():
                        warn(f"warning: shard {name} does not answer; its instruments are left out")
                    for name in shards.unconfirmed.keys() - self.unconfirmed.keys():
                        warn(f"warning: shard {name} gets this later: {shards.unconfirmed[name]}")

        return self.drive(with_client)

    def call(self, rpc: str, /, *, caller: str | None = None, **fields: Any) -> Any:
        """The response of any unary RPC to these request fields, as the member `caller`."""
        from exchange.rpc.catalogue import request_for

        return self.run(lambda client: client.call(request_for(rpc, **fields)), member=caller)

    def rows(self, rpc: str, /, *, caller: str | None = None, **fields: Any) -> list[Any]:
        """The rows of all pages of a list RPC, as the member `caller`."""
        from exchange.rpc.catalogue import request_for

        return self.run(lambda client: client.rows(request_for(rpc, **fields)), member=caller)

    def drive[R](self, work: Callable[[], Awaitable[R]]) -> R:
        """Run `work`, which needs no client. An error ends the command with its exit code."""
        from exchange.client import ClientError

        async def awaited() -> R:
            if self.connection.shard and not self.connection.is_pinned:
                self.connection = await self.connection.pinned()
            return await work()

        try:
            return self._runner.run(awaited())
        except ClientError as error:
            print_client_error(error)
            sys.exit(code_of(error))


def print_client_error(error: ClientError) -> None:
    """Print an error of the exchange or the connection on stderr, with a hint if there is one."""
    warn(f"{error.reason}: {error.message}")
    if error.reason == "NOT_AUTHENTICATED":
        warn(
            "pass --token-file or EXCTL_TOKEN, or --cert and --key; "
            "in open mode, --member or --operator"
        )
    if error.reason == "SCHEDULE_IN_THE_PAST":  # by this machine's clock it was to come
        warn(
            "it is in the past by the exchange's clock: this machine's clock is behind, or market "
            "time is frozen (see `exctl status`). Give a later time"
        )


def code_of(error: ClientError) -> int:
    """The exit code of an error."""
    return _CODES.get(type(error).__name__, exit_codes.REFUSED)


def _keep(ctx: click.Context, param: click.Parameter, value: Any) -> Any:
    if value is not None and param.name is not None:
        is_flag = ctx.get_parameter_source(param.name) is not ParameterSource.ENVIRONMENT
        ctx.meta.setdefault(FLAGS if is_flag else ENVIRONMENT, {})[param.name] = value
    return value


def global_options(*, with_env: bool) -> list[click.Option]:
    """The options that go before the noun, where EXCTL_* counts, or after the verb."""

    def option(*names: str, env: str, **rest: Any) -> click.Option:
        rest["envvar"] = f"EXCTL_{env}" if with_env else None
        return click.Option(names, expose_value=False, callback=_keep, show_envvar=with_env, **rest)

    return [
        option(
            "--endpoints", env="ENDPOINTS", metavar="HOST:PORT,...", help="Nodes to connect to."
        ),
        option("--context", env="CONTEXT", metavar="NAME", help="Saved connection to use."),
        option("--shard", env="SHARD", metavar="NAME", help="Talk to this shard only."),
        option("-o", "--output", env="OUTPUT", type=click.Choice(FORMATS), help="Output format."),
        option(
            "--units",
            env="UNITS",
            type=click.Choice([DISPLAY, RAW]),
            help="display: every number is in shares, coins and currency, as in `order submit`. "
            "raw: values marked [units] count smallest units. If unset, such a value is raw "
            "unless it has a decimal point.",
        ),
        option(
            "--timeout",
            env="TIMEOUT",
            type=Seconds(0, min_open=True),
            help="Timeout, including retries: 5, 5s or 500ms.",
        ),
        option(
            "--token-file",
            env="TOKEN_FILE",
            metavar="FILE",
            help="File with a bearer token; or EXCTL_TOKEN.",
        ),
        option("--operator", env="OPERATOR", metavar="NAME", help="Operator, in open mode."),
        option(
            "--cacert", env="CACERT", metavar="PEM", help="Certificates to trust; turns TLS on."
        ),
        option("--cert", env="CERT", metavar="PEM", help="Client certificate."),
        option("--key", env="KEY", metavar="PEM", help="Client private key."),
    ]


class Verb(click.Command):
    """A click command of `exctl` that also takes the global options, after its own name."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        own = {name for param in self.params for name in param.opts}
        for option in global_options(with_env=False):
            if own.isdisjoint(option.opts):
                option.hidden = option.name != "output"
                self.params.append(option)

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Report a negative number as such, where click would see an unknown option."""
        negative = [word for word in args if NEGATIVE.fullmatch(word)]
        try:
            return super().parse_args(ctx, args)
        except click.NoSuchOption as error:
            if not negative:
                raise
            text = f"{negative[0]} is negative; amounts and quantities are positive"
            if any(param.name == "side" for param in self.params):
                text += (
                    ", and the side says the direction. For a future that trades below zero, "
                    "put -- before the price"
                )
            raise click.UsageError(text, ctx) from error


def with_app[**P, R](function: Callable[Concatenate[App, P], R]) -> Callable[P, R]:
    """Give the function the App of the running command as its first argument.

    A ValueError, of a number, side or name that the client refuses, becomes a UsageError.
    """

    @wraps(function)
    def call(*args: P.args, **kwargs: P.kwargs) -> R:
        app = App(click.get_current_context())
        try:
            result = function(app, *args, **kwargs)
        except ValueError as error:
            raise click.UsageError(str(error)) from error
        except SystemExit as ended:
            if ended.code or not app.unconfirmed:
                raise
            _fail_unconfirmed(app.unconfirmed)
        if app.unconfirmed:
            _fail_unconfirmed(app.unconfirmed)
        return result

    return call


def _fail_unconfirmed(shards: dict[str, str]) -> NoReturn:
    from exchange.client import ShardsUnconfirmedError

    print_client_error(ShardsUnconfirmedError(shards, None))
    warn(f"this covers the other shards only; check or repeat later with --shard {min(shards)}")
    sys.exit(exit_codes.UNREACHABLE)


def noun(name: str, text: str) -> click.Group:
    """Make a click group whose commands are verbs, such as `exctl order`."""
    return click.Group(name, help=text, context_settings={"help_option_names": ["-h", "--help"]})


member_option = click.option(
    "--member",
    envvar="EXCTL_MEMBER",
    show_envvar=True,
    metavar="NAME",
    help="Member to act as (open mode), or to inspect (operators).",
)
reason_option = click.option(
    "--reason", required=True, metavar="TEXT", help="Reason, recorded in the log."
)
yes_option = click.option("--yes", is_flag=True, help="Confirm without asking.")
request_id_option = click.option(
    "--request-id", metavar="ID", help="Idempotency key, which makes a retry safe."
)
