"""Learned quoting over `exchange.sim`. Needs the `learn` extra."""

from __future__ import annotations

from exchange.files.extras import install_hint

try:
    import gymnasium
except ModuleNotFoundError as error:
    error.add_note(f"learned quoting needs: {install_hint('learn')}")
    raise

gymnasium.register("lockstep/Quoting-v0", f"{__name__}.environment:QuotingEnv")
