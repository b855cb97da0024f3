"""The commands of docs/back-office/ethereum.md, on free ports."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from cli.local.ports import free_port
from tests.conformance.ethereum import anvil, connect, faucet
from tests.tidy_source import ROOT
from tests.waiting import until

pytestmark = [pytest.mark.conformance, pytest.mark.timeout(300)]


@pytest.mark.promise("back-office/ethereum.md", "The page's commands work")
def test_a_newcomer_deposits_and_withdraws_a_token(tmp_path):
    ports = {usual: str(free_port()) for usual in ("8545", "8080", "8600", "7001")}

    def moved(path):
        return re.sub("|".join(ports), lambda found: ports[found[0]], path.read_text())

    folder = shutil.copytree(
        ROOT / "examples/ethereum_custodian", tmp_path / "examples/ethereum_custodian"
    )
    (folder / "anvil.toml").write_text(moved(folder / "anvil.toml"))
    node, setup, payments = re.findall(
        r"(?s)```sh\n(.*?)```", moved(ROOT / "docs/back-office/ethereum.md")
    )
    env = os.environ | {
        "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
        "EXCTL_ENDPOINTS": f"127.0.0.1:{ports['7001']}",
    }

    def run(script):
        return subprocess.check_output(["bash", "-ec", script], cwd=tmp_path, env=env, text=True)

    with ExitStack() as cleanup:

        def start(*command):
            process = cleanup.enter_context(subprocess.Popen(command, cwd=tmp_path, env=env))
            cleanup.callback(process.kill)

        start(anvil(), "--quiet", *node.split()[3:])
        until(connect(f"http://127.0.0.1:{ports['8545']}").is_connected)
        before, custodian, after = re.split(r"(?m)^(.*) &$", setup)
        run(before)
        start("bash", "-c", f"exec {custodian}")
        cleanup.callback(run, "exchange down --data var/eth/data")
        run(after)
        ask, *rest = payments.splitlines()
        address, printed = re.search(r"0x\w{40}", run(ask))[0], ""
        for line in rest:
            key = "".join(re.findall(r"W[0-9a-f]{24}", printed)[:1])
            printed = run(line.replace("ADDRESS", address).replace("ID", key))
            if "# until" in line:
                until(lambda line=line: "completed" in run(line))
        assert " 400 USDT" in run("exctl ledger balances alice")


def test_web3_does_not_leave_the_recursion_limit_raised():
    faucet()
    assert sys.getrecursionlimit() < 10_000
