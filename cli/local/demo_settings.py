"""The services' configuration of a new `--demo` exchange. Its edition supplies the rest."""

from __future__ import annotations

DEMO_SERVICES = """\
# Written by `exchange up --demo`. See docs/reference/configuration.md.
[funding]
sandbox = true

[itch]
# An ITCH message holds at most 42.9 coins.
exclude = ["ETH-*"]
"""
