"""The default exchange at the size of a real venue."""
