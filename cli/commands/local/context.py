"""`exctl context`: saved connections."""

from __future__ import annotations

from pathlib import Path

import click

from cli.framework.connection import resolve
from cli.framework.contexts import PATH_KEYS, Context, config_path, read_contexts, save
from cli.framework.verb import FLAGS, App, Verb, noun, with_app
from storage.presence import is_file

context = noun("context", "Manage saved connections.")


@context.command("list", cls=Verb)
@with_app
def list_contexts(app: App) -> None:
    """List the contexts of ~/.config/exctl/config.toml, or of EXCTL_CONFIG.

    \b
    Example:
      exctl context list
    """
    config = read_contexts()
    rows = [
        {
            "name": name,
            "current": "yes" if name == config.current else "",
            "endpoints": str(row.get("endpoints", "")),
            "operator": str(row.get("operator", "")),
            "member": str(row.get("member", "")),
        }
        for name, row in config.contexts.items()
    ]
    app.output.items("contexts", rows)


@context.command("show", cls=Verb)
@click.argument("name", default="")
@with_app
def show(app: App, name: str) -> None:
    """Show the effective settings, or those of the context NAME.

    \b
    Examples:
      exctl context show
      exctl context show paper
    """
    found = resolve({"context": name}) if name else app.connection
    told = {
        "endpoints": found.endpoints,
        "operator": found.operator or "",
        "member": found.member or "",
        "token": "yes" if found.token else "no",
        "tls": "yes" if found.tls else "no",
        "timeout": found.timeout_s,
        "output": found.output,
        "units": found.units or "",
    }
    app.output.record(told, told)


@context.command("use", cls=Verb)
@click.argument("name")
@with_app
def use(app: App, name: str) -> None:
    """Make a context the default.

    \b
    Example:
      exctl context use paper
    """
    resolve({"context": name})  # fail now, not in each later command
    save(name, use=True)
    told = {"current": name}
    app.output.record(told, told)


@context.command("add", cls=Verb)
@click.argument("name")
@click.option("--member", help="Member to act as, in open mode.")
@click.option("--use", "make_current", is_flag=True, help="Make it the current context.")
@with_app
def add(app: App, name: str, member: str | None, make_current: bool) -> None:
    """Save a connection under NAME. The first context becomes the current one.

    Saves --endpoints (required), --token-file, --cacert, --cert, --key, --operator, --timeout and
    --units, which defaults to display.

    \b
    Example:
      exctl context add paper --endpoints 127.0.0.1:7001 --use
    """
    from exchange.client import parse_endpoints

    flags = {"units": "display", **click.get_current_context().meta.get(FLAGS, {})}
    given = {key: value for key, value in flags.items() if key not in {"context", "output"}}
    if "endpoints" not in given:
        raise click.UsageError("--endpoints is required")
    parse_endpoints(given["endpoints"])
    if ("cert" in given) != ("key" in given):
        raise click.UsageError("--cert and --key go together: give both or none")
    for key in given.keys() & PATH_KEYS:
        path = Path(given[key]).expanduser().absolute()
        if not is_file(path):
            raise click.UsageError(f"{key} {path}: no such file")
        given[key] = str(path)
    is_current = make_current or not read_contexts().contexts
    save(name, Context(member=member, **given), use=is_current)
    result = {"context": name, "current": is_current, "file": str(config_path())}
    app.output.record(result, result)
