"""Limits on concurrent calls, connections and unauthenticated calls to a gRPC server."""
