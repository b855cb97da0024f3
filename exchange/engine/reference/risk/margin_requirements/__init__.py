"""How much margin positions need: rates, offsets between hedges, and portfolio margin."""
