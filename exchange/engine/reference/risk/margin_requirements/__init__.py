"""Initial and maintenance margin: rates and terms, offsets between hedges, portfolio margin."""
