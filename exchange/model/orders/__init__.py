"""Orders and trades: terms, state, ids and limits."""
