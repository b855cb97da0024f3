"""Event batches, read without creating an object per event."""
