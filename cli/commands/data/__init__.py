"""Market data products, history and the multicast feed."""
