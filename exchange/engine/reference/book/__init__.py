"""The lit order book and continuous matching."""
