"""Servicers for the shard directory, the mirror, and transfers between shards."""
