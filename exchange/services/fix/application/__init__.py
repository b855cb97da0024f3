"""The exchange as a FIX application: trading, drop copy, trade capture and market data."""
