"""`exchange init` and `exchange config check`: prepare a cluster for several hosts."""

from __future__ import annotations

import re
from pathlib import Path

import click

from cli.framework.params import EDITION, Whole
from cli.local.local_exchange import DEFAULT_PORT
from exchange.errors import OperatorFault

SHARD_NAME = re.compile(r"[a-z0-9][a-z0-9-]{0,23}")
"""Short enough for the node name NAME-arbiter."""


@click.command("init")
@click.argument("directory", type=click.Path(file_okay=False, path_type=Path))
@click.option(
    "--hosts",
    required=True,
    metavar="HOST[:PORT],...",
    help="DNS names or IP addresses of n1, n2, the arbiter and optionally dr.",
)
@click.option(
    "--port",
    type=Whole(1, 65_400),
    default=DEFAULT_PORT,
    show_default=True,
    help="API port. Replication uses the port 100 above it.",
)
@click.option(
    "--metrics-port",
    type=Whole(1, 65_400),
    help="Serve /metrics and /healthz on this port. Default: none.",
)
@click.option("--edition", type=EDITION, help="Defaults of the venue; 0.4 is recommended.")
@click.option("--context", help="Name of the exctl context. Default: that of DIRECTORY.")
@click.option(
    "--shard-of",
    "venue",
    type=click.Path(exists=True, file_okay=False, path_type=Path),
    help="The DIRECTORY of a venue that this cluster will join. It shares that one's CA and keys.",
)
def init_command(
    *,
    directory: Path,
    hosts: str,
    port: int,
    metrics_port: int | None,
    context: str | None,
    venue: Path | None,
    edition: str | None,
) -> None:
    """Write the configs and certificates of a TLS cluster, and an operator's exctl context.

    Copy each node's folder to its host and run `exchange serve` there. Keep DIRECTORY/pki to
    yourself: it holds the CA's key. The context becomes current if it is your first.

    \b
    Examples:
      exchange init prod --edition 0.4 --hosts a.example.com,b.example.com,c.example.com
      exchange init s2 --hosts d.example.com,e.example.com,f.example.com --shard-of prod
    """
    from cli.framework.contexts import Context, read_contexts, refuse_taken, save
    from cli.local.host_files import place_nodes, write_cluster

    names = [host.strip() for host in hosts.split(",")]
    if len(names) not in {3, 4}:
        raise click.UsageError(f"--hosts needs 3 hosts, or 4 with a DR node; got {len(names)}")
    if venue and edition:
        raise click.UsageError("a shard gets the edition of its venue; leave --edition out")
    root = directory.resolve()
    if venue and not SHARD_NAME.fullmatch(root.name):
        raise click.UsageError(
            f"{root.name!r} names the shard and its nodes; use 1 to 24 of a-z 0-9 -"
        )
    nodes = place_nodes(names, port, f"{root.name}-" if venue else "")
    keys = (venue or root).resolve() / "pki"
    context = context or root.name
    refuse_taken(context)
    write_cluster(root, nodes, venue, metrics_port=metrics_port, edition=edition)
    operator = Context(
        endpoints=",".join(node.api for node in nodes),
        cacert=str(keys / "ca.pem"),
        cert=str(keys / "operator.pem"),
        key=str(keys / "operator.key"),
        units="display",
    )
    is_first = not read_contexts().contexts
    save(context, operator, use=is_first)
    for node in nodes:
        click.echo(
            f"{node.api}: copy {directory / node.name} there and run "
            f"`exchange serve --config {node.name}/node.toml`"
        )
    state = "it is now current" if is_first else f"select it with `exctl context use {context}`"
    click.echo(f"added the context {context}; {state}")
    if venue:
        endpoints = ",".join(node.api for node in nodes if node.kind != "arbiter")
        click.echo(
            f"when they run, in the venue's context: exctl shard add {root.name} {endpoints}"
        )


@click.group("config")
def config() -> None:
    """Work with configuration files."""


@config.command("check")
@click.argument("files", nargs=-1, type=click.Path(dir_okay=False, path_type=Path))
@click.option("--config", "more", multiple=True, type=Path, metavar="FILE", help="Same as FILES.")
def check(files: tuple[Path, ...], more: tuple[Path, ...]) -> None:
    """Check config files with their certificates, keys and tokens, without starting anything.

    It takes node.toml, services.toml, token files, schedules and exctl's contexts. Of a venue file
    it checks the outline; `exctl apply --dry-run` checks the rest. The files of several nodes must
    describe the same cluster. Exits with 2 if anything is wrong.

    \b
    Example:
      exchange config check prod/n1/node.toml prod/n2/node.toml prod/services/services.toml
    """
    from cli.inspection.config_files import problems_of

    paths = [*files, *more]
    if not paths:
        raise click.UsageError("name at least one file, such as node.toml")
    if problems := problems_of(paths):
        raise OperatorFault("\n".join(problems))
    for path in paths:
        click.echo(f"{path}: ok")
