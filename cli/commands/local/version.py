"""`exctl version`: client and server versions."""

from __future__ import annotations

import click

from cli.framework.output import warn
from cli.framework.verb import App, Verb, with_app


@click.command("version", cls=Verb)
@with_app
def version(app: App) -> None:
    """Show the client's version and native modules, and the primary's version, engine and codec.

    Exits with 0 even if no node answers.

    \b
    Example:
      exctl version -o json
    """
    import platform
    import sysconfig

    from cli.inspection.cluster_view import ask_all
    from exchange import __version__
    from exchange.client.cluster_view import rules_of
    from exchange.model.versions.rules_version import NEWEST_RULES
    from exchange.native.built_from import why_absent
    from exchange.native.loop import why_unavailable

    view = app.drive(lambda: ask_all(app.connection))
    node = view.foremost
    if node is None:
        for error in view.errors.values():
            warn(f"{error.reason}: {error.message}")
    told: dict[str, object] = {
        "version": __version__,
        "python": platform.python_version(),
        "abi": sysconfig.get_config_var("SOABI"),
        "native_engine": why_absent("exchange.engine.native._core") or "built",
        "native_codec": why_absent("exchange.native._auxiliary") or "built",
        "native_path": why_unavailable() or "built",
        "engine": node.engine if node else None,
        "codec": node.codec if node else None,
        "server_version": node.version if node else None,
        "rules_version": rules_of(node)[0] if node and node.engine else None,
        "newest_rules_version": rules_of(node)[1] if node else NEWEST_RULES,
        "node": node.name if node else None,
        "durability": node.durability if node else None,
    }
    app.output.record(told, told)
