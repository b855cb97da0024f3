"""Services: clients of the public API that run outside the node's process."""
