"""Read and compare running nodes and data directories."""
