"""Margin after the trade: the sweep, margin calls, forced liquidation and variation margin."""
