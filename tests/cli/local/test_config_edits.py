"""`exctl cluster add | replace | remove --config` on files as people write them."""

from __future__ import annotations

import json
import tomllib

import pytest

from cli.local.cluster_files import lay_out
from exchange.config.node_config import load_config
from tests.cli.conftest import run


@pytest.mark.parametrize("form", ["plain", "windows", "json"])
def test_an_edit_keeps_the_rest_and_a_bad_one_changes_nothing(tmp_path, form):
    path = lay_out(tmp_path / "data", 0)[0].config
    text = f"# rack 4\n{path.read_text()}[snapshots]\nkeep = 5"
    forms = {
        "plain": text.encode(),
        "windows": text.replace("\n", "\r\n").encode("utf-16"),
        "json": json.dumps(tomllib.loads(text)).encode(),
    }
    path.write_bytes(forms[form])

    def edit(words):
        return run("cluster", *words.split(), "--config", str(path))

    assert "nowhere" in edit("add r1 --api nowhere --peer 127.0.0.1:2").stderr
    assert path.read_bytes() == forms[form]
    for words in (
        "add r1 --api 127.0.0.1:1 --peer 127.0.0.1:2",
        "remove dr --yes",
        *["replace n2 --instance 2 --peer 127.0.0.1:3 --yes"] * 2,
    ):
        assert edit(words).exit_code == 0
    config = load_config(path)
    found = [(node.name, node.instance) for node in config.cluster.nodes]
    assert found == [("n1", 1), ("n2", 2), ("arbiter", 1), ("r1", 1)]
    assert config.snapshots.keep == 5
    assert form == "json" or "# rack 4" in path.read_text()
