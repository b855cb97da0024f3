"""A cluster is laid out whole or not at all, and every node reads its own part."""

from __future__ import annotations

import shutil
import socket
import subprocess
from pathlib import Path

import pytest

from cli.local import cluster_files
from cli.local.cluster_files import (
    DEMO_KINDS,
    PEER_OFFSET,
    PortTaken,
    check_start,
    is_cluster,
    lay_out,
    node_toml,
    read_nodes,
)
from cli.local.ports import can_bind, free_port, free_ports
from exchange.config.node_config import load_config
from exchange.errors import OperatorFault
from exchange.node.cluster.link_certificates import LinkCertificates
from storage.errors import ForeignDataError
from tests.cli.conftest import exchange


def test_every_node_has_a_valid_configuration_and_the_same_cluster(tmp_path: Path) -> None:
    data = tmp_path / "data"
    nodes = lay_out(data, 0, tables={"snapshots": {"keep": 2}})
    configs = [load_config(node.config) for node in nodes]
    assert [config.node_name for config in configs] == [name for name, _ in DEMO_KINDS]
    assert {config.cluster_id for config in configs} == {configs[0].cluster_id}
    assert {config.snapshots.keep for config in configs} == {2}
    for node, config in zip(nodes, configs, strict=True):
        assert config.cluster is not None
        assert config.cluster.kind == node.kind
        assert config.listen == node.api
        assert {one.api for one in config.cluster.nodes} == {one.api for one in nodes}
        for path in (config.cluster.tls.cert, config.cluster.tls.key, config.cluster.tls.ca):
            assert Path(path).is_file()
    assert is_cluster(data)
    assert read_nodes(data) == nodes
    assert [path.name for path in tmp_path.iterdir()] == ["data"]


def test_ports_follow_the_first_one(tmp_path: Path) -> None:
    first = free_port()
    nodes = lay_out(tmp_path / "data", first)
    assert [node.api for node in nodes] == [f"127.0.0.1:{first + n}" for n in range(4)]
    assert nodes[0].peer == f"127.0.0.1:{first + PEER_OFFSET}"


def test_a_taken_port_is_named_and_nothing_is_left_behind(tmp_path: Path) -> None:
    with socket.socket() as busy:
        busy.bind(("127.0.0.1", 0))
        busy.listen()
        port = busy.getsockname()[1]
        with pytest.raises(PortTaken, match=f"port {port} is taken"):
            lay_out(tmp_path / "data", port)
        assert not can_bind(port)
    assert not list(tmp_path.iterdir())


def test_ports_end_somewhere(tmp_path: Path) -> None:
    with pytest.raises(PortTaken, match="can begin with is 65432"):
        lay_out(tmp_path / "data", 65_534)


def test_a_start_that_is_interrupted_leaves_nothing_behind(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def interrupted(*_: object, **__: object) -> str:
        raise KeyboardInterrupt

    monkeypatch.setattr(cluster_files, "node_toml", interrupted)
    with pytest.raises(KeyboardInterrupt):
        lay_out(tmp_path / "data", 0)
    assert not list(tmp_path.iterdir())


def test_what_is_there_is_not_written_over(tmp_path: Path) -> None:
    data = tmp_path / "data"
    data.mkdir()
    (data / "mine").write_text("x", "utf-8")
    with pytest.raises(ForeignDataError, match="not empty"):
        lay_out(data, 0)
    assert [path.name for path in data.iterdir()] == ["mine"]


def test_a_way_over_a_relay_is_in_one_nodes_configuration_only(tmp_path: Path) -> None:
    nodes = lay_out(tmp_path / "data", 0)
    relay = f"127.0.0.1:{free_port()}"
    text = node_toml(nodes[0], nodes, tmp_path / "data/pki", "demo", peers={"n2": relay})
    nodes[0].config.write_text(text, "utf-8")
    cluster = load_config(nodes[0].config).cluster
    assert cluster is not None
    assert cluster.node("n2").peer == relay
    assert cluster.node("n1").peer == nodes[0].peer


def test_a_copy_has_files_of_its_own(tmp_path: Path) -> None:
    lay_out(tmp_path / "data", 0)
    shutil.copytree(tmp_path / "data", tmp_path / "copy")
    shutil.rmtree(tmp_path / "data")
    nodes = read_nodes(tmp_path / "copy")
    check_start(tmp_path / "copy", nodes)
    for node in nodes:
        config = load_config(node.config)
        assert Path(config.data_dir).resolve() == node.data
        assert config.cluster is not None
        for path in (config.cluster.tls.cert, config.cluster.tls.key, config.cluster.tls.ca):
            assert Path(path).resolve().is_relative_to(tmp_path / "copy" / "pki")


def test_a_copy_that_names_the_files_of_the_original_is_refused_until_mended(
    tmp_path: Path,
) -> None:
    data, copy = tmp_path / "data", tmp_path / "copy"
    for node in lay_out(data, 0):
        text = node.config.read_text("utf-8").replace('"../../', f'"{data}/')
        node.config.write_text(text.replace('= "data"', f'= "{node.data}"', 1), "utf-8")
    check_start(data, read_nodes(data))
    shutil.copytree(data, copy)

    refused = exchange("up", "--data", str(copy))

    assert refused.returncode == 1
    assert f"names data in {data}/nodes/n1/data" in refused.stderr
    command = refused.stderr.splitlines()[-1]
    assert command.startswith("  sed -i ")
    subprocess.run(command, shell=True, check=True)  # noqa: S602 - as a person would type it
    check_start(copy, read_nodes(copy))
    assert str(data) not in read_nodes(copy)[0].config.read_text("utf-8")


def test_a_cluster_does_not_start_on_the_ports_of_another(tmp_path: Path) -> None:
    """The other one would answer, and be taken for this one."""
    nodes = lay_out(tmp_path / "data", 0)
    port = int(nodes[1].api.rpartition(":")[2])
    with socket.socket() as busy:
        busy.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # as a node binds it
        busy.bind(("127.0.0.1", port))
        busy.listen()
        with pytest.raises(PortTaken, match=f"port {port} of n2 is taken"):
            check_start(tmp_path / "data", nodes)


@pytest.mark.parametrize("name", ["arbiter", "n2"])
def test_a_damaged_configuration_is_the_trouble_of_its_node_alone(
    tmp_path: Path, name: str
) -> None:
    """One wrong key kept the whole exchange from starting; in the arbiter's, from stopping too."""
    data = tmp_path / "data"
    nodes = lay_out(data, 0)
    (broken,) = (node for node in nodes if node.name == name)
    broken.config.write_text("day = 2\n" + broken.config.read_text("utf-8"), "utf-8")
    assert read_nodes(data) == nodes
    check_start(data, nodes)
    for node in nodes:
        node.config.write_text("day = 2\n", "utf-8")
    with pytest.raises(OperatorFault, match="day is not known"):
        read_nodes(data)


def test_free_ports_differ() -> None:
    assert len(set(free_ports(20))) == 20


def test_a_node_with_the_identity_of_another_does_not_start(tmp_path: Path) -> None:
    """The others refuse it, and it would wait for them without a word of why."""
    node, *_ = lay_out(tmp_path / "data", 0)
    text = node.config.read_text("utf-8")

    def start() -> None:
        cluster = load_config(node.config).cluster
        assert cluster is not None
        LinkCertificates(cluster.tls, node.name)

    start()
    node.config.write_text(text.replace("pki/n1.", "pki/n2."), "utf-8")
    with pytest.raises(OperatorFault, match=r"n2\.pem is the identity of n2, and this is n1"):
        start()
