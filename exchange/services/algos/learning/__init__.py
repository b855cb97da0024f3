"""Learned quoting over `exchange.sim`. Needs the `learn` extra."""

from __future__ import annotations

try:
    import gymnasium
except ModuleNotFoundError as error:
    error.add_note("learned quoting needs: pip install 'lockstep-exchange[learn]'")
    raise

gymnasium.register("lockstep/Quoting-v0", f"{__name__}.environment:QuotingEnv")
