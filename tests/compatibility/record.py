"""Record a release's interfaces, logs, venues and answers.

Run it in a built checkout of the release: `PYTHONPATH=. python PATH/TO/record.py OUT [SHAPE...]`.

Each venue trades 400 days in the past. The release then opens it twice, today and nine years on,
and only what both answers share is kept. So the tests do not depend on the date.
"""

from __future__ import annotations

import gzip
import json
import lzma
import os
import shutil
import signal
import subprocess
import sys
import tarfile
import tempfile
import time
from contextlib import ExitStack, suppress
from pathlib import Path

import clearing_books
import fuzz_log
import module_lists
import msgspec
import signatures
import venue_script as script
from answers import outline, stable
from bucket import object_sizes, serve_bucket
from interfaces import describe
from stored_formats import document_shapes
from visitor import (
    FEEDS,
    TIMEOUT_S,
    closed_port,
    configure,
    configure_s3,
    exchange,
    offline,
    part_kinds,
    reopen,
    run_postgres_tool,
    service_rows,
    visit,
)

from cli.deployment.layouts import choose_layout
from cli.local.cluster_files import lay_out
from exchange import __version__
from exchange.model.rules_version import NEWEST_RULES
from exchange.model.venue.editions import DEFAULTS, EDITIONS, NEWEST_EDITION, default_of
from exchange.services.runtime.folding.image_parts import PartKind
from exchange.services.runtime.link.consumer import STEP_EVENTS
from tests.conformance.postgres import postgres

SHAPES = {
    "killed": "--single",
    "encrypted": "--single",
    "sharded": "--single --shards 2",
    "three-copies": "",
    "postgres": "",
    "cold": "",
}
"""The flags of `exchange up`; without any it runs a cluster. Each venue ends by kill -9."""

CHECKPOINT_S = 31
"""By then every service is due to save its state."""

PRUNING_S = 70
"""By then every node has applied its retention."""

SHIFTED_CLOCK = """
import sys, time, types, grpc.aio
real = types.SimpleNamespace(**vars(time))
for name, module in list(sys.modules.items()):
    if name.startswith("grpc") and getattr(module, "time", None) is time:
        module.time = real
time.time = lambda: real.time() + {0}
time.time_ns = lambda: real.time_ns() + {0} * 10**9
"""


SAVING_IN_PARTS = """
from exchange.services.runtime.folding import gradual_checkpoints, image_parts
gradual_checkpoints.LARGE_ORDERS = 1
image_parts.ORDERS_PER_PART = 2
copy_log = gradual_checkpoints.GradualCheckpoints._copy_log
gradual_checkpoints.GradualCheckpoints._copy_log = lambda self: (time.sleep(1), copy_log(self))
"""
"""The feeds save a few orders as they do 5,000, and so slowly that events arrive meanwhile."""

SAVED_IN_PARTS = ("killed", "sharded")


def run_all(v, text):
    answers = ((words, v.exctl(words)) for words in script.lines(text))
    if failed := [f"{words}: {answer}" for words, answer in answers if "exit" in answer]:
        raise RuntimeError("\n".join(failed))


