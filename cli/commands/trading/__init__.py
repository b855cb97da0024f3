"""Commands for orders, books, trades and positions."""
