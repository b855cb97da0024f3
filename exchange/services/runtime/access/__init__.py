"""Serving clients: listeners, authentication, approvals and the gRPC server."""
