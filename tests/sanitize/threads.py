"""`make sanitize-threads`: the native loop under ThreadSanitizer. Arguments go to pytest.

Only `_loop` is instrumented, in `build/sanitize-threads`. Of the engine, OpenSSL and CPython the
sanitizer sees locks, allocations and copies. The first report ends the run.
"""

from __future__ import annotations

import sys
import sysconfig
from pathlib import Path

from tests.sanitize.tree import LINKS, OUCH, build, run_tests

TREE = Path("build/sanitize-threads")
EVENT_LINKS = (
    "tests/exchange/services/itch/test_relay.py",
    "tests/exchange/services/runtime/cluster/test_live_feed.py",
)
TESTS = (
    *(f"{OUCH}/test_ouch_{name}.py" for name in ("threads", "native", "tls")),
    *LINKS,
    *EVENT_LINKS,
)
TOO_LONG = f"{OUCH}/test_ouch_native.py::test_both_paths_give_the_same_messages[1000"
SUPPRESSIONS = Path(__file__).resolve().with_name("threads.supp")


def main(arguments: list[str]) -> int:
    """Build, run; the exit status."""
    build(TREE, LOCKSTEP_SANITIZE="thread", LOCKSTEP_BUILD_ONLY="_loop")
    status = run_tests(
        TREE,
        ("libtsan.so", "libstdc++.so"),
        ["-m", "slow or not slow", f"--deselect={TOO_LONG}", *(arguments or TESTS)],
        TSAN_OPTIONS=f"halt_on_error=1:suppressions='{SUPPRESSIONS}'",
        # The sanitizer's dlopen ignores the search path that a wheel's library brings.
        LD_LIBRARY_PATH=str(Path(sysconfig.get_path("platlib"), "pyeclib.libs")),
        # Its vfork is a fork, after which gRPC would start threads in the child.
        GRPC_ENABLE_FORK_SUPPORT="0",
    )
    print("ThreadSanitizer:", f"pytest ended with {status}" if status else "nothing was found")
    return status


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
