"""`python -m tests.sanitize` (`make sanitize`): the native tests on extensions watching themselves.

    python -m tests.sanitize                  all native tests, golden sessions, some fuzz
    python -m tests.sanitize --short          one or two test files per module, with a fixed seed
    python -m tests.sanitize --build-only
    python -m tests.sanitize PYTEST-ARGUMENT  something else, `-k capture` for one

The sources are copied to `build/sanitize`, the extensions built there with AddressSanitizer, UBSan
and the assertions of libstdc++ (`setup.py`, SANITIZED), and pytest run there with the sanitizers'
libraries loaded before Python. What one of them finds ends the run with its report. Leaks are not
looked for: CPython leaves at its end what it no longer needs.
"""

from __future__ import annotations

import os
import sys
import time
from pathlib import Path

from tests.sanitize.tree import LINKS, OUCH, build, run_tests

TREE = Path("build/sanitize")
TESTS = (
    "tests/exchange/engine/native",
    "tests/exchange/node_api/session/test_same_codec.py",
    "tests/exchange/model/batches/test_event_scan.py",
    "tests/exchange/model/batches/test_packed_batch.py",
    "tests/exchange/model/batches/test_event_columns.py",
    "tests/exchange/feeds/market/test_order_queues.py",
    OUCH,
    *LINKS,
    "tests/exchange/feeds/members/test_source_filter.py",
    "tests/exchange/services/fix/test_native_codec.py",
    "tests/exchange/protocols/fix/test_protocol.py",
    "tests/exchange/services/test_native_folds.py",
    "tests/exchange/sim/test_market.py",
    "tests/golden/test_golden_session.py",
)
SAME_BYTES = "tests/exchange/engine/native/test_same_bytes.py"
SHORT = (
    "--randomly-seed=1",
    *(f"{SAME_BYTES}::test_engines_agree_on_random_commands[{run}]" for run in range(6)),
    f"{SAME_BYTES}::test_entries_that_are_none_change_nothing",
    f"{SAME_BYTES}::test_a_snapshot_that_is_none_is_refused",
    "tests/golden/test_golden_session.py",
    "tests/exchange/node_api/session/test_same_codec.py",
    f"{OUCH}/test_ouch_fuzz.py",
    f"{OUCH}/test_ouch_native.py::test_both_paths_give_the_same_messages[30-True]",
    f"{OUCH}/test_ouch_threads.py::test_random_hand_overs_lose_and_double_nothing[3]",
    "tests/exchange/model/batches/test_event_scan.py",
    "tests/exchange/feeds/members/test_source_filter.py",
    "tests/exchange/services/fix/test_native_codec.py",
    "tests/exchange/services/test_native_folds.py",
    "tests/exchange/sim/test_market.py",
)
LEFT_OUT = ("tests/exchange/engine/native/test_layouts.py",)
"""About sources, not about what they do."""

LIBRARIES = ("libasan.so", "libubsan.so", "libstdc++.so")
COMMANDS, SHORT_COMMANDS = "50000", "12000"


def main(arguments: list[str]) -> int:
    """Build, run; the exit status."""
    began = time.monotonic()
    build(TREE, LOCKSTEP_SANITIZE="1")
    print(f"built in {TREE}: {time.monotonic() - began:.0f} s", flush=True)
    if arguments == ["--build-only"]:
        return 0
    began = time.monotonic()
    usual = ["-n2", "--dist=worksteal", "-m", "slow or not slow"]
    chosen = arguments or [*usual, *TESTS, *(f"--deselect={name}" for name in LEFT_OUT)]
    if arguments == ["--short"]:
        chosen = [*usual, *SHORT]
        os.environ.setdefault("LOCKSTEP_FUZZ_COMMANDS", SHORT_COMMANDS)
    status = run_tests(
        TREE,
        LIBRARIES,
        chosen,
        ASAN_OPTIONS="detect_leaks=0:abort_on_error=1:handle_abort=1",
        UBSAN_OPTIONS="halt_on_error=1:print_stacktrace=1",
        LOCKSTEP_FUZZ_COMMANDS=os.environ.get("LOCKSTEP_FUZZ_COMMANDS", COMMANDS),
    )
    what = "nothing was found" if status == 0 else f"pytest ended with {status}"
    print(f"AddressSanitizer, UBSan, libstdc++: {what}; {time.monotonic() - began:.0f} s")
    return status


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
