"""`exctl clearing` and `exctl action`."""
