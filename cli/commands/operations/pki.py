"""`exctl pki`: create and manage a cluster's certificates, offline."""

from __future__ import annotations

import datetime as dt
import re
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import click

from cli.framework import exit_codes
from cli.framework.output import warn
from cli.framework.params import Whole
from cli.framework.verb import App, Verb, noun, with_app

if TYPE_CHECKING:
    from cli.security.pki import CertificateInfo

NODES = "n1,n2,arbiter,dr"
NAME = re.compile(r"[a-z0-9][a-z0-9-]{0,31}")
DAYS_SOON = 30

pki = noun("pki", "Manage keys and certificates.")
directory_argument = click.argument("directory", type=click.Path(file_okay=False, path_type=Path))
days_option = click.option(
    "--days", type=Whole(1, 3650), default=825, show_default=True, help="Validity."
)
address_option = click.option(
    "--address",
    "addresses",
    multiple=True,
    default=("127.0.0.1",),
    show_default=True,
    metavar="HOST",
    help="IP address or DNS name of the nodes or services; may be repeated.",
)


@pki.command("init", cls=Verb)
@directory_argument
@click.option("--nodes", default=NODES, show_default=True, metavar="NAME,...", help="Nodes.")
@click.option("--operators", default="operator", show_default=True, metavar="NAME,...")
@address_option
@days_option
@with_app
def init(
    app: App, directory: Path, nodes: str, operators: str, addresses: Sequence[str], days: int
) -> None:
    """Create a certificate authority (CA) and a certificate for each node and operator.

    DIRECTORY must be empty. Keep ca.key off the nodes: it can issue any identity. Each node needs
    ca.pem and its own certificate and key.

    \b
    Example:
      exctl pki init ./pki --nodes n1,n2,arbiter,dr
    """
    from cli.security.pki import init as make

    made = _done(
        lambda: make(
            directory, _names(nodes), operators=_names(operators), addresses=addresses, days=days
        )
    )
    _show(app, made)


@pki.command("issue", cls=Verb)
@directory_argument
@click.argument("role", type=click.Choice(["node", "service", "operator", "member"]))
@click.argument("name")
@address_option
@days_option
@with_app
def issue(
    app: App, directory: Path, role: str, name: str, addresses: Sequence[str], days: int
) -> None:
    """Issue a certificate signed by the CA in DIRECTORY.

    A service certificate is for the services' listeners and for reading metrics. It has no other
    rights, and takes no wildcard address.

    \b
    Examples:
      exctl pki issue ./pki node n3 --address 10.0.0.3
      exctl pki issue ./pki service gateway --address services.example.com
    """
    from cli.security.pki import issue as make

    _show(app, [_done(lambda: make(directory, role, name, addresses=addresses, days=days))])


@pki.command("renew", cls=Verb)
@directory_argument
@click.argument("new", type=click.Path(file_okay=False, path_type=Path))
@days_option
@with_app
def renew(app: App, directory: Path, new: Path, days: int) -> None:
    """Reissue every certificate of DIRECTORY into the directory NEW.

    The CA keeps its key, so old and new certificates trust each other during the rollout. Revoked
    certificates stay revoked.

    \b
    Example:
      exctl pki renew ./var/data/pki ./var/data/pki.new
    """
    from cli.security.pki import renew as make

    _show(app, _done(lambda: make(directory, new, days=days)))


@pki.command("revoke", cls=Verb)
@directory_argument
@click.argument("name")
@with_app
def revoke(app: App, directory: Path, name: str) -> None:
    """Add NAME.pem, and the certificates that it renewed, to DIRECTORY/crl.pem.

    Copy the list to each node's `tls.client_crl_file`, and to `cluster.tls.crl` for a node's
    certificate. Nodes reload it within seconds and pass it to the services; all disconnect the
    holder. To reissue the name, first remove NAME.pem and NAME.key.

    \b
    Example:
      exctl pki revoke ./pki alice
    """
    from cli.security.pki import revoke as take_back

    _show(app, [_done(lambda: take_back(directory, name))])
    warn(
        f"nodes refuse it once {directory / 'crl.pem'} is where their node.toml says: "
        "tls.client_crl_file for clients, cluster.tls.crl for the links between nodes"
    )


@pki.command("show", cls=Verb)
@directory_argument
@with_app
def show(app: App, directory: Path) -> None:
    """List the certificates in DIRECTORY with their names and expiry dates.

    Exits with 5 if one has expired and is not revoked.

    \b
    Example:
      exctl pki show ./var/data/pki
    """
    from cli.security.pki import show as read

    found = _done(lambda: read(directory))
    _show(app, found)
    now = dt.datetime.now(dt.UTC)
    if any(one.days_left(now) < 0 and not one.is_revoked for one in found):
        sys.exit(exit_codes.UNHEALTHY)


def _done[T](work: Callable[[], T]) -> T:
    from cli.security.pki import PkiError

    try:
        return work()
    except (PkiError, OSError) as error:
        warn(str(error))
        sys.exit(exit_codes.REFUSED)


def _names(text: str) -> list[str]:
    names = [name.strip() for name in text.split(",") if name.strip()]
    for name in names:
        if not NAME.fullmatch(name):
            raise click.UsageError(f"name {name!r} must be 1 to 32 of a-z 0-9 -")
    return names


def _show(app: App, identities: Sequence[CertificateInfo]) -> None:
    now = dt.datetime.now(dt.UTC)
    rows = [
        {
            "file": str(one.path),
            "subject": one.subject,
            "names": " ".join(one.names),
            "expires": one.not_after.isoformat(),
            "days_left": one.days_left(now),
            "authority": "yes" if one.is_authority else "",
            "revoked": "yes" if one.is_revoked else "",
        }
        for one in identities
    ]
    app.output.items("identities", rows)
    for one in identities:
        if one.days_left(now) < DAYS_SOON and not one.is_revoked:
            when = "has expired" if one.not_after < now else f"expires in {one.days_left(now)} days"
            warn(f"{one.path} {when}; `exctl pki renew` reissues all of them")
