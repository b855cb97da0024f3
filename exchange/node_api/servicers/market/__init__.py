"""Servicers for reference data, trading rules and the state of the market."""
