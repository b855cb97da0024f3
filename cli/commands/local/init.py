"""`exchange init` and `exchange config check`: prepare a cluster for several hosts."""

from __future__ import annotations

import re
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from cli.framework.params import EDITION, Whole
from cli.local.local_exchange import DEFAULT_PORT
from cli.local.ports import PORT_LAST
from exchange.errors import OperatorFault
from storage.presence import exists

if TYPE_CHECKING:
    from cli.deployment.helm_values import HelmRelease
    from cli.deployment.object_store import ObjectStore
    from cli.deployment.service_options import ServiceOptions
    from exchange.config.cluster_config import ClusterNode

SHARD_NAME = re.compile(r"[a-z0-9][a-z0-9-]{0,23}")
"""Short enough for the node name NAME-arbiter."""
METRICS_OFFSET = 500
_EDITION_HINT = (
    "by default, --edition 0.6 would add a third data node in place of the arbiter, encryption, "
    "monitoring/, venue.toml and, with --public-name, Caddy"
)
_GOES_WITH = {
    "database": ("services",),
    "acme_server": ("services", "public"),
    "smtp": ("services", "public"),
    "smtp_password": ("smtp",),
    "mail_from": ("smtp",),
}


@click.command("init")
@click.argument("directory", type=click.Path(file_okay=False, path_type=Path))
@click.option(
    "--hosts",
    default="",
    metavar="HOST[:PORT],...",
    help="DNS names or IP addresses of n1, n2, n3 or the arbiter, and optionally dr.",
)
@click.option(
    "--layout",
    type=click.Choice(["three-copies", "arbiter"], case_sensitive=False),
    help="Three data nodes that never acknowledge on one copy, or two and an arbiter. "
    "Default: three-copies from --edition 0.5, else arbiter; for a shard, that of its venue.",
)
@click.option(
    "--services",
    metavar="HOST,...",
    help="Also write the services, for these hosts. With two, they share PostgreSQL, which runs "
    "on the first three of --hosts.",
)
@click.option(
    "--database", default="", metavar="URL", help="Use this existing PostgreSQL cluster instead."
)
@click.option(
    "--kubernetes",
    metavar="NAMESPACE[/RELEASE]",
    help="Instead of --hosts: write Helm values, with the Secrets of nodes and services.",
)
@click.option(
    "--public-name",
    "public",
    multiple=True,
    metavar="NAME",
    help="A further DNS name of web and FIX. From --edition 0.5, Caddy serves it on port 443.",
)
@click.option("--acme-server", metavar="URL", help="For Caddy. Default: Let's Encrypt.")
@click.option("--no-proxy", is_flag=True, help="No Caddy: the public name is a load balancer's.")
@click.option(
    "--smtp", metavar="smtp://[USER@]HOST[:PORT]", help="The mail server, which opens sign-up."
)
@click.option(
    "--smtp-password",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="A file with the password of that user.",
)
@click.option("--mail-from", metavar="ADDRESS", help="Default: support@ and the public name.")
@click.option(
    "--template",
    type=click.Choice(["public", "crypto", "equity"], case_sensitive=False),
    help="Write venue.toml from this template. Default: public from --edition 0.5, else none.",
)
@click.option(
    "--accept-host-loss",
    is_flag=True,
    help="Accept a layout that stops or loses data with one host, refused from edition 0.5.",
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
    help="Serve /metrics and /healthz on this port. Default: 500 above --port from --edition 0.5, "
    "else none.",
)
@click.option(
    "--s3",
    "s3_url",
    metavar="s3://BUCKET/PREFIX",
    help="Keep the log archive, history and old service data there. Default: on the hosts' disks.",
)
@click.option("--s3-endpoint", default="", metavar="URL", help="An S3 server other than AWS.")
@click.option(
    "--s3-credentials",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="Lines such as AWS_ACCESS_KEY_ID=..., for the data nodes and the services.",
)
@click.option("--edition", type=EDITION, help="Defaults of the venue; 0.6 is recommended.")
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
    services: str | None,
    kubernetes: str | None,
    public: tuple[str, ...],
    port: int,
    metrics_port: int | None,
    s3_url: str | None,
    s3_endpoint: str,
    s3_credentials: Path | None,
    context: str | None,
    venue: Path | None,
    edition: str | None,
    layout: str | None = None,
    **options: Any,
) -> None:
    """Write the configs and certificates of a TLS venue, and an operator's exctl context.

    It prints how to start the venue. Keep DIRECTORY private and backed up: it holds the keys. The
    context becomes current if it is your first.

    \b
    Examples:
      exchange init prod --edition 0.6 --hosts a.example.com,b.example.com,c.example.com
      exchange init prod --edition 0.6 --hosts a,b,c --services b,c --public-name example.com
      exchange init prod --kubernetes trading --s3 s3://venue/prod --s3-credentials aws.env
      exchange init s2 --hosts d.example.com,e.example.com,f.example.com --shard-of prod
    """
    from cli.deployment.helm_values import HelmRelease, write_shard_values, write_values
    from cli.deployment.layouts import choose_layout
    from cli.deployment.log_limits import edition_of, record_edition, retention_tables
    from cli.framework.contexts import refuse_taken
    from cli.local.host_files import MASTER_KEY, place_nodes, write_cluster

    _check_options(given := click.get_current_context().params)
    release = HelmRelease.parse(kubernetes) if kubernetes else None
    chosen = choose_layout(layout, edition, venue)
    root = directory.resolve()
    parts = [f"{root.name}-{name}" if venue else name for name, _ in chosen.kinds]
    names = release.hosts(parts) if release else [host.strip() for host in hosts.split(",")]
    nodes = place_nodes(names, port, f"{root.name}-" if venue else "", chosen.kinds)
    refuse_taken(context := context or root.name)
    aliases = release.aliases(parts) if release else []
    s3 = _object_store(s3_url, s3_endpoint, s3_credentials, shard=root.name if venue else "")
    venue_edition = edition_of(venue) if venue else edition
    # The chart writes its own node.toml.
    is_production = not release and _is_production(venue_edition)
    setup = _service_options(services, public, s3, given, is_production, is_shard=bool(venue))
    _check_public_names(public, nodes, aliases, setup.hosts)
    if is_production and not options["accept_host_loss"]:
        _check_host_loss(nodes, setup.hosts)
    deployment = setup.deployment(nodes)

    def complete(new: Path) -> None:
        if release and venue:
            write_shard_values(new, release, root.name, parts, chosen)
        elif release:
            write_values(new, release, edition, public, s3, layout=chosen)
        else:
            if edition:
                record_edition(new, edition)
            setup.write(new, nodes, deployment, f"lockstep-{root.name}" if venue else "lockstep")
            _check_ports(new, venue, setup.hosts, is_production)

    write_cluster(
        root,
        nodes,
        venue,
        metrics_port=metrics_port or (_usual_metrics_port(port) if is_production else None),
        edition=edition,
        aliases=aliases,
        retention={} if release else retention_tables(nodes, venue_edition, s3),
        complete=complete,
        on_single_copy=chosen.on_single_copy,
        encrypts=is_production and (not venue or exists(venue / MASTER_KEY)),
    )
    is_first = _add_context(context, nodes, (venue or root).resolve() / "pki")
    _show_next_steps(directory, nodes, release, is_shard=bool(venue))
    _show_s3_steps(directory, release, s3)
    _show_context(context, nodes, root.name if venue else "", is_first=is_first)


