"""The node's event index: stored event batches, their keys, and the queries that use them."""
