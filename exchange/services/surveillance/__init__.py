"""Market abuse detection, alerts and cases."""
