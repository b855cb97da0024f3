"""Risk limits, fees, margin, transfers and payments."""
