"""Customer reviews, sanctions screening and alerts on transfers."""
