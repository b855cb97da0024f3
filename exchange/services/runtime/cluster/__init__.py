"""A process's connections to the nodes: streams, reference data, leases and positions."""
