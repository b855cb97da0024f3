"""The gRPC servicers of a node."""
