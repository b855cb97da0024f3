"""A seeded check that an outage may refuse a request, but never changes a result."""
