"""Commands for clusters and data directories."""
