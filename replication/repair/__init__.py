"""Repair damaged log entries from the other nodes, whoever leads and even if none does."""
