"""Execution algorithms, smart order routing, cost analysis and market making."""
