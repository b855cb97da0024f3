"""The Node.js and Go examples on stock gRPC libraries, and the tutorial that explains them."""

from __future__ import annotations

import asyncio
import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from cli.local.cluster_files import PEER_OFFSET
from cli.local.ports import LINK_OFFSET, LOOPBACK, can_bind, free_ports
from tests.conformance import client_faults
from tests.conformance.client_faults import differences, of_kind
from tests.conformance.judges import JUDGES, missing, program
from tests.effort import often
from tests.manual.shell import Shell
from tests.manual.transcripts import agrees, shown
from tests.tidy_source import ROOT

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(900)]

EXAMPLES = ROOT / "examples"
GO_LIBRARY = Path("/usr/share/gocode/src/google.golang.org/grpc")


@pytest.fixture
def node_client(tmp_path):
    """A copy of the example that finds its packages among the judges."""
    program("node")
    wanted = json.loads((EXAMPLES / "javascript/package.json").read_text())["dependencies"]
    for name, version in wanted.items():
        package = JUDGES / "node_modules" / name / "package.json"
        if not package.exists() or json.loads(package.read_text())["version"] != version:
            missing(f"{name} {version} is not installed: run make judges")
    folder = tmp_path / "clone/examples/javascript"
    folder.mkdir(parents=True)
    (folder / "node_modules").symlink_to(JUDGES / "node_modules")
    (tmp_path / "clone/proto").symlink_to(ROOT / "proto")
    return Path(shutil.copy(EXAMPLES / "javascript/trade.mjs", folder))


@pytest.fixture
def go_client():
    """Built with the stubs of all of proto/, in a fixed folder so that Go's cache applies."""
    for name in ("go", "protoc", "protoc-gen-go", "protoc-gen-go-grpc"):
        program(name)
    if not GO_LIBRARY.is_dir():
        missing("grpc-go is not installed: see tests/conformance/needs")
    folder = ROOT / "build/go-client"
    subprocess.check_call([EXAMPLES / "go/make-client", folder])
    return folder / "trade"


def planted_faults(outcome):
    """The outcome with one mistake each, by the name under which it must be found."""
    lines = outcome.printed
    report = of_kind(lines, "report")[0]
    others = [words for words in lines if words is not report]
    mistakes = {
        "lost commands": [*lines, ["answer", "never-logged", "EXEC_TYPE_NEW"]],
        "doubled commands": [words for words in lines if words[:2] != ["answer", report[3]]],
        "lost reports": others,
        "doubled reports": [*lines, report],
        "reports out of order": [*others, report],
        "wrong book": [*lines, ["bid", "1", "1"]],
    }
    return {name: outcome._replace(printed=printed) for name, printed in mistakes.items()}


@pytest.mark.covers("@grpc/grpc-js", "golang-go", "golang-google-grpc-dev", "protobuf-compiler")
@pytest.mark.covers("golang-github-golang-protobuf-1-5-dev", "golang-google-protobuf-dev")
@pytest.mark.covers("libprotobuf-dev", "protoc-gen-go", "protoc-gen-go-grpc")
def test_both_clients_lose_and_double_nothing_when_the_primary_fails(
    tmp_path, node_client, go_client
):
    commands = [["node", node_client], [go_client]]

    outcomes = asyncio.run(client_faults.run(tmp_path / "cluster", commands, often(6, thorough=20)))

    assert [differences(outcome) for outcome in outcomes] == [{}, {}]
    for outcome in outcomes:
        kinds = {words[2] for words in outcome.reports}
        assert kinds >= {"EXEC_TYPE_NEW", "EXEC_TYPE_TRADE", "EXEC_TYPE_CANCELED"}
        assert {words[0] for words in outcome.book} == {"ask", "bid"}
        for name, faulty in planted_faults(outcome).items():
            assert list(differences(faulty)) == [name]


def free_port_with(*offsets):
    return next(port for port in free_ports(20) if all(can_bind(port + n) for n in offsets))


def on_free_ports(page):
    """The tutorial, with free ports for both of its venues."""
    usual = [f"{LOOPBACK}:{port}" for port in range(7001, 7005)]
    read = "import json; print(json.load(open('var/data/endpoint.json'))['endpoint'])"
    page = page.replace(",".join(usual), f'$(python -c "{read}")')
    page = page.replace("exchange up ", "exchange up --port 0 ")
    page = page.replace("exchange init ", f"exchange init --metrics-port {free_port_with(1, 2)} ")
    free = [f"{LOOPBACK}:{free_port_with(PEER_OFFSET, LINK_OFFSET)}" for _ in range(3)]
    return page.replace(",".join(usual[:3]), ",".join(free))


@pytest.mark.covers("@grpc/proto-loader")
def test_the_tutorial_prints_what_it_shows(tmp_path, node_client):
    page = on_free_ports((ROOT / "docs/tutorials/grpc-client.md").read_text("utf-8"))
    shell = Shell(tmp_path / "venue", Path(sys.executable).parent)
    shell.run(f"export CLIENT={node_client.parent}")
    try:
        for step in shown(page):
            status, output = shell.run(step.command)
            assert status == step.status, f"$ {step.command}\n{output}"
            assert agrees(step.output, output), f"$ {step.command}\n{output}"
    except BaseException:
        shell.run("exchange down; kill $(cat secure/n?/data/lock)")
        raise
