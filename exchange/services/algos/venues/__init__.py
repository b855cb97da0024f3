"""Connections to this exchange and to outside venues."""
