"""Checks that depend on a request's content. Each wraps the handlers of the RPCs it concerns."""