def fill(v, shape):
    """Give every store content, and let every service save its state."""
    for name, text in script.FILES.items():
        (v.folder / name).write_text(text)
    for member in ("alice", "mm2"):
        v.notes[member] = "{key}:{secret}".format(**v.exctl(f"apikey create --member {member}"))
    run_all(v, script.SETUP)
    assert v.rest("alice", "POST /order-lists/bracket", script.BRACKET)["status"] < 300
    if shape == "cold":  # the audit trail moves in tiles of 256 records
        for _ in range(40):
            run_all(v, script.UNFILLED_ORDER)
    for name, words in script.PAYMENTS.items():
        v.notes[name] = v.exctl(f"{words} --member alice")["id"]
    invitation = {"invitation": v.exctl("user invite rita")["invitation"]}
    v.notes["totp"] = v.rest("", "POST /auth/enrolment", invitation)["body"]["totpSecret"]
    enrolment = invitation | {"password": script.PASSWORD, "code": v.one_time_code()}
    assert v.rest("", "POST /auth/enrol", enrolment)["status"] == 200
    if shape == "encrypted":  # documents need the key for personal data
        v.notes["document"] = v.exctl("kyc upload alice {folder}/passport.pdf --account ivy")["id"]
    time.sleep(CHECKPOINT_S)
    v.sign_in(script.SIGN_IN | {"code": v.one_time_code()})
    assert v.rest("session", "POST /me/watchlists", script.WATCHLIST)["status"] == 200
    v.notes["incident"] = v.exctl("incident list")["incidents"][0]["id"]
    fix, _ = script.log_on(v)
    fix.ask(f"35=D|11=f1|{script.FIX_ORDER}|38=3|44=101", 2)
    fix.ask(f"35=D|11=f2|{script.FIX_ORDER}|38=5|44=98")
    fix.ask("35=5|58=bye")
    v.notes["fix_out"] = fix.next_out
    v.notes["alert"] = v.exctl("surveillance alerts")["alerts"][0]["id"]
    v.notes["parent"] = v.exctl("algo list --member alice")["parents"][0]["parent_id"]
    v.notes["settle"] = time.strftime("%Y-%m-%d", time.gmtime(time.time() + 7 * 86_400))
    run_all(v, script.MIDDLE)
    (v.folder / "keys.json").write_text(json.dumps(v.exctl("audit key")))
    if shape != "cold":  # retention would wait for this consumer
        v.swap_checkpoint(b"first")


def leave_image_parts(v):
    """Cause events until the checkpoints of both feeds have batches after their image."""
    deadline = time.monotonic() + TIMEOUT_S
    services = v.folder / "data/services"
    while any(PartKind.BATCHES not in part_kinds(services / path) for path in FEEDS):
        assert time.monotonic() < deadline
        run_all(v, "record put filler key value")
        time.sleep(0.5)


def leave_fix_commits(v):
    """Trade over FIX. For up to a second, these commits are only in the redo log."""
    fix, (logon,) = script.log_on(v)
    fix.ask(f"35=D|11=last|{script.FIX_ORDER}|38=1|44=101", 2)
    v.notes["fix_out"] = fix.next_out
    v.notes["fix_last_report"] = int(logon["34"]) + 2


def kill(data):
    """SIGKILL every process of the venue at one moment."""
    pids = [json.loads((data / "endpoint.json").read_text())["pid"]]
    for pid in pids:
        for children in Path(f"/proc/{pid}/task").glob("*/children"):
            pids.extend(map(int, children.read_text().split()))
    for number in (signal.SIGSTOP, signal.SIGKILL):
        for pid in pids:
            with suppress(ProcessLookupError):
                os.kill(pid, number)
    time.sleep(1)


def stored(member):
    """Leave out certificates, process logs, remembered ports and padding."""
    path = Path(member.name)
    is_certificate = path.parent.name == "pki" and path.name != "secrets.key"
    left_out = {"ballast", "node.log", "exchange.log", "services.log", "services.txt", "ports.json"}
    return None if is_certificate or path.name in left_out or path.suffix == ".csv" else member


def pack(folder, archive, *, without):
    with tarfile.open(archive, "w:xz") as file:
        for path in sorted(folder.iterdir()):
            if path.name != without:
                file.add(path, path.name, filter=None if path.name == "backup" else stored)


