"""Encryption at rest: a master key wraps data keys, which encrypt records and files."""
