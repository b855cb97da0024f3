"""Market making, and the measurement of designated makers."""
