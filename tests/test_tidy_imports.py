"""Imports point one way (importlinter.toml), and each outside library stays where it belongs.

import-linter sees `google.protobuf` and `google.rpc` as one, so `LIBRARIES` is checked here.
"""

from __future__ import annotations

import ast
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.tidy_source import PACKAGES, ROOT, Source, parse, sources

# library: the modules that may import it, as a pattern over the whole dotted name
LIBRARIES: dict[str, str] = {
    "pysyncobj": r"replication\.raft\.\w+",
    "lmdb": r"storage(\.\w+)*",
    "grpc": r"exchange\.(services|rpc|node_api|client|api|node)(\.\w+)*|replication(\.\w+)+"
    r"|chaos\.outages\.virtual\.\w+|chaos\.runs\.split_brain",
    "grpc_health": r"exchange\.(services|rpc|node_api|client|node)(\.\w+)*",
    "grpc_reflection": r"exchange\.(services|rpc|node_api|node)(\.\w+)*",
    "grpc_status": r"exchange\.(services|rpc|node_api|client)(\.\w+)*",
    "google.protobuf": r"exchange\.(codegen|venue|services|rpc|node_api|client|api)(\.\w+)*"
    r"|exchange\.protocols\.gateway_link\.\w+"
    r"|replication(\.\w+)+",
    "google.rpc": r"exchange\.(services|rpc|node_api|client)(\.\w+)*",
    "click": r"cli(\.\w+)*",
    "cryptography": r"storage\.encryption\.\w+|"
    r"exchange\.services\..*|cli\.security\.(pki|revocation_list)"
    r"|exchange\.rpc\.access\.(public_keys|tls\.revocation_lists|sealed_secrets)",
    "rich": r"cli(\.\w+)*",
    "exchange_calendars": r"exchange\.schedule\.sessions",
}


def imported(source: Source) -> Iterator[tuple[int, str]]:
    """Yield (line, dotted name) for every absolute import, wherever in the file it stands."""
    for node in source.statements:
        if isinstance(node, ast.Import):
            yield from ((node.lineno, alias.name) for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and not node.level:
            yield from ((node.lineno, f"{node.module}.{alias.name}") for alias in node.names)


def import_violations(source: Source) -> list[str]:
    """Return one line for each import of ``source`` that ``LIBRARIES`` does not allow."""
    suspects = (name for name, where in LIBRARIES.items() if not re.fullmatch(where, source.module))
    if not any(all(part in source.text for part in name.split(".")) for name in suspects):
        return []  # without parsing it
    return [
        f"{source.path}:{line}: imports {name}, but {library} is for {pattern}"
        for line, name in imported(source)
        for library, pattern in LIBRARIES.items()
        if f"{name}.".startswith(f"{library}.") and not re.fullmatch(pattern, source.module)
    ]


def lint_imports(folder):
    command = [Path(sys.executable).with_name("lint-imports"), "--no-cache", "--no-logo"]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)


def test_imports_point_downward() -> None:
    done = lint_imports(ROOT)

    assert done.returncode == 0, done.stdout


def test_libraries_stay_where_they_belong() -> None:
    found = [line for source in sources(*PACKAGES) for line in import_violations(source)]

    assert not found, "\n".join(["", *found])


FORBIDDEN = {
    "exchange.errors": "exchange.model.units",
    "exchange.model.units": "exchange.engine.port",
    "exchange.engine.port": "exchange.sequencer.sequencer",
    "exchange.engine.reference.book.order_book": "exchange.node.composition",
    "exchange.engine": "exchange.node_api.server",
    "exchange.sequencer.sequencer": "exchange.feeds.market.order_books",
    "exchange.scenario.runner": "storage.journal",
    "exchange.node_api.server": "storage.journal",
    "exchange.client.aio": "exchange.rpc.translate.status",
    "storage.journal": "exchange.errors",
    "replication.register": "exchange",
    "cli.exctl": "exchange.node_api.server",
    "exchange.node.backup.create": "exchange.services.backup.stores",
    "exchange.services.web.app": "storage.journal",
    "exchange.services.web.routes.order_lists": "exchange.services.web.binance.pairs",
    "exchange.services.audit.service": "exchange.node_api.admission",
    "exchange.services.itch.service": "exchange.services.marketdata.tape",
    "exchange.services.runtime.cluster.lease": "exchange.services.history.writer",
}


@pytest.mark.slow
def test_forbidden_imports_cycles_and_packages_without_a_layer_are_caught(tmp_path) -> None:
    shutil.copy(ROOT / "importlinter.toml", tmp_path)
    for top in PACKAGES:
        shutil.copytree(ROOT / top, tmp_path / top, ignore=shutil.ignore_patterns("*.so", "*.pyc"))
    cycle = {"exchange.client.errors": "exchange.client.transport.retry"}
    for importer, name in (FORBIDDEN | cycle).items():
        path = tmp_path / importer.replace(".", "/")
        with (path / "__init__.py" if path.is_dir() else path.with_suffix(".py")).open("a") as file:
            file.write(f"def late():\n    import {name}\n")
    (tmp_path / "exchange/newcomer.py").touch()

    report = " ".join(lint_imports(tmp_path).stdout.split())

    assert [pair for pair in FORBIDDEN.items() if "{} -> {} (".format(*pair) not in report] == []
    assert "No cycles are allowed in exchange.client." in report
    assert "- exchange.newcomer" in report


@pytest.mark.parametrize(
    ("path", "text", "count"),
    [
        ("exchange/node/composition.py", "import lmdb", 1),
        ("exchange/engine/port.py", "import grpc.aio", 1),
        ("exchange/node_api/server.py", "def f():\n    import click", 1),
        ("exchange/feeds/x.py", "from google.protobuf import timestamp_pb2", 1),
        ("exchange/venue/x.py", "from google import rpc", 1),
        ("replication/protocol/log_stream.py", "from pysyncobj import SyncObj", 1),
        ("exchange/node/composition.py", "import pysyncobj.config", 1),
        ("exchange/engine/port.py", "from .level import Level\nimport sortedcontainers", 0),
        ("exchange/node/composition.py", "import grpc", 0),
        ("replication/raft/register.py", "import pysyncobj", 0),
        ("cli/exctl.py", "import click", 0),
        ("storage/env.py", "import lmdb", 0),
    ],
)
def test_a_library_out_of_place_is_caught(path: str, text: str, count: int) -> None:
    assert len(import_violations(parse(path, text))) == count
