"""REST routes under /api/v1. Every module here is loaded at start."""
