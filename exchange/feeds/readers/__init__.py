"""Delivery to subscribers: bounded queues, time budgets and lag."""
