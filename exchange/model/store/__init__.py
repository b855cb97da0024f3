"""Replicated records, and the histories and shards that they describe."""
