"""The prices that risk uses: marks, guard, lending and settlement prices, and asset rates."""
