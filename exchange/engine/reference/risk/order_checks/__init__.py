"""Pre-trade checks of an order against its account's funds and limits, and their rejection text."""
