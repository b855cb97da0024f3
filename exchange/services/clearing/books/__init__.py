"""The books: open state in memory, history in SQL."""
