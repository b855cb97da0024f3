"""Finishes transfers and moves between shards."""
