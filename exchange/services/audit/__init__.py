"""A searchable audit trail in a Merkle tree with signed heads."""
