"""Live copies of the reference data and the replicated records."""
