"""Commands for market data products, the Parquet history and the multicast feed."""
