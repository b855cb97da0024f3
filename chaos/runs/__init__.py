"""Complete chaos runs and their reports."""
