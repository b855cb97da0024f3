"""An incomplete installation, or a context for another venue, is one line at start."""

from __future__ import annotations

import sys

import pytest

from cli.framework.connection import resolve
from cli.local.cluster_files import lay_out
from cli.local.up.cluster import warn_of_stopped_nodes
from cli.local.up.start_notices import warn_of_other_context, warn_without_native_engine
from exchange.engine.build import BUILT_ENGINES, EXTENSION
from exchange.errors import OperatorFault
from exchange.services.runtime.definition import choose_services


def test_missing_extras_are_one_line_that_names_every_skipped_service(monkeypatch):
    complete, notes = choose_services([])
    assert notes == []
    for module in ("aiohttp", "sqlalchemy", "pyarrow"):
        monkeypatch.setitem(sys.modules, module, None)

    chosen, [note] = choose_services([])

    assert ", ".join(name for name in complete if name not in chosen) in note
    assert "no console" in note
    assert note.endswith("pip install 'lockstep-exchange[all]'")
    with pytest.raises(OperatorFault, match="the web service needs aiohttp"):
        choose_services(["web"])


def test_only_a_missing_native_engine_is_reported(monkeypatch, capsys):
    warn_without_native_engine()
    assert bool(capsys.readouterr().err) == ("native" not in BUILT_ENGINES)
    monkeypatch.setitem(sys.modules, EXTENSION, None)

    warn_without_native_engine()

    [line] = capsys.readouterr().err.splitlines()
    assert "C++20 compiler" in line


def test_a_uv_tool_is_not_told_to_use_pip(monkeypatch, tmp_path):
    choose_services(["web"])  # imports it before the prefix changes
    (tmp_path / "uv-receipt.toml").touch()
    monkeypatch.setattr(sys, "prefix", str(tmp_path))
    monkeypatch.setitem(sys.modules, "aiohttp", None)

    with pytest.raises(OperatorFault, match="needs aiohttp: `uv tool install` again"):
        choose_services(["web"])


@pytest.mark.parametrize(
    ("context", "is_other"),
    [
        ('endpoints = "a.example.com:7001"', True),
        ('endpoints = "127.0.0.1:7001"\ncacert = "ca.pem"', True),
        ('endpoints = ["127.0.0.1:7002", "127.0.0.1:7001"]', False),
        ('output = "json"', False),
    ],
)
def test_a_context_for_another_venue_is_reported(monkeypatch, tmp_path, capsys, context, is_other):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "config.toml").write_text(f'current = "prod"\n[contexts.prod]\n{context}')
    monkeypatch.setenv("EXCTL_CONFIG", str(tmp_path / "config.toml"))

    warn_of_other_context(7001)

    assert ("EXCTL_CONFIG=/dev/null" in capsys.readouterr().err) == is_other
    monkeypatch.setenv("EXCTL_CONFIG", "/dev/null")
    assert (resolve({}).endpoints, resolve({}).tls) == ("127.0.0.1:7001", {})


def test_a_typo_in_a_nodes_file_is_named_and_not_blamed_on_its_data(tmp_path, capsys):
    node = lay_out(tmp_path, 0)[1]
    node.config.write_text('order_path = "pyhton"\n' + node.config.read_text())
    warn_of_stopped_nodes(tmp_path)

    said = capsys.readouterr().err
    assert "pyhton" in said
    assert f"mv {node.data}" not in said
