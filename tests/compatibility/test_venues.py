"""Venues that a release left behind open whole, and every protocol answers as it did there."""

from __future__ import annotations

import gzip
import json
import shutil
import time
from pathlib import Path

import pytest

from tests.cli.conftest import own_settings  # noqa: F401
from tests.compatibility import venue_script as script
from tests.compatibility.answers import differences, outline, stable
from tests.compatibility.bucket import serve_bucket
from tests.compatibility.cold_checks import check_trade_indexes, unread_parts
from tests.compatibility.visitor import TIMEOUT_S, exchange, extract, reopen, service_rows, visit
from tests.released_build import released_python

RELEASE = Path(__file__).with_name("0.2.0")
VENUES = {
    "0.2.0": ("killed", "sharded", "encrypted", "backup", "cluster"),
    "0.3.0": ("killed", "sharded", "encrypted", "backup", "postgres"),
    "0.4.0": ("killed", "sharded", "encrypted", "backup", "postgres", "cold"),
    "0.5.0": ("killed", "sharded", "encrypted", "backup", "postgres", "cold", "three-copies"),
}
ALARMED = {
    "0.3.0": ("consolidator", "itch"),
    "0.4.0": ("consolidator",),
    "0.5.0": ("consolidator",),
}
"""The outside feed is down, and the perpetual's largest order does not fit into ITCH. A restore
also pauses withdrawals."""


def running_versions(v, alarmed=()):
    """Wait until every service runs, which after a kill takes as long as a lease."""
    deadline = time.monotonic() + TIMEOUT_S
    while True:
        answer = v.exctl("service list")
        rows = service_rows(answer)
        is_healthy = "exit" not in answer or (
            alarmed and all(one["healthy"] or one["name"] in alarmed for one in rows)
        )
        if is_healthy and {one["state"] for one in rows} == {"running"}:
            return {one["version"] for one in rows}
        assert time.monotonic() < deadline, answer
        time.sleep(0.1)


def check_three_copies(v):
    """Two data nodes would serve without the third, so each must show that it has the log."""
    register = v.exctl(f"cluster wait --for {TIMEOUT_S}s")
    assert "exit" not in register, register
    assert sorted(register["in_sync"]) == ["n1", "n2", "n3"]
    assert not list(v.folder.glob("data/nodes/*/data/quarantine/*"))


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.parametrize(
    ("release", "shape"), [(release, shape) for release in VENUES for shape in VENUES[release]]
)
def test_a_released_venue_has_its_content_and_gives_the_released_answers(release, shape, tmp_path):
    folder = RELEASE.with_name(release)
    released = json.loads(gzip.decompress((folder / f"{shape}.json.gz").read_bytes()))
    found = []
    with (
        serve_bucket(tmp_path / "bucket") as bucket,
        reopen(folder / f"{shape}.tar.xz", tmp_path, bucket=bucket) as v,
    ):
        deadline = time.monotonic() + TIMEOUT_S
        for questions in script.parts(shape):
            for label, question in questions(v):
                expected = released.pop(label)
                while changed := list(differences(expected, question(), label)):
                    # Services may still be catching up with the log.
                    if questions is not script.stored_content or time.monotonic() > deadline:
                        break
                    time.sleep(0.1)
                found += changed
        if webhook := released.pop("webhook", None):
            found += differences(webhook, v.webhooks.get(timeout=TIMEOUT_S), "webhook")
        if shape == "cold":
            check_trade_indexes(bucket)
        if script.is_since("0.5.0", v.notes):  # or the missed days keep an alarm raised for 30 s
            ranked = v.exctl("surveillance rank")
            assert "exit" not in ranked, ranked
        alarmed = ALARMED.get(release, ()) + (("funding",) if script.has_forked(v) else ())
        running_versions(v, alarmed)
        if shape == "three-copies":
            check_three_copies(v)
        sheets = v.exctl("ledger balance-sheet")["sheets"]
        opened = {(x["name"], x["asset"]): x["amount"] for one in sheets for x in one["lines"]}
        assert opened["owed:collateral", "USD"] == "5000"
        assert "due:unexplained" not in {name for name, _ in opened}
        before = v.exctl("edition show")
        assert before["edition"] == release.removesuffix(".0")
        assert before["is_named"] == script.is_since("0.4.0", v.notes)
        if (
            v.notes["flags"] or shape == "three-copies"
        ):  # another cluster's nodes may still be joining
            assert "exit" not in (upgraded := v.exctl("cluster upgrade --yes")), upgraded
            assert v.exctl("edition show") == before | {"is_named": release != "0.3.0"}

    assert not found, "\n".join(found)
    assert not released
    if shape == "cold":
        assert not unread_parts(bucket, folder / "cold.tar.xz")


@pytest.mark.long
@pytest.mark.timeout(1200)
def test_the_release_reads_what_this_build_wrote_before_the_rules_are_upgraded(tmp_path):
    queries = ("audit key", "clearing trades", "user list", "kyc list", "algo list --member alice")
    queries += ("candles ABC --from 2020-01-01", 'history query "FROM trades ORDER BY ALL"')
    with reopen(RELEASE / "killed.tar.xz", tmp_path, settings="") as v:
        running_versions(v)
        for questions in (script.resumed_sessions, script.trading):
            for _, question in questions(v):
                question()
        for words in ("audit rotate", "user disable rita", "snapshot create"):
            assert "exit" not in v.exctl(words)
        running_versions(v)
        written = {words: v.exctl(words) for words in queries}
        for parent in written["algo list --member alice"]["parents"]:
            parent["filled_value"] = ""  # the release has no such field
        for review in written["kyc list"]["reviews"]:
            review["state"] = ""  # nor this one
        exchange(f"down --data {tmp_path}/data")
        # The clearing store alone has a newer version, so the release gets its own one back.
        store = "data/services/clearing"
        shutil.rmtree(tmp_path / store)
        extract(RELEASE / "killed.tar.xz", tmp_path, store)
        with visit(tmp_path, v.notes, "--single --port 0", released_python("0.2.0")) as old:
            assert running_versions(old) == {"0.2.0"}
            for words, answer in written.items():
                assert not list(differences(old.exctl(words), answer, words))


def test_only_what_does_not_depend_on_the_date_is_expected():
    today, later = ({"price": "9.5", "day": day, "seq": 4} for day in ("2026-1", "2035-12"))
    released = stable(today, later)

    assert not list(differences(released, {"price": "9.5", "day": "2050-3", "seq": 9, "new": 1}))
    assert len(list(differences(released, {"price": "9.50", "day": "3/2050"}))) == 3


@pytest.mark.parametrize(
    ("released", "answer"),
    [
        ([1], [1, 2]),
        (1, True),
        ({"permissions": ["read", "trade"]}, {"permissions": ["read", "operate"]}),
        (outline({"rows": [{"id": "1"}]}), {"rows": [{"id": 1}]}),
    ],
)
def test_a_changed_answer_is_caught(released, answer):
    assert len(list(differences(released, answer))) == 1
