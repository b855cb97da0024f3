"""Cash, positions and fees, and the booking and busting of trades."""
