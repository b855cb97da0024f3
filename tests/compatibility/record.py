"""Record a release's interfaces and data directories.

Run it in a built checkout of the release: `PYTHONPATH=. python PATH/TO/record.py OUT`.
"""

from __future__ import annotations

import gzip
import json
import os
import signal
import subprocess
import sys
import tarfile
import tempfile
import time
from pathlib import Path

from interfaces import describe

BEFORE_SNAPSHOT = (
    "cash adjust alice alice USD 100000 --reason wire --request-id wire",
    "limits set alice alice --type cash",
    "fees set --maker-ppm 10 --taker-ppm 30",
    "order submit --member alice --cl-ord-id a1 ABC buy 10 99.50",
    "order submit --member bob --cl-ord-id b1 ABC sell 4 market",
)
TAIL = (
    "order submit --member bob --cl-ord-id b2 ABC sell 1 99.50",
    "order submit --member mm1 --cl-ord-id m1 ABC sell 7 101 --tif GTC",
    "order replace --member mm1 m1 --qty 5",
    "bust 2 --reason error --yes",
    "halt XYZ --reason news --yes",
)
QUERIES = (
    "order list",
    "book ABC",
    "trades ABC",
    "positions",
    "instrument list",
    "member list",
    "account show alice",
    "ledger show alice",
    "ledger balances",
    "limits get",
    "fees show",
)


def run(program, words):
    return subprocess.check_output([sys.executable, "-m", f"cli.{program}", *words.split()])


def record(data, *, single, killed):
    run("exchange", f"up --detach --port 0 --data {data} {'--single' * single}")
    started = json.loads((data / "endpoint.json").read_text())
    try:
        ask = f"-o json --endpoints {started['endpoint']} "
        for words in (*BEFORE_SNAPSHOT, "snapshot create", *TAIL):
            run("exctl", ask + words)
        answers = {words: json.loads(run("exctl", ask + words)) for words in (*QUERIES, "digest")}
        if killed:
            nodes = [int(path.read_text()) for path in data.glob("nodes/*/data/lock")]
            for number in (signal.SIGSTOP, signal.SIGKILL):
                for pid in (started["pid"], *nodes):
                    os.kill(pid, number)
            time.sleep(1)
    finally:
        run("exchange", f"down --data {data}")
    (data.parent / f"{data.name}.json").write_text(json.dumps(answers))


def stored(member):
    """Leave out keys, process logs and padding."""
    left_out = {"pki", "ballast", "node.log", "exchange.log"}
    return None if Path(member.name).name in left_out else member


if __name__ == "__main__":
    out = Path(sys.argv[1])
    out.mkdir(parents=True, exist_ok=True)
    text = json.dumps(describe(imported=False), indent=1)
    (out / "interfaces.json.gz").write_bytes(gzip.compress(text.encode(), mtime=0))
    buf = Path(sys.executable).with_name("buf")
    subprocess.check_call([buf, "build", "proto", "--exclude-source-info", "-o", out / "api.binpb"])
    with tempfile.TemporaryDirectory() as folder:
        for name in ("single-stopped", "single-killed", "cluster-stopped", "cluster-killed"):
            record(Path(folder, name), single="single" in name, killed="killed" in name)
            with tarfile.open(out / f"{name}.tar.xz", "w:xz") as archive:
                archive.add(Path(folder, name), "data", filter=stored)
                archive.add(Path(folder, f"{name}.json"), "answers.json")
    with tarfile.open(out / "examples.tar.xz", "w:xz") as archive:
        for example in sorted(Path("examples").glob("*.py")):
            archive.add(example, example.name)
