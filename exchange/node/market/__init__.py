"""The running market of one node."""
