"""The clearing house's protection against its members."""
