"""Delivery to readers: queues, time budgets, lag and SoupBinTCP sessions."""
