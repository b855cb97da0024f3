"""Copies what all shards share from the home shard to the others."""
