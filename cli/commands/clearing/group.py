"""`exctl clearing`: its verbs, collected by topic."""

from __future__ import annotations

from cli.commands.clearing import accounts, files, risk, settlement
from cli.framework.verb import Verb, noun

clearing = noun("clearing", "Obligations, settlement, margin and statements.")
for _module in (accounts, files, risk, settlement):
    for _verb in vars(_module).values():
        if isinstance(_verb, Verb):
            clearing.add_command(_verb)
