"""Find damage in a node's stored data, and repair it without staff."""