def trade(work, shape):
    """Write the shape's archive; "sharded" also gives "backup"."""
    folder, notes = Path(tempfile.mkdtemp()), {"flags": SHAPES[shape], "release": __version__}
    data, flags = folder / "data", f"--port 0 --edition {NEWEST_EDITION} {SHAPES[shape]}"
    with ExitStack() as cleanup:
        if shape == "encrypted":
            exchange(f"up --detach --no-services --data {data} {flags}")
            exchange(f"down --data {data}")
            for words in (
                f"keygen {folder}/master.key",
                f"keygen {folder}/personal.key",
                f"enable {folder}/master.key --data {data}",
            ):
                assert "exit" not in offline(f"encryption {words}")
        if shape == "three-copies":
            layout = choose_layout(None, NEWEST_EDITION, None)  # as `exchange init` does
            lay_out(data, 0, kinds=layout.kinds, on_single_copy=layout.on_single_copy)
        closed = closed_port(cleanup)  # so that the webhooks stay queued
        database = cleanup.enter_context(postgres()) if shape == "postgres" else ""
        alerts = 'surveillance.live_patterns = "all"'  # the script's case is a wash trade
        configure(folder, f"http://{closed}/", closed, database, alerts)
        if shape == "cold":
            bucket = cleanup.enter_context(serve_bucket(folder / "bucket"))
            configure_s3(data, bucket.endpoint)
        with visit(folder, notes, flags) as v:
            fill(v, shape)
            run_all(v, script.TAIL)
            (folder / "notes.json").write_text(json.dumps(notes))
            if shape == "sharded":
                assert "exit" not in offline(f"venue backup {folder}/backup --data {data}")
                pack(folder, work / "backup.tar.xz", without="data")
                shutil.rmtree(folder / "backup")
            if shape in SAVED_IN_PARTS:
                leave_image_parts(v)
            leave_fix_commits(v)
            kill(data)
        (folder / "notes.json").write_text(json.dumps(notes))
        if database:
            run_postgres_tool("pg_dump", database, "--no-owner", "-f", folder / "postgres.sql")
    pack(folder, work / f"{shape}.tar.xz", without="backup")
    shutil.rmtree(folder)


def move_to_bucket(work):
    """Open the cold venue weeks after it traded, until its rows and log entries are on S3."""
    archive = work / "cold.tar.xz"
    folder = Path(tempfile.mkdtemp())
    with (
        serve_bucket(folder / "bucket") as bucket,
        reopen(archive, folder, bucket=bucket, after_days=7) as v,
    ):
        for _ in range(STEP_EVENTS):  # retention waits until the consumers report again
            run_all(v, "record put filler key value")
        time.sleep(3 * CHECKPOINT_S)
        for endpoint in v.endpoint.split(","):
            offline(f"--endpoints {endpoint} snapshot create")
        time.sleep(PRUNING_S)
        keys = object_sizes(bucket.folder)
        assert {"n1", "n2"} <= {Path(key).parent.name for key in keys}, keys
        kill(folder / "data")
    pack(folder, archive, without="backup")
    shutil.rmtree(folder)


def wait_for_services(v):
    deadline = time.monotonic() + TIMEOUT_S
    while {one["state"] for one in service_rows(v.exctl("service list"))} != {"running"}:
        assert time.monotonic() < deadline
        time.sleep(0.5)


def ask(work, shape, name):
    """Open the shape's archive and write the answers."""
    answers = {}
    with (
        tempfile.TemporaryDirectory() as folder,
        serve_bucket(Path(folder, "bucket")) as bucket,
        reopen(work / f"{shape}.tar.xz", Path(folder), bucket=bucket) as v,
    ):
        wait_for_services(v)
        time.sleep(10)
        for questions in script.parts(shape):
            for label, question in questions(v):
                answer = question()
                answers[label] = outline(answer) if questions is script.figures else answer
        if shape != "cold":  # that one delivered its webhooks while its data moved
            answers["webhook"] = v.webhooks.get(timeout=60)
    (work / f"{shape}-{name}.json").write_text(json.dumps(answers))


