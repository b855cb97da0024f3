"""Real nodes and services on one thread, with a virtual clock and without sockets."""
