"""Splits and dividends: where they are found, and how they change the bars."""
