"""The dark midpoint book."""