def at(days, work, *call, patch=""):
    """Call a function in a process whose clock, and that of its children, is shifted."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "sitecustomize.py").write_text(SHIFTED_CLOCK.format(days * 86_400) + patch)
        path = os.pathsep.join(map(str, (folder, Path.cwd(), Path(__file__).parent)))
        program = f"import record; record.{call[0]}(record.Path({str(work)!r}), *{call[1:]})"
        subprocess.check_call(
            [sys.executable, "-c", program], env=os.environ | {"PYTHONPATH": path}
        )


def record_venue(out, shape):
    at(-400, out, "trade", shape, patch=SAVING_IN_PARTS if shape in SAVED_IN_PARTS else "")
    if shape == "cold":
        at(-380, out, "move_to_bucket")
    for made in (shape, "backup") if shape == "sharded" else (shape,):
        record_answers(out, made)


def record_answers(out, shape):
    answers = []
    for days in (0, 9 * 365):
        at(days, out, "ask", shape, days)
        answers.append(json.loads((path := out / f"{shape}-{days}.json").read_text()))
        path.unlink()
    today, later = answers
    for label, answer in today.items():  # `stable` would keep nothing of such a pair
        if isinstance(answer, dict) and ("exit" in answer) != ("exit" in later[label]):
            raise RuntimeError(f"{label} failed once: {answer} or {later[label]}")
    write_json(out / f"{shape}.json.gz", stable(*answers))


def write_json(path, document):
    path.write_bytes(gzip.compress(json.dumps(document, indent=1).encode(), mtime=0))


def record_interfaces(out):
    write_json(out / "interfaces.json.gz", describe(imported=False))
    module_lists.record(Path.cwd(), out)
    signatures.record(out)
    write_json(out / "documents.json.gz", document_shapes())
    editions = {name: {key: default_of(name, key) for key in DEFAULTS} for name in EDITIONS}
    write_json(out / "editions.json.gz", editions)
    with tarfile.open(out / "golden.tar.xz", "w:xz") as archive:
        for kind in ("commands", "events"):
            for golden in sorted(Path("tests/golden", kind).glob("*.hex")):
                archive.add(golden, f"{kind}/{golden.name}")
    buf = Path(sys.executable).with_name("buf")
    subprocess.check_call([buf, "build", "proto", "--exclude-source-info", "-o", out / "api.binpb"])
    with tarfile.open(out / "examples.tar.xz", "w:xz") as archive:
        for example in sorted(Path("examples").rglob("*.py")):
            archive.add(example, example.relative_to("examples"))
    for seed in fuzz_log.RECORDED_SEEDS[NEWEST_RULES]:
        log = msgspec.msgpack.encode(list(fuzz_log.rows(NEWEST_RULES, seed, 4500)))
        (out / f"rules-{seed}.msgpack.xz").write_bytes(lzma.compress(log))


CLEARED_PERPETUALS = ("hedge_mode", "hedge_lots", "perpetual_books")
CLEARED_FUNDING = ("equity_guards", "unsettled")


def record_clearing(out):
    """Run the release's tests that use clearing, and keep what it makes of each one's log."""
    services = Path("tests/exchange/services")
    tests = [services / "clearing", services / "test_sharded.py"]
    tests += [services / f"perpetuals/test_{name}.py" for name in CLEARED_PERPETUALS]
    tests += [services / f"funding/test_{name}.py" for name in CLEARED_FUNDING]
    options = ["-n4", "-p", "clearing_inputs", "-m", "not (long or conformance or root or bench)"]
    with tempfile.TemporaryDirectory() as folder:
        path = os.pathsep.join(map(str, (Path.cwd(), Path(__file__).parent)))
        settings = {"PYTHONPATH": path, "LOCKSTEP_CLEARING_INPUTS": folder}
        command = [sys.executable, "-m", "pytest", *options, *tests]
        subprocess.check_call(command, env=os.environ | settings)
        write_clearing(out, Path(folder))


def write_clearing(out, inputs):
    logs = sorted(msgspec.msgpack.decode(file.read_bytes()) for file in inputs.iterdir())
    rows = [(*log, json.dumps(clearing_books.outcome(*log[1:]))) for log in logs]
    (out / "clearing.msgpack.xz").write_bytes(lzma.compress(msgspec.msgpack.encode(rows)))


if __name__ == "__main__":
    target, *shapes = sys.argv[1:]
    Path(target).mkdir(parents=True, exist_ok=True)
    if not shapes:
        record_interfaces(Path(target))
        record_clearing(Path(target))
    for each in shapes or SHAPES:
        record_venue(Path(target).resolve(), each)
