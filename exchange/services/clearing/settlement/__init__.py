"""From a trade to its settlement or fail."""
