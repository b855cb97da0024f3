"""A venue as a file: read it, compare it with a running exchange, apply it and export it."""
