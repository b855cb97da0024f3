"""Options, calls and output files that the compliance commands share."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import IO, TYPE_CHECKING, Any

import click

from cli.commands.data.history import OUT, from_option, to_option
from cli.framework.params import Whole
from cli.framework.verb import App
from exchange.errors import OperatorFault
from storage.presence import exists, is_file

if TYPE_CHECKING:
    from exchange.client import AsyncClient

IN = click.Path(exists=True, dir_okay=False, path_type=Path)
out_option = click.option("--out", type=OUT, help="File to write; default: standard output.")
only_member = click.option("--member", metavar="NAME", help="Only this member.")
only_symbol = click.option("--symbol", metavar="SYMBOL", help="Only this instrument.")
limit_option = click.option(
    "-n", "--limit", type=Whole(1, 100_000), default=100, show_default=True, help="The newest N."
)


def filter_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add --member, --symbol, --from and --to."""
    return only_member(only_symbol(from_option(to_option(command))))


def timed_request(rpc: str, /, **fields: Any) -> Any:
    """The request of an RPC. The fields `start` and `end` are Unix nanoseconds."""
    from exchange.rpc.catalogue import request_for

    times = {f"{name}_time": fields.pop(name, None) for name in ("start", "end")}
    request = request_for(rpc, **fields)
    for name, ts_ns in times.items():
        if ts_ns is not None:
            getattr(request, name).FromNanoseconds(ts_ns)
    return request


def newest_rows(app: App, request: Any, limit: int) -> list[Any]:
    """Up to `limit` rows of a list, with a note if there are more."""
    found = app.run(lambda client: client.rows(request, limit=limit + 1))
    if len(found) > limit:
        click.echo(f"showing the newest {limit}; raise --limit for more", err=True)
    return found[:limit]


def download(app: App, request: Any, file: IO[bytes]) -> Any:
    """Write a stream's data to a file. Returns its last message."""
    from exchange.rpc.catalogue import rpc_of

    async def work(client: AsyncClient) -> Any:
        rpc, part = rpc_of(request), None
        async for part in getattr(await client.service(rpc.host, rpc.stub), rpc.name)(request):
            file.write(part.data)
        return part

    return app.run(work)


@contextmanager
def output_file(path: Path | None) -> Iterator[IO[bytes]]:
    """Standard output, or a file that is written completely or not at all."""
    from storage.durable import PRIVATE, new_file

    if path is None or str(path) == "-":
        yield sys.stdout.buffer
        return
    try:
        is_special = exists(path) and not is_file(path)
        with path.open("wb") if is_special else new_file(path.resolve(), PRIVATE) as file:
            yield file
    except OSError as error:
        raise OperatorFault(f"cannot write {path}: {error.strerror}") from error
