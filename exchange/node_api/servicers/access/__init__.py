"""Servicers for users and API keys."""
