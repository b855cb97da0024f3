"""Clearing, settlement, corporate actions and statements; see docs/clearing.md."""
