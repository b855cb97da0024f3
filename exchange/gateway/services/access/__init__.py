"""Servicers for users and API keys, and the defaults of new accounts."""
