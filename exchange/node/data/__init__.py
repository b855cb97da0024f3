"""A node's data directory: opening, identity, migration and retention."""
