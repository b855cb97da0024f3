"""Charges, performance and statements."""
