"""Pre-trade risk checks, limits and margin."""