def _object_store(
    url: str | None, endpoint: str, credentials: Path | None, *, shard: str
) -> ObjectStore | None:
    from cli.deployment.object_store import ObjectStore

    if url is None:
        return None
    store = ObjectStore.parse(url, endpoint, credentials)
    return store.of_shard(shard) if shard else store


def _is_production(edition: str | None) -> bool:
    from exchange.model.venue.editions import EDITIONS, default_of

    return edition in EDITIONS and bool(default_of(edition or "", "init_production"))


def _usual_metrics_port(port: int) -> int:
    """Not 9100, which Prometheus's node exporter has on most hosts."""
    return port + METRICS_OFFSET if port + 2 * METRICS_OFFSET < PORT_LAST else port - METRICS_OFFSET


def _service_options(
    services: str | None,
    public: tuple[str, ...],
    s3: ObjectStore | None,
    options: dict[str, Any],
    is_production: bool,
    *,
    is_shard: bool,
) -> ServiceOptions:
    from cli.deployment.deployment_file import LETS_ENCRYPT
    from cli.deployment.mail_server import MailServer
    from cli.deployment.service_options import ServiceOptions

    public = tuple(dict.fromkeys(name.strip().lower() for name in public))
    has_proxy = is_production and public and not options["no_proxy"]
    mail = None
    if options["smtp"]:
        sender = options["mail_from"] or f"support@{public[0]}"
        mail = MailServer.parse(options["smtp"], sender, options["smtp_password"])
    return ServiceOptions(
        hosts=tuple(host.strip(" []").lower() for host in services.split(",")) if services else (),
        public=public,
        database=options["database"],
        acme_server=options["acme_server"] or (LETS_ENCRYPT if has_proxy else ""),
        mail=mail,
        template=options["template"] or ("public" if is_production and not is_shard else ""),
        s3=s3,
        backs_up_to_s3=is_production,
        edition=options["edition"],
    )


