"""Limits of accounts and members: size, position, credit, order rate, restrictions, day trades."""
