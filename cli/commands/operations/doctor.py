"""`exctl doctor`: what stands between a venue and production."""

from __future__ import annotations

import sys

import click

from cli.commands.operations.status import ask_nodes
from cli.framework import exit_codes
from cli.framework.output import TABLE
from cli.framework.verb import App, Verb, with_app


@click.command("doctor", cls=Verb)
@with_app
def doctor(app: App) -> None:
    """List what stands between this venue and production, each with its fix.

    It changes nothing, and needs a staff credential. Exits with 5 if a finding is serious, as
    every critical alarm is, and with 0 if there are only warnings.

    \b
    Examples:
      exctl doctor
      exctl -o json doctor
    """
    from cli.doctor.examination import examine
    from cli.inspection.cluster_view import ask_shards

    app.is_strict = True
    shards = app.drive(lambda: ask_shards(app.connection))
    if not any(view.answers for view in shards.values()):
        ask_nodes(app)  # ends the command with the reasons
    findings = app.run(lambda client: examine(app.connection, client, shards))
    serious = sum(one.serious for one in findings)
    if app.output.form == TABLE:
        for one in findings:
            app.output.note(
                f"{'SERIOUS' if one.serious else 'warning'}  {one.check}: {one.problem}"
            )
            app.output.note(f"         fix: {one.fix}")
        if any("services.toml" in one.fix for one in findings):
            app.output.note(
                "services read services.toml when they start; for `exchange up`, create it in the "
                "data directory"
            )
        app.output.note(f"serious: {serious}, warnings: {len(findings) - serious}")
    else:
        app.output.items("findings", [one._asdict() for one in findings])
    sys.exit(exit_codes.UNHEALTHY if serious else exit_codes.OK)
