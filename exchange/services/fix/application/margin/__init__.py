"""FIX handlers for perpetuals accounts: position reports, leverage and margin transfers."""
