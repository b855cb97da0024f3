"""Versions of the rules and of stored data."""
