"""`exctl archive`: log segments that retention moved to S3."""

from __future__ import annotations

from pathlib import Path

import click

from cli.framework.verb import App, Verb, noun, with_app
from cli.inspection.offline import file_errors

archive = noun("archive", "The log archive on S3: list, fetch.")

endpoint_option = click.option("--s3-endpoint", default="", metavar="URL", help="If not AWS.")
region_option = click.option("--s3-region", default="", help="Region of the bucket.")


@archive.command("list", cls=Verb)
@click.argument("url")
@endpoint_option
@region_option
@with_app
def list_segments(app: App, url: str, s3_endpoint: str, s3_region: str) -> None:
    """List the segments under URL. Each node writes to ARCHIVE_URL/CLUSTER_ID/NODE.

    \b
    Example:
      exctl archive list s3://venue/log
    """
    from storage.remote_archive import RemoteArchive

    with file_errors():
        segments = RemoteArchive(url, s3_endpoint, s3_region).segments()
    app.output.items("segments", [one._asdict() for one in segments])


@archive.command("fetch", cls=Verb)
@click.argument("url")
@click.argument("directory", type=click.Path(file_okay=False, path_type=Path))
@click.option("--from", "first", type=click.IntRange(1), default=1, help="First log index.")
@click.option("--to", "last", type=click.IntRange(1), help="Last log index, inclusive.")
@endpoint_option
@region_option
@with_app
def fetch(
    app: App,
    url: str,
    directory: Path,
    first: int,
    last: int | None,
    s3_endpoint: str,
    s3_region: str,
) -> None:
    """Download and check the segments under URL; `exctl journal dump FILE...` prints them.

    \b
    Example:
      exctl archive fetch s3://venue/log/lockstep-prod/n1 ./segments --from 100000 --to 200000
    """
    from storage.remote_archive import RemoteArchive

    with file_errors():
        remote = RemoteArchive(url, s3_endpoint, s3_region)
        rows = [
            {**one._asdict(), "path": str(remote.fetch(one, directory))}
            for one in remote.segments()
            if one.last_index >= first and (last is None or one.first_index <= last)
        ]
    app.output.items("segments", rows)
