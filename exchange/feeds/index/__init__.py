"""The event history, the keys of its index, and the queries that use them."""