def _check_host_loss(nodes: list[ClusterNode], services: tuple[str, ...]) -> None:
    from cli.deployment.host_loss import single_points

    if problems := single_points(nodes, services):
        raise click.UsageError(
            "\n  ".join(["this venue would not survive the loss of one host:", *problems])
            + "\nTo accept that, pass --accept-host-loss."
        )


def _check_ports(
    new: Path, venue: Path | None, services: tuple[str, ...], is_production: bool
) -> None:
    """Only warns of a layout that release 0.4.0 wrote, since a script may edit the ports next."""
    from cli.deployment.port_clashes import port_clashes

    clashes = port_clashes(new, venue if is_production else None)
    if clashes and (is_production or len(services) > 1):
        raise click.UsageError("\n  ".join(["two listeners cannot share a port:", *clashes]))
    for clash in clashes:
        click.echo(f"warning: {clash}", err=True)


def _show_context(context: str, nodes: list[ClusterNode], shard: str, *, is_first: bool) -> None:
    state = "it is now current" if is_first else f"select it with `exctl context use {context}`"
    click.echo(f"added the context {context}; {state}")
    if shard:
        endpoints = ",".join(node.api for node in nodes if node.kind != "arbiter")
        command = f"exctl shard add {shard} {endpoints}"
        click.echo(f"when they run, in the venue's context: {command}")


def _flag(option: str) -> str:
    return "--public-name" if option == "public" else f"--{option.replace('_', '-')}"


def _check_options(given: dict[str, Any]) -> None:
    if bool(given["hosts"]) == bool(given["kubernetes"]):
        raise click.UsageError("give --hosts or --kubernetes")
    if given["hosts"] and (count := given["hosts"].count(",") + 1) not in {3, 4}:
        raise click.UsageError(f"--hosts needs 3 hosts, or 4 with a DR node; got {count}")
    if given["kubernetes"] and (
        given["services"] or given["metrics_port"] or given["port"] != DEFAULT_PORT
    ):
        raise click.UsageError("the chart places the services and sets the ports; leave those out")
    if given["venue"] and (given["services"] or given["public"]):
        raise click.UsageError("--services and --public-name are for the venue, not for a shard")
    if given["public"] and not (given["services"] or given["kubernetes"]):
        raise click.UsageError("--public-name goes with --services or --kubernetes")
    for option, needed in _GOES_WITH.items():
        for other in needed if given[option] else ():
            if not given[other]:
                raise click.UsageError(f"{_flag(option)} goes with {_flag(other)}")
    if given["acme_server"] and given["no_proxy"]:
        raise click.UsageError("--acme-server is for Caddy, which --no-proxy leaves out")
    if given["template"] and (given["venue"] or given["kubernetes"]):
        raise click.UsageError(
            "--template is for a venue on --hosts; use `exctl export --template`"
        )
    if given["s3_url"] is None and (given["s3_endpoint"] or given["s3_credentials"]):
        raise click.UsageError("--s3-endpoint and --s3-credentials go with --s3")
    if given["s3_url"] and given["venue"] and given["kubernetes"]:
        raise click.UsageError("the chart gives a shard a prefix under s3.url; leave --s3 out")
    if given["venue"] and given["edition"]:
        raise click.UsageError("a shard gets the edition of its venue; leave --edition out")
    if given["venue"] and not SHARD_NAME.fullmatch(name := given["directory"].resolve().name):
        raise click.UsageError(f"{name!r} names the shard and its nodes; use 1 to 24 of a-z 0-9 -")


