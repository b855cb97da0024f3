"""The market-data service: the public API of a node, and the products computed from events."""
