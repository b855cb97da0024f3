"""The oldest rules version whose logs this build replays; `rules_version.py` has the others."""

from __future__ import annotations

from typing import Final

from exchange.model.versions.rules_version import RULES_8

ENGINE_VERSION: Final = RULES_8