def _check_public_names(
    public: tuple[str, ...], nodes: list[ClusterNode], aliases: list[str], services: tuple[str, ...]
) -> None:
    from exchange.config.address import parse_address

    of_nodes = {parse_address("host", node.api)[0] for node in nodes}.union(aliases) - {*services}
    for name in public:
        if name.lower() in of_nodes:
            raise click.UsageError(
                f"--public-name {name!r} is a node's name, so clients would accept the services "
                "as that node; give web and FIX a name of their own"
            )


def _add_context(context: str, nodes: list[ClusterNode], keys: Path) -> bool:
    """Save the operator's exctl context. Returns whether it is the first, and so current."""
    from cli.framework.contexts import Context, read_contexts, save

    operator = Context(
        endpoints=",".join(node.api for node in nodes),
        cacert=str(keys / "ca.pem"),
        cert=str(keys / "operator.pem"),
        key=str(keys / "operator.key"),
        units="display",
    )
    is_first = not read_contexts().contexts
    save(context, operator, use=is_first)
    return is_first


def _show_s3_steps(directory: Path, release: HelmRelease | None, s3: ObjectStore | None) -> None:
    from cli.deployment.deployment_file import DEPLOYMENT_FILE
    from cli.deployment.installers import INSTALL_DIR
    from cli.deployment.object_store import ENVIRONMENT_FILE
    from cli.deployment.venue_parts import S3_ENVIRONMENT

    if not s3:
        return
    file = directory / ENVIRONMENT_FILE
    if release:
        step = "add --set envSecret=NAME, a Secret with the AWS variables"
    elif exists(directory / DEPLOYMENT_FILE) and not exists(directory / INSTALL_DIR):
        step = f"fill in {file} first"
    elif exists(directory / INSTALL_DIR):
        step = f"fill in {S3_ENVIRONMENT} on the hosts and restart the units; for Compose, {file}"
    else:
        step = f"fill in {file}"
        click.echo(f"start the data nodes with the variables of {file}")
    if not s3.variables:
        click.echo(f"unless a role gives access to S3, {step}")


def _show_next_steps(
    directory: Path, nodes: list[ClusterNode], release: HelmRelease | None, *, is_shard: bool
) -> None:
    from cli.deployment.deployment_file import DEPLOYMENT_FILE
    from cli.deployment.helm_values import VALUES_FILE
    from cli.deployment.installers import INSTALL_DIR
    from cli.deployment.log_limits import edition_of

    if release:
        verb, last = ("upgrade", "--reuse-values") if is_shard else ("install", "--set image=IMAGE")
        chart = f"{release.name} deploy/helm/lockstep -n {release.namespace}"
        click.echo(f"helm {verb} {chart} -f {directory / VALUES_FILE} {last}")
    scripts = sorted((directory / INSTALL_DIR).glob("*.sh"))
    for script in scripts:
        click.echo(f"ssh {script.stem} sudo sh < {script}")
    has_services = exists(directory / DEPLOYMENT_FILE)
    if has_services and not _is_production(edition_of(directory)):
        click.echo(_EDITION_HINT, err=True)
    if has_services and not scripts:
        click.echo(f"exchange install {directory} --wheel dist/lockstep_exchange-*.whl")
    for node in () if release or has_services else nodes:
        click.echo(
            f"{node.api}: copy {directory / node.name} there and run "
            f"`exchange serve --config {node.name}/node.toml`"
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
