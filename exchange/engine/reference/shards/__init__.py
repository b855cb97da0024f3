"""R15: what a shard gives to other shards and takes from them."""
