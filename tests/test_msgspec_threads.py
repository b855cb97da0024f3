"""Two threads may be the first to decode a type. Before msgspec 0.23, that crashed the process."""

from __future__ import annotations

import subprocess
import sys

# The annotation runs while the first thread is in the middle of preparing `Outer`.
PROGRAM = """
from __future__ import annotations
import threading, msgspec

def decode():
    print(msgspec.json.decode(b'{"inner": {"n": 1}}', type=Outer).inner.n, end="")

def int_after_a_switch():
    if other.ident is None:
        other.start()
        other.join(0.2)
    return int

class Inner(msgspec.Struct):
    n: int_after_a_switch()

class Outer(msgspec.Struct):
    inner: Inner

other = threading.Thread(target=decode)
decode()
"""


def test_a_type_is_decoded_while_another_thread_prepares_it():
    done = subprocess.run([sys.executable, "-c", PROGRAM], capture_output=True, check=False)
    assert (done.returncode, done.stdout) == (0, b"11"), done.stderr
