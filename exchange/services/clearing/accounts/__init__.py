"""Charges, tax lots, performance and statements."""
