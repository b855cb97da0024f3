"""Warnings about the installation and the user's settings, printed when an exchange starts."""

from __future__ import annotations

import importlib.util
import os
from pathlib import Path

import click

import cli
from storage.presence import exists

_CHECKOUT_FILE = Path(cli.__file__).parents[1] / "requirements.lock"


def _has_native_engine() -> bool:
    return importlib.util.find_spec("exchange.engine.native._core") is not None


def describe_single_demo() -> None:
    """Print the engine of a one-node demo and, in a checkout, how to start the native cluster."""
    if not exists(_CHECKOUT_FILE):
        warn_without_native_engine()
        return
    engine = "the native engine" if _has_native_engine() else "the slower Python engine"
    click.echo(
        f"demo: one node with {engine}; `make run ARGS=--demo` starts the native cluster", err=True
    )


def warn_without_native_engine(*, wants_path: bool = True) -> None:
    """Print one line on stderr if the native engine or path is missing. Loads neither engine."""
    from exchange.native.loop import why_unavailable

    if not _has_native_engine():
        click.echo(
            "exchange: the native engine is not built, so the much slower Python engine runs; "
            "with a C++20 compiler and Python's headers, run `make setup` or reinstall Lockstep",
            err=True,
        )
    elif wants_path and (why := why_unavailable()):
        click.echo(f"exchange: orders take the slower Python path, because {why}", err=True)


def warn_of_other_context(port: int) -> None:
    """Say so if commands meant for the local exchange at `port` would go to another venue."""
    from cli.framework.contexts import context_settings

    try:
        settings = context_settings(os.environ.get("EXCTL_CONTEXT"))
    except click.UsageError as error:
        click.echo(f"exchange: exctl will not work: {error.message}", err=True)
        return
    endpoints = settings.get("endpoints", "")
    is_local = {f"127.0.0.1:{port}", f"localhost:{port}"} & {*endpoints.replace(",", " ").split()}
    if endpoints and (settings.get("cacert") or not is_local):
        click.echo(
            f"exchange: exctl's current context is the venue at {endpoints}; "
            "to use no context in this terminal: export EXCTL_CONFIG=/dev/null",
            err=True,
        )
