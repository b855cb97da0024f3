"""A venue's edition, settings and readiness for production."""
