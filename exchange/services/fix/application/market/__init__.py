"""FIX handlers for market data, reference data and news."""
