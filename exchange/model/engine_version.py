"""The version of the rules by which entries of the log become events and state.

Two builds that have the same one make the same of every log; a data directory notes the one that it
was written under, and nodes that differ in it do not replicate. When to raise it: CONTRIBUTING.md.
"""

from __future__ import annotations

from typing import Final

ENGINE_VERSION: Final = 8
