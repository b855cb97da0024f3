"""Let the generated messages load with the oldest protobuf that the package is tested with.

protoc writes its own version into each module as the minimum. The modules use nothing that this
version lacks, which tests/conformance/test_oldest_dependencies.py checks by running them.
"""

from __future__ import annotations

import re

OLDEST_PROTOBUF = "6.33.5"

_REQUIRED_VERSION = re.compile(r"(?<=_runtime_version\.Domain\.PUBLIC,\n)(?: +\d+,\n){3}")


def with_oldest_protobuf(module: str) -> str:
    """The text of a `_pb2.py` file with its minimum version lowered."""
    numbers = "".join(f"    {number},\n" for number in OLDEST_PROTOBUF.split("."))
    return _REQUIRED_VERSION.sub(numbers, module)
